"""What is checked of a write before a spread database splits it into one part for each slot.

Each part checks only its own words, so without this a mistake in one would leave the others written.
"""

from collections.abc import Callable
from typing import Any

from resp_kv.errors import CommandError

Check = Callable[[Any, list[bytes]], None]

CHECKS: dict[str, Check] = {}


def checked_before_scattering(name: str) -> Callable[[Check], Check]:
    """Decorate the `check(client, args)` of a command. It raises CommandError or StoreError."""
    return lambda check: CHECKS.setdefault(name, check)


def check_before_scattering(client: Any, name: str, args: list[bytes]) -> None:
    if name in CHECKS:
        CHECKS[name](client, args)


@checked_before_scattering("mset")
def check_pairs(client: Any, args: list[bytes]) -> None:
    if len(args) % 2 == 0:
        raise CommandError("ERR wrong number of arguments for 'mset' command")
    for key, value in zip(args[1::2], args[2::2], strict=True):
        client.keyspace.check_size(len(key), len(value))
