"""When a plain client's transaction scans a spread database of which it also uses keys.

The leader of those keys lists only its node's slots. So the scan asks all nodes, as it does outside a
transaction, just before or after the leader's part. It then shows the earlier writes of the transaction, and
none of the later ones. Only the leader lists the slot of the keys at the instant of the other commands. A
transaction with a scan between two writes is recorded, or at lower levels sees only the leader's slots.
"""

from collections.abc import Iterator, Sequence
from enum import Enum
from typing import Any

from resp_kv.commands.routes import Route
from resp_kv.commands.scripts.named_keys import finds_keys_beyond


class Moment(Enum):
    """When a scan runs, relative to the commands with keys."""

    BEFORE = "before"
    WITH = "with"
    BETWEEN = "between two writes"
    AFTER = "after"


def moments_of_scans(steps: Sequence[Any], slot: int) -> Iterator[tuple[Any, Moment]]:
    """Yield each scan among the Steps of a transaction whose keys have this slot, and when to run it."""
    writes = [number for number, step in enumerate(steps) if may_write(step)]
    for number, step in enumerate(steps):
        if step.row.route != Route.SCAN:
            continue
        if not finds_keys_beyond((slot,), step.row, step.args):
            yield step, Moment.WITH
        elif not writes or writes[-1] < number:
            yield step, Moment.AFTER
        else:
            yield step, Moment.BEFORE if number < writes[0] else Moment.BETWEEN


def may_write(step: Any) -> bool:
    is_writing_script = step.row.route == Route.SCRIPT and not step.row.name.endswith("_ro")
    return bool(step.stored and (step.row.is_write or is_writing_script))
