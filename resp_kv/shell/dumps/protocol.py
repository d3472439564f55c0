"""How the node of a SYNC reads the parts of its dump from the nodes that hold them, itself among them.

A *part* is what one snapshot gives: on a single node all databases; on a cluster a whole database, or some
partitions of a spread one. Requests are the body of an `X` frame: DUMP_REQUEST, then one RESP command.

    OPEN id level database (first slot, last slot)*     no slots: a whole database, whose leader is asked
    READ id                                             the next message, after a short wait at most
    CLOSE id

The parts of a spread database are read in steps (together.py). READ gives the messages of each step.

    JOIN id level database (first slot, last slot)+     as OPEN, but it only catches up
    PIN id, CHECK id, SEND id
    KEEP id                                             the part is still wanted
    PAUSE id milliseconds                               to any node: begin no transaction across slots

The reply is a bulk string: a Message, and the bytes that belong to it. No request is repeated: after any
error the database is read again from its start.
"""

from enum import Enum
from typing import NamedTuple

from cluster.placement.keys import SLOTS
from cluster.quorum.levels import LOCAL_QUORUM, QUORUM

DUMP_REQUEST = b"$"
LEAST_VERSION = 10             # of the RDB format: the first with function libraries


class Message(bytes, Enum):
    NOTHING = b" "         # ask again
    BUSY = b"b"            # to OPEN: the node is reading another part
    BEGIN = b"("           # a snapshot is taken. Entries of this part that came before are void
    ENTRIES = b"+"         # the next bytes of RDB entries
    END = b")"             # the part is complete; the RDB version that it needs
    ELSEWHERE = b">"       # the member that leads the database
    READY = b"."           # a step without entries has ended
    AGAIN = b"<"           # all parts need new snapshots


class DumpFailed(Exception):
    """The dump, or a part of it, cannot be made, for the reason in the message."""


class Part(NamedTuple):
    """`database` is a logical one, and `level` chooses its commit log. A single node ignores all fields."""

    level: int = QUORUM
    database: int = 0
    slots: tuple[tuple[int, int], ...] = ()

    def words(self) -> list[bytes]:
        return [b"%d" % n for n in (self.level, self.database, *[n for pair in self.slots for n in pair])]

    @classmethod
    def parse(cls, words: list[bytes], databases: int) -> "Part":
        """Raises ValueError."""
        level, database, *slots = map(int, words)
        bounds = [0, *slots, SLOTS - 1]
        if level not in (QUORUM, LOCAL_QUORUM) or not 0 <= database < databases or (
                len(slots) > 2 * SLOTS or bounds != sorted(bounds)):
            raise ValueError("a damaged request for a part of a dump")
        return cls(level, database, tuple(zip(slots[::2], slots[1::2], strict=True)))
