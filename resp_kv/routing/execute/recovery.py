"""Finding out what has become of a forwarded job whose leader did not answer (cluster/atomic/receipts.pyx).

Each partition of the job is asked by itself, because the entries of a batch that spans partitions are decided
one by one. A question is a job like any other, so it finds the current leader, or has one elected.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from cluster.atomic.receipts import CANCELLED, RECEIPT_MS, REPLIED, settle
from cluster.atomic.task import Levels
from cluster.bus.deadline import Deadline
from cluster.bus.wire import STRICT, BadFrame
from cluster.quorum.failure import Failure
from resp_kv.commands.messages.report import split_report, with_lines
from resp_kv.resp.encoding import elements_of, encoded_reply
from resp_kv.routing.execute.job import Job

SETTLE_REQUEST = b"#"
NUMBER_BYTES = 8
ASK_AGAIN_MS = 20
PATIENCE_MS = 200                  # between two looks at whether a replica is still busy
REPLY_LOST = Failure("TIMEOUT the command was run, but its leader has failed and its reply was too long to "
                     "be kept")


class ReceiptQuery(Job):
    """The job that settles the attempt with a `number`, whose receipt has the stored key `key`."""

    def __init__(self, key: bytes, number: int, level: int, timeout_ms: int) -> None:
        super().__init__(None, [], 0, 2, None, Levels(level, level, timeout_ms, timeout_ms, STRICT))
        self.number, self.stored, self.queued = number, [key], []
        self.is_transaction = self.needs_log = True

    @classmethod
    def decoded(cls, command: Any) -> "ReceiptQuery":
        """Return the query of an IncomingCommand. Raises BadFrame."""
        if command.body[:-NUMBER_BYTES] != SETTLE_REQUEST:
            raise BadFrame("a damaged question about a receipt")
        number = int.from_bytes(command.body.removeprefix(SETTLE_REQUEST), "big")
        return cls(command.key, number, command.level, command.timeout_ms)

    def encoded(self, scripts: Any = None, with_texts: bool = False) -> bytes:
        return SETTLE_REQUEST + self.number.to_bytes(NUMBER_BYTES, "big")

    def run_for(self, context: Any, view: Any) -> bytes:
        return settle(view, self.stored[0], self.number)


class Recovery:
    """Settles one attempt of a job. `queries` has the ReceiptQuery of each of its partitions.

    Exactly one of two callbacks is called: `answer(reply, error)`, with `error` if the outcome is still
    unknown at `due_ms`, or `run_again()` if nothing of the job was done."""

    def __init__(self, router: Any, job: Any, queries: dict[int, ReceiptQuery], error: Failure,
                 answer: Callable[[bytes | None, Failure | None], None],
                 run_again: Callable[[], None]) -> None:
        self.router, self.env, self.roster = router, router.coordinator.env, router.coordinator.roster
        self.job, self.queries, self.error = job, queries, error
        self.answer, self.run_again = answer, run_again
        self.outcomes: dict[int, bytes] = {}
        self.has_ended = False

    def start(self, began_ms: int, due_ms: int, deadline: Deadline) -> None:
        """Begin to ask about the attempt of `began_ms`. While enough replicas answer, that goes on from
        `due_ms` to the job's Deadline."""
        self.began_ms, self.deadline = began_ms, deadline
        self.env.call_later(max(0, due_ms - self.env.monotonic_ms), self.give_up)
        for partition in self.queries:
            self.ask(partition)

    def ask(self, partition: int) -> None:
        if not self.has_ended:
            self.router.run(self.queries[partition], partial(self.hear, partition))

    def hear(self, partition: int, reply: bytes | None, error: Failure | None) -> None:
        if self.has_ended:
            return
        if reply is None or not reply.startswith(b"$"):
            self.env.call_later(ASK_AGAIN_MS, partial(self.ask, partition))
            return
        self.outcomes[partition] = reply.partition(b"\r\n")[2][:-2]
        if len(self.outcomes) == len(self.queries):
            self.has_ended = True
            self.conclude()

    def conclude(self) -> None:
        done = {partition: outcome for partition, outcome in self.outcomes.items() if outcome != CANCELLED}
        gained_ms = self.router.node.cluster.cluster_node.clock_jumps.gained_ms(self.began_ms)
        if len(done) < len(self.outcomes) and gained_ms > RECEIPT_MS // 2:
            self.answer(None, self.error)      # a missing receipt may have expired during a suspend
        elif not done:
            self.run_again()
        elif not all(outcome.startswith(REPLIED) for outcome in done.values()):
            self.answer(None, REPLY_LOST)
        elif len(self.queries) == 1:
            self.answer(done.popitem()[1].removeprefix(REPLIED), None)
        else:
            self.answer(self.joined(done), None)

    def joined(self, done: dict[int, bytes]) -> bytes:
        """Return the reply of a batch that spans partitions, in the form that its leader would have given."""
        replies, published = {}, []
        for partition, outcome in done.items():
            lines, reply = split_report(outcome.removeprefix(REPLIED))
            replies[partition] = iter(elements_of(reply))
            published += lines
        published.sort(key=lambda line: int(line[1]))      # by the positions of their commands
        elements = [next(replies[partition]) if partition in replies else b"$-1\r\n"
                    for partition in self.job.partition_of_each(self.router.node, self.roster)]
        if undone := [b"%d" % partition for partition in self.queries if partition not in done]:
            elements.append(encoded_reply(b" ".join(undone), False))
        return with_lines(b"".join([b"*%d\r\n" % len(elements), *elements]), published)

    def give_up(self) -> None:
        if self.has_ended:
            return
        if any(self.may_wait(self.roster.plans[partition]) for partition in self.queries):
            self.env.call_later(min(PATIENCE_MS, self.deadline.remaining_ms(self.roster)), self.give_up)
            return
        self.has_ended = True
        self.answer(None, self.error)

    def may_wait(self, plan: Any) -> bool:
        levels = self.queries[plan.partition].levels
        return not self.deadline.is_over(self.roster, plan) and bool(
            self.roster.is_patient(plan)
            or self.roster.is_worth_waiting(plan, levels.write, levels.write_timeout_ms))
