"""A client's transaction from its EXEC to its reply, and a group of them that is tried together."""

import re
from collections import Counter
from collections.abc import Callable, Collection, Generator
from dataclasses import dataclass
from typing import Any

from cluster.quorum.failure import NOTHING_DONE, Failure, refusal, with_remark
from cluster.quorum.outcome import GIVEN_UP
from resp_kv.advice import HASH_TAG, LARGE_TRANSACTION
from resp_kv.commands.routes import Route
from resp_kv.resp.encoding import encoded_reply
from resp_kv.resp.values import NULL_ARRAY
from resp_kv.routing.across.bounds import TOO_LARGE, refusal_of_sizes
from resp_kv.routing.across.detours import Detours
from resp_kv.routing.across.division import Divided, Joined
from resp_kv.routing.across.parts import Header, Part, Share, Step, Verdict, new_part
from resp_kv.routing.across.pins import FEW_KEYS
from resp_kv.routing.across.rounds import Round, answer_after, scope_of

ABOUT_THE_STEP = re.compile("the outcome (of the write )?is unknown: |; the write may still take effect")

Then = Callable[[bytes | None, Failure | None], object]
Steps = Generator[Any, None, None]     # see rounds.Driver


@dataclass(slots=True, eq=False)
class Transaction:
    """`then` is None once it has been answered. Until then it stands for its client in node/watches.py."""
    job: Any
    divided: Divided
    then: Then | None
    deadline: Any
    age_hlc: int
    arrival: int                           # its number at this node
    is_alone: bool                         # it is joined with no other
    was_tried: bool = False                # or an earlier one of its closed connection
    readings: int = 0                      # that were outdated before they could count
    failed_checks: int = 0
    overwritten: tuple[int, ...] = ()      # the partitions in which it has failed a check, the latest first
    group_class: "type[Group] | None" = None       # of a job whose commands have yet to be recorded

    @property
    def closed(self) -> bool:
        return self.then is None

    @property
    def watched(self) -> Any:
        return self.job.watched

    @property
    def holds_keys(self) -> bool:
        return self.divided.has_effects

    @property
    def pins_keys(self) -> bool:
        """A pin delays other clients. So it is used only after they have interfered."""
        return bool(self.readings or self.failed_checks)

    @property
    def takes_keys(self) -> bool:
        return self.holds_keys or self.pins_keys or self.group_class is not None

    def answer(self, reply: bytes | None, error: Failure | None) -> None:
        then, self.then = self.then, None
        assert then is not None, "a transaction is answered twice"
        if error is not None and error.definite and error.startswith(("TIMEOUT", TOO_LARGE)):
            error = with_remark(error, LARGE_TRANSACTION if self.group_class is None else HASH_TAG)
        answer_after(self.deadline, then, reply, error)


class Group:
    """One try of transactions with the same levels and protocol. Those that it does not answer have had no
    effect, and are tried again. `contended` are keys that others have held or changed, and `awaited_key` is
    one that they are likely to hold, or None. The partitions in which keys were overwritten are taken `last`.
    """

    def __init__(self, router: Any, transactions: list[Transaction], header: Header, levels: Any,
                 awaited_key: bytes | None) -> None:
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
        self.awaited_key = awaited_key
        self.last = self.in_one_job([one for one in transactions[0].overwritten if one in self.parts])
        self.pins = transactions[0].pins_keys
        if self.pins:
            self.joined.pin_all()

    def in_one_job(self, partitions: list[int]) -> list[int]:
        """Return those that share a job with the first."""
        scopes = [scope_of(self.roster, self.parts[partition], self.levels) for partition in partitions]
        return [partition for partition, scope in zip(partitions, scopes, strict=True) if scope == scopes[0]]

    def run(self) -> Steps:
        raise NotImplementedError

    @property
    def attempt(self) -> Any:
        """The Attempt that has tried to hold its keys, or None."""
        return None

    def new_round(self, step: Step, requests: list[Part]) -> Round:
        first = self.transactions[0]
        return Round(self.router, step, self.header, requests, self.levels, first.deadline, self)

    def ask(self, step: Step, requests: list[Part]) -> Generator[Round, None, Round | None]:
        """Return the Round if all partitions agree. Otherwise act on what has stopped it, and return None."""
        yield (asked := self.new_round(step, requests))
        if asked.failures or asked.objections:
            self.heed(asked)
            return None
        return asked

    def compare_watched(self) -> Generator[Round, None, bool]:
        """Return whether the watched keys are unchanged. If not, the group has left no trace."""
        requests = self.joined.watched_keys() if self.transactions[0].job.watched else []
        return not requests or (yield from self.ask(Step.READ, requests)) is not None

    def prepare_pins(self) -> Generator[Any, None, bool]:
        """Return whether the group may go on. Pins at the leaders are usually enough, except for many keys at
        a distance."""
        if not self.pins:
            return True
        needs_detours = self.transactions[0].failed_checks > 1 or (
            self.roster.farthest_ms and sum(len(part.shares) for part in self.parts.values()) > FEW_KEYS)
        detours = Detours(self.router, self.parts.values() if needs_detours else ())
        if self.awaited_key is not None and not (yield from self.await_turn(self.awaited_key)):
            return False
        yield detours
        return True

    def await_turn(self, key: bytes) -> Generator[Round, None, bool]:
        """Queue for a key, and pin it. Return whether that has succeeded."""
        partition = self.roster.plan_for(key).partition
        request = new_part(partition, [Share(key, share.db) for share in self.parts[partition].shares
                                       if share.key == key])
        request.pins = True
        if (yield from self.ask(Step.PIN, [request])) is None:
            self.unpin([partition])
            return False
        return True

    def wait_for_older(self, stopped: Round) -> Steps:
        """The next attempt may begin in the same way as this one, and would only yield again."""
        older = [new_part(answer.partition, answer.shares) for answer in stopped.objections
                 if answer.verdict == Verdict.YIELDS]
        if self.transactions[0].then is not None and not stopped.failures:
            yield self.new_round(Step.PIN, older[:1])

    def read_expired_again(self) -> Generator[Round, None, bool]:
        """Repeat the reads that expiry has outdated, since no pin can prevent that. Return whether the
        replies hold at the group's time now."""
        requests = self.joined.expired_reads(self.joined.time_ms) if self.pins else []
        if not requests:
            return True
        if (again := (yield from self.ask(Step.REREAD, requests))) is not None:
            self.joined.take_reads(requests, again.answers)
        return again is not None

    def unpin(self, partitions: Collection[int]) -> None:
        """Nobody waits for this, since pins also end by themselves."""
        if self.pins:
            self.new_round(Step.UNPIN, [self.parts[one] for one in partitions]).start(lambda: None)

    def note_overwritten(self, partitions: list[int]) -> None:
        """Transactions that go on to pin their keys stay together. To take partitions last makes the other
        pins longer, so that is tried only where writes have passed pins, if all those fit into one job."""
        is_worth_it = self.pins and self.in_one_job(partitions) == partitions
        for transaction in self.transactions if partitions else ():
            transaction.failed_checks += 1
            transaction.overwritten = tuple(partitions) if is_worth_it else ()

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
            watcher.answer(encoded_reply(NULL_ARRAY, watcher.job.resp == 3), None)
        elif stopped.failures and not self.keeps_queueing(stopped):
            self.refuse(self.using(stopped.failures), next(iter(stopped.failures.values())))

    def keeps_queueing(self, stopped: Round) -> bool:
        """Return whether a round has only run out of time behind distant attempts, and may queue again."""
        deadline = self.transactions[0].deadline
        return bool(self.roster.farthest_ms and self.awaited_key is not None
                    and set(stopped.failures.values()) == {GIVEN_UP}
                    and deadline.renew_in_queue(self.roster, self.levels.write_timeout_ms))


def as_refusal(failure: Failure) -> Failure:
    """Return the error of a step as that of a transaction which has not committed, and never will."""
    if failure.definite:
        return failure
    return refusal(ABOUT_THE_STEP.sub("", failure))


def as_doubt(failure: Failure, outcome: str) -> Failure:
    """Return the error of a step as that of a transaction which has committed, or may have."""
    why = as_refusal(failure).removesuffix(NOTHING_DONE).removesuffix("; nothing was stored")
    return Failure(f"TIMEOUT {why.partition(' ')[2]}; {outcome}", relayed=True)
