"""Why a command was slow, in the words that an operator reads."""

from typing import NamedTuple

from cluster.bus.waits import Awaited


class Cause(NamedTuple):
    name: str
    phrase: str                            # completes "it waited for"


class Wait(NamedTuple):
    cause: Cause
    node: str                              # the awaited replica, or where the command waited; may be ""
    usec: int

    @property
    def phrase(self) -> str:
        if not self.node:
            return self.cause.phrase
        return f"replica {self.node}" if self.cause is REPLICA else f"{self.cause.phrase} on {self.node}"


EXECUTION = Cause("execution", "the execution itself")
UNKNOWN = Cause("unknown", "something that was not recorded")
REPLICA = Cause("replica", "other nodes")
CAUSES = {
    Awaited.FOR_REPLICA: REPLICA,
    Awaited.FOR_ELECTION: Cause("election", "an election"),
    Awaited.FOR_LOCK: Cause("lock", "the lock of a key"),
    Awaited.FOR_FSYNC: Cause("disk", "the disk (fsync)"),
    Awaited.FOR_DISK_READ: Cause("disk", "the disk (read)"),
    Awaited.FOR_LOG_WRITE: Cause("disk", "the disk (write of the log)"),
    Awaited.FOR_FLUSH: Cause("disk", "the disk (write stall)"),
    Awaited.FOR_THROTTLE: Cause("throttle", "the write throttle"),
    Awaited.FOR_LOOP: Cause("busy", "a busy event loop"),
    Awaited.FOR_PAUSE: Cause("pause", "the end of a client pause"),
    Awaited.FOR_EVICTION: Cause("eviction", "room in the cache"),
}
REMEDIES = {
    "execution": "Use cheaper commands, or smaller keys.",
    "replica": "Check that node and the network, or choose a level that does not need it.",
    "election": "The leader has changed: look for a node that has failed or restarted.",
    "lock": "Earlier commands held the key: look for a hot key, or for why those were slow.",
    "disk": "Check that disk, and the setting maxmemory.",
    "throttle": "Writes come faster than compaction or the network takes them: see section Loop of INFO.",
    "eviction": "Writes come faster than eviction makes room: raise eviction-disk-bytes, or add nodes.",
    "busy": "Look for a long command there, or for a lack of CPU.",
}
