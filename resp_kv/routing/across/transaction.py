"""A client's transaction from its EXEC to its reply, and a group of them that is tried together."""

import re
from collections import Counter
from collections.abc import Callable, Collection, Generator
from dataclasses import dataclass
from typing import Any

from cluster.quorum.failure import NOTHING_DONE, Failure, refusal
from resp_kv.commands.routes import Route
from resp_kv.resp.encoding import encoded_reply
from resp_kv.resp.values import NULL_ARRAY
from resp_kv.routing.across.bounds import refusal_of_sizes
from resp_kv.routing.across.division import Divided, Joined
from resp_kv.routing.across.parts import Header, Part, Step, Verdict
from resp_kv.routing.across.rounds import Round, answer_after

READINGS_MAX = 2                   # after which a transaction that only reads holds its keys
ABOUT_THE_STEP = re.compile("the outcome (of the write )?is unknown: |; the write may still take effect")

Then = Callable[[bytes | None, Failure | None], object]
Steps = Generator[Any, None, None]     # see rounds.Driver


@dataclass(slots=True, eq=False)
class Transaction:
    """`then` is None once it has been answered."""
    job: Any
    divided: Divided
    then: Then | None
    deadline: Any
    age_hlc: int
    is_alone: bool                         # it is joined with no other
    readings: int = 0                      # that were outdated before they could count
    failed_checks: int = 0
    overwritten: tuple[int, ...] = ()      # the partitions in which it has failed a check, the latest first

    @property
    def holds_keys(self) -> bool:
        return self.divided.has_effects or self.readings >= READINGS_MAX

    @property
    def marks_reads(self) -> bool:
        """A mark is a write. So keys that are only read get one only after other clients have interfered."""
        return bool(self.readings or self.failed_checks)

    def answer(self, reply: bytes | None, error: Failure | None) -> None:
        then, self.then = self.then, None
        assert then is not None, "a transaction is answered twice"
        answer_after(self.deadline, then, reply, error)


class Group:
    """One try of transactions with the same levels and protocol. Those that it does not answer have had no
    effect, and are tried again. `contended` are keys that others have held or changed."""

    def __init__(self, router: Any, transactions: list[Transaction], header: Header, levels: Any) -> None:
        self.router = router
        self.roster = router.coordinator.roster
        self.transactions = transactions
        self.header = header
        self.levels = levels
        self.joined = Joined(self.roster, [transaction.divided for transaction in transactions])
        self.parts = self.joined.parts
        self.contended: list[bytes] = []
        self.client = transactions[0].job.home if transactions[0].is_alone else None
        self.times_ns: dict[tuple[bytes, int], int] = {}       # of slow commands, by key and number there

    def run(self) -> Steps:
        raise NotImplementedError

    def new_round(self, step: Step, requests: list[Part]) -> Round:
        first = self.transactions[0]
        return Round(self.router, step, self.header, requests, self.levels, first.deadline, self)

    def count_times(self) -> None:
        """Give the statistics and the slow log the times of the commands that have been answered."""
        node = self.router.node
        numbers: Counter[bytes] = Counter()
        for transaction in self.transactions if self.times_ns else ():
            job = transaction.job
            for (row, args), keys in zip(job.commands(), transaction.divided.named, strict=True):
                nsec = 0
                for key in keys if row.route == Route.SCATTER else keys[:1]:
                    nsec += self.times_ns.get((key, numbers[key]), 0)
                    numbers[key] += 1
                if nsec and transaction.then is None:
                    node.note_time_at_leader(row, nsec, args, job.home)
                    node.note_slow_at_leader(row, nsec // 1000, args, job.home)

    def using(self, partitions: Collection[int]) -> list[Transaction]:
        """Return the transactions that have a key in one of these partitions."""
        keys = {share.key for partition in partitions for share in self.parts[partition].shares}
        return [one for one in self.transactions if not keys.isdisjoint(one.divided.keys)] if keys else []

    def refusal_of_replies(self) -> Failure | None:
        """Return why the replies that the partitions have given must not stand, or None."""
        if failure := refusal_of_sizes(self.router.node.config, self.joined.weight, self.joined.reply_bytes):
            return failure
        if self.transactions[0].divided.may_fail_in_part:
            self.joined.replies()
        if self.joined.partial_error is not None:
            why = self.joined.partial_error[1:-2].decode(errors="surrogateescape")
            return refusal(f"EXECABORT Transaction discarded because of: {why}")
        return None

    def refuse(self, transactions: list[Transaction], failure: Failure) -> None:
        """End a transaction of which nothing was done. Joined ones are tried again one by one."""
        if len(self.transactions) == 1:
            self.transactions[0].answer(None, as_refusal(failure))
        for transaction in transactions:
            transaction.is_alone = True

    def heed(self, stopped: Round) -> None:
        """Act on the failures and objections of a round, after which nothing was done."""
        self.contended += [share.key for answer in stopped.objections for share in answer.shares]
        if any(answer.verdict == Verdict.CHANGED for answer in stopped.objections):
            (watcher,) = self.transactions
            watcher.answer(encoded_reply(NULL_ARRAY, self.header.resp == 3), None)
        elif stopped.failures:
            self.refuse(self.using(stopped.failures), next(iter(stopped.failures.values())))


def as_refusal(failure: Failure) -> Failure:
    """Return the error of a step as that of a transaction which has not committed, and never will."""
    if failure.definite:
        return failure
    return refusal(ABOUT_THE_STEP.sub("", failure))


def as_doubt(failure: Failure, outcome: str) -> Failure:
    """Return the error of a step as that of a transaction which has committed, or may have."""
    why = as_refusal(failure).removesuffix(NOTHING_DONE).removesuffix("; nothing was stored")
    return Failure(f"TIMEOUT {why.partition(' ')[2]}; {outcome}", relayed=True)
