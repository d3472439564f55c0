"""Which commands CLIENT PAUSE WRITE holds back. For a script that depends on its flag `no-writes`."""

from typing import Any

from resp_kv.commands.scripts.eval import scripts_of
from resp_kv.commands.scripts.functions import functions_of
from resp_kv.commands.scripts.scripts import without_shebang
from resp_kv.errors import CommandError

REPLICATED = frozenset(("publish", "spublish", "pfcount"))        # Redis passes these on to its replicas


def is_paused_as_write(client: Any, command: Any, args: list[bytes]) -> bool:
    if command.name == "exec":
        queued = () if client.transaction is None else client.transaction.queued
        return any(is_paused_as_write(client, *each) for each in queued)
    if command.is_write and command.name in ("eval", "evalsha", "fcall"):
        return not has_no_writes_flag(client, command.name, args[1])
    return bool(command.is_write) or command.name in REPLICATED


def has_no_writes_flag(client: Any, name: str, word: bytes) -> bool:
    """Return False for a script that is unknown, since it may be loaded before it runs."""
    try:
        if name == "fcall":
            return "no-writes" in functions_of(client).find(word).flags
        text = word if name == "eval" else scripts_of(client.node).find(word).text
        return "no-writes" in without_shebang(text)[0]
    except CommandError:
        return False
