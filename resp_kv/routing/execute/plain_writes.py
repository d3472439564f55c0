"""The job of a plain write that goes on in the commit log (cluster/requests/logged_writes.pyx).

The leader writes it anew, unless a command has seen it already, or a later write has replaced it anyway. Like
any forwarded job it has a ticket, so a change of leader neither repeats nor loses it.

    body := "=" | flags u8 | hlc u64 | actor u64 | yields above u64 | deadline u64 | value       (big-endian)
"""

from collections.abc import Callable
from enum import IntFlag
from struct import Struct
from struct import error as StructError
from typing import Any, NamedTuple

from cluster.atomic.seen_writes import (
    may_be_forgotten,
    receipt_of,
    rests_on_later_write,
    was_seen,
    yield_to_same_node,
)
from cluster.atomic.task import Levels
from cluster.bus.wire import STRICT, BadFrame
from cluster.errors import StoreError
from cluster.placement.keys import PREFIX_BYTES
from cluster.quorum.failure import Failure, refusal
from resp_kv.resp.values import OK
from resp_kv.routing.execute.job import Job
from resp_kv.routing.route import may_go_on_in_log

PLAIN_WRITE_REQUEST = b"="
HEAD = Struct(">cBQQQQ")
TOO_OLD = refusal("TIMEOUT the coordinator of the write has failed, and no leader has answered in time")


class Flag(IntFlag):
    TOMBSTONE = 1
    IN_DOUBT = 2                           # a command may have seen it


class PlainWrite(NamedTuple):
    flags: int
    hlc: int
    actor: int
    yields_above: int                      # a blind write with a greater stamp may stand in its place
    deadline_ms: int


class PlainWriteJob(Job):
    """Writes `value` under the stored key `key`."""

    def __init__(self, node: Any, key: bytes, value: bytes, write: PlainWrite, level: int,
                 timeout_ms: int) -> None:
        super().__init__(None, [], 0, 2, None, Levels(level, level, timeout_ms, timeout_ms, STRICT))
        self.value, self.write, self.stored = value, write, [key]
        self.queued = [(node.commands[b"set"], [b"set", key[PREFIX_BYTES:], value])]
        self.is_transaction = self.needs_log = True

    @classmethod
    def decoded(cls, node: Any, command: Any) -> "PlainWriteJob":
        """Return the job of an IncomingCommand. Raises BadFrame."""
        try:
            write = PlainWrite(*HEAD.unpack_from(command.body)[1:])
        except StructError:
            raise BadFrame("a damaged plain write") from None
        return cls(node, command.key, command.body[HEAD.size:], write, command.level, command.timeout_ms)

    def encoded(self, scripts: Any = None, with_texts: bool = False) -> bytes:
        return HEAD.pack(PLAIN_WRITE_REQUEST, *self.write) + self.value

    def senders(self) -> list[Any]:
        """The command has been reported at the node of its client."""
        return []

    def is_plain_write(self) -> bool:
        return True

    def own_receipts(self, roster: Any) -> list[bytes]:
        return [receipt_of(roster, self.stored[0], self.write.hlc, self.write.actor)]

    def run_for(self, context: Any, view: Any) -> Any:
        key, write = self.stored[0], self.write
        view.overlay.passes_marks = True   # as it would have without the log
        if was_seen(view, key, write.hlc, write.actor) or rests_on_later_write(view, key, write.yields_above):
            return OK
        if write.flags & Flag.IN_DOUBT and yield_to_same_node(view, key, write.hlc, write.actor):
            return OK
        if write.flags & Flag.IN_DOUBT and may_be_forgotten(view, write.hlc):
            raise StoreError(TOO_OLD)
        # It is still blind, so it may replace a plain write that it misses.
        view.overlay.valued.pop(key, None)
        view.put_blind(key, self.value, bool(write.flags & Flag.TOMBSTONE), write.deadline_ms)
        return OK


class PlainWriteLog:
    """The `log` of the coordinator's LoggedWrites."""

    def __init__(self, router: Any) -> None:
        self.router, self.node, self.coordinator = router, router.node, router.coordinator

    def accepts(self, request: Any) -> bool:
        return may_go_on_in_log(self.coordinator, request.key, request.level)

    def may_have_seen(self, request: Any) -> bool:
        """Return whether a command may have seen a write that replicas have stored. A leader that has been
        busy with other keys since before it began has not. With `lease-reads no`, writes wait for nobody."""
        roster = self.coordinator.roster
        return bool(self.coordinator.leases.holder.wanted) and not any(
            roster.is_busy_elsewhere(member, request.key) and roster.owes_since(member, request.began_ms)
            for member in request.plan.replicas)

    def write(self, request: Any, yields_above: int, is_in_doubt: bool,
              then: Callable[[Failure | None], None]) -> None:
        def ended(reply: bytes | None, error: Failure | None) -> None:
            if reply is not None and reply.startswith(b"-"):
                error = Failure(reply[1:-2].decode(errors="surrogateescape"))
            then(error)

        version = request.changes[0] if request.changes else request
        flags = Flag.TOMBSTONE * version.tombstone | Flag.IN_DOUBT * is_in_doubt
        write = PlainWrite(flags, version.hlc, version.actor, yields_above, version.deadline_ms)
        job = PlainWriteJob(self.node, request.key, version.value, write, request.level, request.timeout_ms)
        job.deadline = request.deadline.for_part(self.coordinator.roster)
        self.router.run(job, ended)
