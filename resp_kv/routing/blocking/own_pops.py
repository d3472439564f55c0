"""What a node knows of the pops of its own clients, for the replicas that ask (pending_pops.py).

Pops are numbered from a random start, so a number tells whether this process has given it out. Only those
that are under way or in doubt take memory: any other has been delivered, is back in its key, or took nothing.
"""

from collections import OrderedDict
from enum import IntEnum

DOUBTS_MAX = 100_000


class Status(IntEnum):
    """The status of a `P` frame."""

    HELD = 0                         # coordinator -> the other replicas, ahead of the pop
    DELIVERED = 1                    # forget the pop
    RETURNED = 2                     # undo the pop, because nobody knows whether it has reached a client
    OPEN = 3                         # only as an answer: the origin is still working on it
    ORIGIN_LOST = 4                  # only as an answer: the witness does not reach the origin either


class OwnPops:
    def __init__(self, start: int) -> None:
        self.start = self.last = start
        self.awaited: set[int] = set()                 # their elements have not reached the client yet
        self.returning: set[int] = set()               # this node is putting their elements back
        self.doubts: OrderedDict[int, None] = OrderedDict()        # their outcome is unknown

    def begin(self) -> int:
        """Return the number of a new pop."""
        self.last += 1
        self.awaited.add(self.last)
        return self.last

    def begin_return(self, number: int) -> None:
        self.awaited.discard(number)
        self.returning.add(number)

    def end(self, number: int, status: Status) -> None:
        self.awaited.discard(number)
        self.returning.discard(number)
        if status == Status.RETURNED:
            self.doubts[number] = None
            if len(self.doubts) > DOUBTS_MAX:
                self.doubts.popitem(last=False)

    def status_of(self, number: int) -> Status:
        if number in self.awaited or number in self.returning:
            return Status.OPEN
        is_known = self.start < number <= self.last and number not in self.doubts
        return Status.DELIVERED if is_known else Status.RETURNED
