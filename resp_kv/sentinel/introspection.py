"""COMMAND on the Sentinel port, which some clients read as they connect. None of its commands has keys."""

from collections.abc import Mapping
from typing import Any

from resp_kv.errors import CommandError
from resp_kv.printable import printable
from resp_kv.resp.values import SetOf


def describe(arities: Mapping[bytes, int], args: list[bytes]) -> Any:
    """Return the reply to COMMAND with these arguments. `arities` count as Redis does."""
    subcommand, *names = [word.lower() for word in args] or [b"info"]
    match subcommand, names:
        case b"count", []:
            return len(arities)
        case b"list", []:
            return list(arities)
        case b"info", _:
            return [entry_of(name, arities[name]) if name in arities else None for name in names or arities]
        case b"docs", _:
            return {name: {"group": "sentinel"} for name in names or arities if name in arities}
    raise CommandError(f"ERR unknown subcommand '{printable(subcommand[:128])}', or wrong number of "
                       "arguments. The Sentinel port has COMMAND COUNT, DOCS, INFO and LIST")


def entry_of(name: bytes, arity: int) -> list[Any]:
    """Name, arity, flags, three key positions, ACL categories, tips, key specifications and subcommands."""
    none = SetOf(())
    return [name, arity, none, 0, 0, 0, none, none, none, none]
