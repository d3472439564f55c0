"""When a plain client's transaction scans a spread database of which it also uses keys.

The leader of those keys lists only its node's slots. So the scan asks all nodes, as it does outside a
transaction, just before or after the leader's part. It then shows the earlier writes of the transaction, and
none of the later ones. Only the leader can do that between two writes, and only the leader lists the slot of
the keys at the instant of the other commands.
"""

import re
from collections.abc import Iterator, Sequence
from enum import Enum
from typing import Any

from cluster.placement.keys import slot_of
from resp_kv.commands.routes import Route
from resp_kv.commands.scan_words import ScanOptions
from resp_kv.errors import CommandError

WILDCARD = re.compile(rb"[*?\[\\]")
HASH_TAG = re.compile(rb"[^{]*\{[^}]+\}")


class Moment(Enum):
    """When a scan runs, relative to the commands with keys."""

    BEFORE = "before"
    WITH = "with"
    AFTER = "after"


def moments_of_scans(steps: Sequence[Any], slot: int) -> Iterator[tuple[Any, Moment]]:
    """Yield each scan among the Steps of a transaction whose keys have this slot, and when to run it."""
    writes = [number for number, step in enumerate(steps) if may_write(step)]
    for number, step in enumerate(steps):
        if step.row.route != Route.SCAN:
            continue
        if slot_of_pattern(pattern_of(step.row, step.args)) == slot:
            yield step, Moment.WITH
        elif not writes or writes[-1] < number:
            yield step, Moment.AFTER
        else:
            yield step, Moment.BEFORE if number < writes[0] else Moment.WITH


def may_write(step: Any) -> bool:
    is_writing_script = step.row.route == Route.SCRIPT and not step.row.name.endswith("_ro")
    return bool(step.stored and (step.row.is_write or is_writing_script))


def pattern_of(row: Any, args: list[bytes]) -> bytes:
    """Return the pattern that the keys of a scan must match."""
    if row.name == "keys":
        return args[1]
    try:
        return (ScanOptions(args[2:]).pattern if row.name == "scan" else None) or b"*"
    except CommandError:
        return b"*"


def slot_of_pattern(pattern: bytes) -> int | None:
    """Return the slot of all keys that can match a pattern, or None if they may have several."""
    prefix = WILDCARD.split(pattern, maxsplit=1)[0]
    return int(slot_of(prefix)) if prefix == pattern or HASH_TAG.match(prefix) else None
