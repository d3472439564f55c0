"""The context that a KV.SET answers, where another node has given the write its last stamp.

That happens when a logged command has overtaken the write (cluster/requests/blind.pyx). The other node does
not say which stamp it chose, so the key is read. If its newest blind write has the same value and deadline,
the context covers that one. Otherwise the write has been replaced already, and its first stamp will do.
"""

from collections.abc import Callable
from typing import Any

from cluster.quorum.levels import BadLevel, stamping_level
from cluster.requests.reads import WritersOwnSink
from cluster.versions.state import DamagedState, from_record


class LastStamp(WritersOwnSink):  # type: ignore[misc]  # a compiled class without a stub
    """Calls `then(hlc, actor)` once, for the Request of a blind write that has succeeded."""

    def __init__(self, write: Any, then: Callable[[int, int], None]) -> None:
        self.write, self.then = write, then

    def find(self, coordinator: Any) -> None:
        write = self.write
        level = stamping_level(write.level, max(write.plan.set_sizes()))
        try:
            coordinator.read(write.key, level, write.timeout_ms, self, write.flags)
        except BadLevel:                   # the key has other replicas now
            self.then(write.hlc, write.actor)

    def finished(self, read: Any) -> None:
        write = self.write
        dots = [(sibling.hlc, sibling.actor) for sibling in siblings_in(read)
                if not sibling.actor & 1 and not sibling.tombstone
                and (sibling.value, sibling.expiry_word) == (write.value, write.deadline_ms)]
        self.then(*max([*dots, (write.hlc, write.actor)]))


def siblings_in(read: Any) -> tuple[Any, ...]:
    """Return none if the read has failed, since the write has succeeded all the same."""
    if not (read.succeeded and read.found):
        return ()
    try:
        return tuple(from_record(read.hlc, read.actor, read.expiry_word, read.annotation, read.tombstone,
                                 read.value).siblings)
    except DamagedState:
        return ()
