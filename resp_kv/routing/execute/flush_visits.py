"""How the flush of a spread database reaches a leader that does not answer it (cluster/requests/sweeps.pyx).

Such a leader could go on with commands that build on the old values, under later stamps than the flush. So
each partition of a silent member is *visited* by a job. If that member still leads, other replicas relay the
job to it, and it hears of the flush. Otherwise the job elects another leader, which drops its entries.

    body := "~" | database u8 | actor u64 | announced hlc u64 | hlc u64, or 0 for the announcement
"""

from collections.abc import Callable, Iterable
from functools import partial
from struct import Struct
from struct import error as StructError
from typing import Any, NamedTuple

from cluster.atomic.receipts import receipt_key
from cluster.atomic.task import Levels
from cluster.bus.wire import STRICT, BadFrame
from cluster.placement.keys import SLOTS
from cluster.quorum.levels import QUORUM
from resp_kv.routing.execute.job import Job
from resp_kv.routing.scatter import ScatterGather

VISIT_REQUEST = b"~"
BODY = Struct(">cBQQQ")
NO_MEMBER = 0xFDFF                         # the origin in a key that only visits lock, and nobody writes


class Flush(NamedTuple):
    database: int
    actor: int
    announced_hlc: int
    hlc: int


class FlushVisit(Job):
    """Tells the leader of a stored key of a flush, and replies with that leader's number."""

    def __init__(self, sweeps: Any, key: bytes, flush: Flush, timeout_ms: int) -> None:
        super().__init__(None, [], 0, 2, None, Levels(QUORUM, QUORUM, timeout_ms, timeout_ms, STRICT))
        self.sweeps, self.flush, self.stored, self.queued = sweeps, flush, [key], []
        self.is_transaction = self.needs_log = True

    @classmethod
    def decoded(cls, sweeps: Any, command: Any) -> "FlushVisit":
        """Return the job of an IncomingCommand. Raises BadFrame."""
        try:
            return cls(sweeps, command.key, Flush(*BODY.unpack(command.body)[1:]), command.timeout_ms)
        except StructError:
            raise BadFrame("a damaged visit of a flush") from None

    def encoded(self, scripts: Any = None, with_texts: bool = False) -> bytes:
        return BODY.pack(VISIT_REQUEST, *self.flush)

    def run_for(self, context: Any, view: Any) -> int:
        self.sweeps.hear_as_leader(*self.flush)
        return int(self.sweeps.roster.me)


class FlushLog:
    """The `log` of the coordinator's Sweeps."""

    def __init__(self, router: Any) -> None:
        self.router, self.coordinator = router, router.coordinator

    def visit(self, partitions: Iterable[int], fields: tuple[int, int, int, int],
              then: Callable[[dict[int, int]], None]) -> None:
        """Visit partitions with a Flush. `then` gets {partition: leader} of those that have one."""
        def ended(replies: list[bytes | None], error: Any) -> None:
            then(leaders)

        def take(number: int, reply: bytes | None, error: Any) -> None:
            if reply is not None and reply.startswith(b":"):
                leaders[visited[number]] = int(reply[1:])
            gathered.slot(number)(b"", None)

        visited = list(partitions)
        leaders: dict[int, int] = {}
        gathered = ScatterGather(len(visited), ended)
        for number, partition in enumerate(visited):
            key = receipt_key(partition * SLOTS // len(self.coordinator.roster.plans), NO_MEMBER, 0, 0)
            job = FlushVisit(self.coordinator.sweeps, key, Flush(*fields),
                             self.coordinator.defaults.write_timeout_ms // 2)
            self.router.run(job, partial(take, number))
