"""Putting back a pop that has no receipt, with an ordinary LPUSH, RPUSH or ZADD.

Without a commit log nobody can tell whether the pop has taken effect, or was undone already. So its HELD
carries the command, and the replicas take turns to run it: each waits a turn for every live one before it,
and the one that has run it sends DELIVERED. The element comes back at least once. It comes twice if the pop
has failed after all, or if a replica misses that DELIVERED.
"""

from collections.abc import Callable
from typing import Any

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.timing import timers
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import elements_of
from resp_kv.routing.blocking import receipts
from resp_kv.routing.execute.command_keys import known_row
from resp_kv.routing.execute.decoding import decoded_job
from resp_kv.routing.execute.executor import check_keys
from resp_kv.routing.execute.job import Job
from resp_kv.routing.scatter import ScatterGather

POP_BYTES_MAX = 60 << 20             # of one pop, which travels in a frame
UNDOING = frozenset(("lpush", "rpush", "zadd"))


class PlainUndo:
    """`job` is the command that puts the elements back, and `key` its stored key."""

    def __init__(self, job: Any) -> None:
        self.job, self.key, self.levels = job, job.stored[0], job.levels

    @classmethod
    def of(cls, node: Any, pop: Any, reply: bytes) -> "PlainUndo":
        """Return the undo of a job, given its encoded reply."""
        args = receipts.undo_of(receipts.outcome_of(pop.row, pop.args) + reply)
        job = Job(known_row(args), args, pop.db, 2, None, pop.levels)
        job.prepare(node)
        return cls(job)

    @classmethod
    def decoded(cls, router: Any, key: bytes, body: bytes, fields: dict[str, int]) -> "PlainUndo":
        """Return the undo in a HELD. Raises BadFrame, ValueError."""
        try:
            job = decoded_job(router.node, key, body, fields["flags"], fields["level"], fields["timeout_ms"])
        except CommandError as error:
            raise BadFrame(f"a pop that nothing undoes: {error.text}") from None
        check_keys(job.stored, key)
        router.coordinator.roster.plan_for(key).need_of(job.levels.write, True)
        if job.row is None or job.row.name not in UNDOING:
            raise BadFrame("a pop that nothing undoes")
        return cls(job)

    def encoded(self) -> tuple[bytes, dict[str, int]]:
        """Return the body and the fields of its HELD. Raises StoreError."""
        body = self.job.encoded()
        if len(body) > POP_BYTES_MAX:
            raise StoreError(f"ERR on a cluster a blocking command pops at most {POP_BYTES_MAX >> 20} MB; "
                             "nothing was done")
        return body, {"flags": self.job.flags(), "level": self.levels.write,
                      "timeout_ms": self.levels.write_timeout_ms}

    def turn_ms(self, roster: Any) -> int:
        """Return how long this node leaves the undo to the replicas before it."""
        plan = roster.plan_for(self.key)
        before = plan.replicas[:plan.mine] if plan.mine >= 0 else plan.replicas
        return timers.UNDO_TURN.at(roster.farthest_ms) * sum(map(roster.is_alive, before))

    def run(self, router: Any, is_wanted: Callable[[], bool], then: Callable[[bool], None]) -> None:
        """Call `then` with whether that has succeeded. The elements are dropped if their key has another type
        by now. Nothing more happens once `is_wanted` says that another replica has done it."""
        def start(args: list[bytes], answered: Callable[[list[bytes], Any], None]) -> None:
            job = Job(known_row(args), args, self.job.db, 2, None, self.levels)
            router.run(job, ScatterGather(1, answered).slot(0))

        def ended(_: list[bytes], error: Any) -> None:
            then(error is None or error.startswith("WRONGTYPE"))

        def found_scores(replies: list[bytes], error: Any) -> None:
            if not is_wanted():
                return
            if error is None:
                start(rewriting_scores(undo, replies[0]), ended)
            else:
                ended(replies, error)

        undo = self.job.args
        if self.job.row.name == "zadd":
            start([b"ZMSCORE", undo[1], *undo[4::2]], found_scores)
        else:
            start(undo, ended)


def rewriting_scores(undo: list[bytes], scores: bytes) -> list[bytes]:
    """Return a ZADD like `undo` that also writes the members which exist, since the pop may still arrive and
    remove them. They keep their `scores`, the encoded reply to ZMSCORE. ZADD writes only what changes, so
    each member gets another score first."""
    args = undo[:2]
    for popped, member, found in zip(undo[3::2], undo[4::2], elements_of(scores), strict=True):
        score = found.split(b"\r\n")[1] or popped
        args += [b"0" if float(score) else b"1", member, score, member]
    return args
