"""One attempt to commit transactions, at the node of their clients. steps.pyx says what each step does.

    HOLDING -> CHECKING -> DECIDING -> COMMITTING -> FINISHED
       |          |           |  |         |
       |          |           |  +---------+-------> IN_DOUBT      the resolver ends it
       +----------+-----------+--------------------> ABORTED

A plain SET may replace a mark at any time. But if all marks are still there after the last HOLD has been
answered, they were all there at that instant, which is the attempt's place in the order of all commands.
A key that is held alone after all others needs no check, since that run is such an instant.
Keys that are only read get no mark. The check compares their versions instead. After a failed check, an
attempt pins all its keys (pins.py), so that the next check succeeds.

All commands run at the time of the latest HOLD. If a watched or compared key has expired by then, the attempt
is aborted. One with pins runs at a time when all its marks are in place, and reads such compared keys again.

Only this node can ask the home to commit. So until it has, it may abort without asking anybody. Afterwards
only the home's answer counts.
"""

import logging
from collections.abc import Collection, Generator
from enum import Enum
from typing import Any

from cluster.quorum.failure import Failure
from cluster.quorum.levels import QUORUM, SERIAL
from resp_kv.routing.across.messages import Copies
from resp_kv.routing.across.parts import Header, Part, State, Step, Verdict
from resp_kv.routing.across.rounds import Round
from resp_kv.routing.across.transaction import Group, Steps, Transaction, as_doubt

log = logging.getLogger(__name__)

FAILED_CHECKS_MAX = 3
MAY_COMMIT = "the transaction may still take effect"
HAS_COMMITTED = "the transaction is committed, and may still take effect in some partitions"
NO_RECORD = Failure("TIMEOUT a partition has no record of the replies")
UNCONFIRMED = Failure("TIMEOUT only a majority of the replicas has confirmed a partition")


class Phase(Enum):
    HOLDING = "holding"
    CHECKING = "checking"
    DECIDING = "deciding"
    COMMITTING = "committing"
    FINISHED = "finished"              # in all partitions, so its lane may go on
    IN_DOUBT = "in doubt"
    ABORTED = "aborted"


NEXT_PHASES = {
    Phase.HOLDING: (Phase.CHECKING, Phase.ABORTED),
    Phase.CHECKING: (Phase.DECIDING, Phase.ABORTED),
    Phase.DECIDING: (Phase.COMMITTING, Phase.IN_DOUBT, Phase.ABORTED),
    Phase.COMMITTING: (Phase.FINISHED, Phase.IN_DOUBT),
}


class Attempt(Group):
    """One partition is held `first`, unless that is None. Without pins, it is that of the awaited key."""

    def __init__(self, router: Any, transactions: list[Transaction], header: Header, levels: Any,
                 awaited_key: bytes | None) -> None:
        super().__init__(router, transactions, header, levels, awaited_key)
        self.phase = Phase.HOLDING
        self.first = self.choose_first(None if self.pins else awaited_key)
        self.home = self.parts[self.choose_home()]
        self.others = [part for part in self.parts.values() if part is not self.home]
        self.held: list[int] = []          # the partitions that have a held part
        self.unheard: list[int] = []       # those that may have one
        self.unchecked: Collection[int] = ()
        self.home.partitions = [part.partition for part in self.others]
        self.joined.use_home(self.home.partition)
        self.joined.compare_reads()
        header.home = self.home.partition
        router.across.counts["attempts"] += 1

    @property
    def attempt(self) -> "Attempt":
        return self

    def choose_first(self, awaited_key: bytes | None) -> int | None:
        """A partition without a majority comes first, too, so that no key is held in vain."""
        for partition in () if self.roster.are_all_alive() else self.parts:
            if not self.router.coordinator.logs.has_majority(self.roster.plans[partition], QUORUM):
                return None if partition in self.last else partition
        awaited = None if awaited_key is None else self.roster.plan_for(awaited_key).partition
        return awaited if awaited in self.parts and awaited not in self.last else None

    def choose_home(self) -> int:
        """The home's keys are released first. One that this node leads saves a round trip."""
        for partition in (*self.last, self.first):
            if partition is not None:
                return partition
        for partition in self.parts:
            if self.roster.responsive(self.roster.plans[partition], QUORUM) == self.roster.me:
                return partition
        return next(iter(self.parts))

    def enter(self, phase: Phase) -> None:
        if phase not in NEXT_PHASES.get(self.phase, ()):
            self.router.coordinator.env.halt(f"an attempt goes from {self.phase.value} to {phase.value}")
        self.phase = phase

    def run(self) -> Steps:
        if not ((yield from self.compare_watched()) and (yield from self.prepare_pins())):
            self.enter(Phase.ABORTED)
        elif (yield from self.hold_all()) and (yield from self.check()):
            yield from self.decide()

    # -- before the decision ------------------------------------------------------------------

    def hold_all(self) -> Generator[Round, None, bool]:
        """Return whether all keys are held. If not, the attempt has ended."""
        rest = [part for partition, part in self.parts.items()
                if partition != self.first and partition not in self.last]
        if self.first is not None and not (yield from self.hold([self.parts[self.first]])):
            return False
        if rest and not (yield from self.hold(rest)):
            return False
        if self.last and not (yield from self.hold([self.parts[partition] for partition in self.last])):
            return False
        if self.pins:
            self.choose_time()
        failure = self.refusal_of_replies()
        expired = self.joined.expired_meanwhile()
        if failure is None and not expired and (yield from self.confirm_replies()):
            return True
        for transaction in self.using(expired):
            transaction.readings += 1
        yield from self.abort()
        if failure is not None:
            self.refuse(self.transactions, failure)
        return False

    def confirm_replies(self) -> Generator[Round, None, bool]:
        """All keys are held. Return whether their replies may stand."""
        return self.read_expired_again()

    def choose_time(self) -> None:
        """A client could miss an expired key, and then read another before its mark shows. So the time is
        one at which all marks do, unless the last HOLD is the attempt's place and nothing expires since."""
        now_ms = max(self.joined.time_ms, self.router.coordinator.clock.now_ms)
        if not self.unchecked or self.joined.expired_reads(now_ms):
            self.unchecked = ()
            self.joined.time_ms = now_ms

    def hold(self, parts: list[Part]) -> Generator[Round, None, bool]:
        is_first = not (self.held or self.pins) and len(parts) == 1
        yield (holds := self.new_round(Step.HOLD_FIRST if is_first else Step.HOLD, parts))
        if not (holds.failures or holds.objections):
            self.held += holds.answers
            if holds.jobs == 1 and parts[0].partition in self.last and self.may_skip_check(parts):
                self.unchecked = holds.answers.keys()
            self.joined.take_looks(holds.answers)
            return True
        self.held += [partition for partition, answer in holds.answers.items()
                      if answer.verdict in (Verdict.DONE, Verdict.REPEATED)]
        self.unheard += [partition for partition, failure in holds.failures.items()
                         if partition not in holds.spared and not is_lack_of_room(failure)]
        yield from self.abort()
        self.heed(holds)
        if self.first is not None or self.last or self.awaited_key is not None:
            yield from self.wait_for_older(holds)
        return False

    def may_skip_check(self, last: list[Part]) -> bool:
        """Marks show only when their entry is committed. Until then a client could overwrite one key of the
        last job, and read the old value of another. A transaction allows that rather than starve."""
        shares = [share for part in last for share in part.shares if share.key]
        return (len(shares) == 1 or not any(share.has_effects for share in shares)
                or self.transactions[0].failed_checks >= FAILED_CHECKS_MAX)

    def check(self) -> Generator[Round, None, bool]:
        """Return whether the partitions still have their marks. The home checks its own as it decides, but
        its pins would have to last for another round then."""
        self.enter(Phase.CHECKING)
        parts = self.parts.values() if self.pins else self.others
        yield (checks := self.new_round(
            Step.CHECK, [part for part in parts if part.partition not in self.unchecked]))
        if not (checks.failures or checks.objections):
            return True
        self.held = [partition for partition in self.held if partition not in checks.failures]
        self.unheard += checks.failures
        yield from self.abort()
        self.note_overwritten([answer.partition for answer in checks.objections])
        self.heed(checks)
        return False

    def abort(self) -> Steps:
        """Nobody waits for a partition that has just failed."""
        self.enter(Phase.ABORTED)
        self.unpin([one for one in self.parts if one not in self.held and one not in self.unheard])
        self.new_round(Step.ABORT, [self.parts[partition] for partition in self.unheard]).start(lambda: None)
        yield self.new_round(Step.ABORT, [self.parts[partition] for partition in self.held])

    # -- from the decision on -----------------------------------------------------------------

    def decide(self) -> Steps:
        self.enter(Phase.DECIDING)
        if len(self.held) != len(self.parts):
            self.router.coordinator.env.halt("an attempt is decided before all its partitions are held")
        self.joined.use_time()
        needs_check = not self.pins and self.home.partition not in self.unchecked
        yield (decision := self.new_round(Step.DECIDE if needs_check else Step.COMMIT, [self.home]))
        answer = decision.answers.get(self.home.partition)
        if answer is not None and answer.state == State.COMMITTED:
            yield from self.commit(decision)
        elif answer is not None and answer.state == State.ABORTED:
            self.held.remove(self.home.partition)
            yield from self.abort()
            if answer.verdict == Verdict.DONE:
                self.note_overwritten([self.home.partition])
        else:
            self.enter(Phase.IN_DOUBT)
            failure = as_doubt(decision.failures.get(self.home.partition, NO_RECORD), MAY_COMMIT)
            for transaction in self.transactions:
                transaction.answer(None, failure)

    def commit(self, decision: Round) -> Steps:
        self.enter(Phase.COMMITTING)
        yield (commits := self.new_round(Step.COMMIT, self.others))
        if decision.objections:
            yield Copies(self.router.node, self.header, [one.job for one in self.transactions])
        failures = {**commits.failures, **self.take_replies(decision), **self.take_replies(commits)}
        self.enter(Phase.IN_DOUBT if failures else Phase.FINISHED)
        unfinished = set(self.transactions if self.home.partition in failures else self.using(failures))
        for transaction, reply in zip(self.transactions, self.joined.replies(), strict=True):
            if transaction in unfinished:
                transaction.answer(None, as_doubt(next(iter(failures.values())), HAS_COMMITTED))
            else:
                transaction.answer(reply, None)

    def take_replies(self, commits: Round) -> dict[int, Failure]:
        """Return the partitions whose clients cannot be answered. A step that comes again writes nothing, and
        so meets no level above a majority."""
        failures = dict.fromkeys(self.joined.take_replies(commits.answers), NO_RECORD)
        for answer in commits.objections:
            majority = self.roster.plans[answer.partition].count // 2 + 1
            if answer.state != State.COMMITTED:
                log.error("partition %d has lost its part of a committed transaction", answer.partition)
                failures[answer.partition] = NO_RECORD
            elif self.levels.write not in (QUORUM, SERIAL, majority):
                failures[answer.partition] = UNCONFIRMED
        return failures


def is_lack_of_room(failure: Failure) -> bool:
    """Return whether a HOLD has met full disks. An ABORT for each such refusal would use up their reserve. If
    an earlier copy of the step has been stored after all, the resolver finds it."""
    return failure.definite and "MISCONF" in failure
