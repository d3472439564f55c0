"""`resp-kv` with two switches for receipts.py, which the product does not have.

Both replace a global name of a compiled module. A job gets a ticket only while fewer than
`remote.LANES_MAX` are in use, and a receipt's value begins with `receipts.REPLIED`. receipts.py checks by its
counts that both still work.
"""

import signal
import sys
from importlib import import_module
from pathlib import Path
from typing import Any, NamedTuple

from resp_kv.__main__ import main

STATUS_FILE = "receipts-counted"   # in the node's directory, after a switch: the count since the one before


class Mode(NamedTuple):
    has_tickets: bool
    counts: bool                   # which takes time, so such a turn is not measured

    @property
    def signal_number(self) -> int:
        return signal.SIGRTMIN + 2 * self.has_tickets + self.counts


class CountedPrefix(bytes):
    """Counts the receipts that are made from it."""

    uses = 0

    def __add__(self, reply: Any) -> bytes:
        self.uses += 1
        return bytes(self) + bytes(reply)


def install_switches(directory: Path) -> None:
    remote: Any = import_module("cluster.requests.remote")
    receipts: Any = import_module("cluster.atomic.receipts")
    plain, counted = receipts.REPLIED, CountedPrefix(receipts.REPLIED)
    lanes_max = remote.LANES_MAX
    modes = [Mode(has_tickets, counts) for has_tickets in (False, True) for counts in (False, True)]

    def switch(number: int, _frame: object) -> None:
        mode = next(mode for mode in modes if mode.signal_number == number)
        remote.LANES_MAX = lanes_max if mode.has_tickets else 0
        receipts.REPLIED = counted if mode.counts else plain
        draft = directory / f"{STATUS_FILE}.new"
        draft.write_text(str(counted.uses))
        draft.replace(directory / STATUS_FILE)
        counted.uses = 0

    for mode in modes:
        signal.signal(mode.signal_number, switch)


if __name__ == "__main__":
    install_switches(Path(sys.argv[sys.argv.index("--dir") + 1]))
    main()
