"""The rounds of jobs that are recorded together, and their commit.

    run all jobs --- nothing is uncertain ---> it has effects: hold, run again if a reply differs, decide
       ^      |                                it has none: ask whether all keys are as they were tried
       +- TRY +

The jobs run in their order, as one transaction. If they take many rounds, or one of them fails, the group
keeps those before that one, and the others come next. So a job is refused only when it is the first, and only
for replies that were true at one instant.

All commands run at one time. It is never earlier than a write of their keys, and no key expires between it
and the last hold. So scripts see the time go on in the order in which they take effect. Where keys keep
expiring, the group chooses a time *ahead*. It holds its keys before that, and checks them only afterwards.

A group pins its keys once others have changed them, or if it is likely that they will.
"""

from collections.abc import Generator
from dataclasses import dataclass
from functools import partial
from typing import Any

from cluster.quorum.failure import Failure
from resp_kv.routing.across.attempt import Attempt
from resp_kv.routing.across.division import of_shares
from resp_kv.routing.across.parts import Header, Part, Share, Step, Verdict, new_part
from resp_kv.routing.across.resolver import Pause
from resp_kv.routing.across.rounds import Round
from resp_kv.routing.across.transaction import Group, Steps, Transaction, as_refusal
from resp_kv.routing.execute.job import Job
from resp_kv.routing.recording.limits import ROUNDS_MAX, TOO_MANY_ROUNDS
from resp_kv.routing.recording.runs import RecordedJob, record
from resp_kv.routing.recording.scans import Scans
from resp_kv.routing.recording.tape import Tape

JOINED_ROUNDS_MAX = 12             # for which a job that is ready waits for later ones
OUTDATED_TIMES_MAX = 2             # before one is chosen ahead
NULL_ARRAYS = b"*-1\r\n", b"_\r\n"
Outcome = Generator[Any, None, bool]


@dataclass(slots=True)
class Refused:
    """A partition whose TRY has failed. That `is_certain` unless calls that rest on guesses may have caused
    it."""
    failure: Failure
    is_certain: bool


class Recording(Group):
    """The `job` of each transaction is a RecordedJob."""

    def __init__(self, router: Any, transactions: list[Transaction], header: Header, levels: Any,
                 awaited_key: bytes | None) -> None:
        super().__init__(router, transactions, header, levels, awaited_key)
        header.resp = 2                    # a call in RESP3 has a preface
        self.node, self.clock = router.node, router.coordinator.clock
        self.was_outdated = any(one.pins_keys for one in transactions)
        self.pins = self.was_outdated or awaited_key is not None
        self.pinned: dict[int, dict[bytes, Share]] = {}    # by partition and key
        self.trials: dict[bytes, Any] = {}
        self.refused: dict[int, Refused] = {}              # by partition
        self.is_checked = False            # all trials are known to have been true at one instant
        self.scans = Scans(router)
        self.time_ms = self.rounds = 0
        self.outdated_times = transactions[0].readings
        self.answered_ms = 0               # the latest at which a leader has answered a trial
        self.began_ms = 0                  # by the clock, when it had its turn
        self.tape = Tape(router, self.trials, 0)
        self.held: Attempt | None = None

    @property
    def attempt(self) -> Attempt | None:
        return self.held

    @property
    def jobs(self) -> list[RecordedJob]:
        return [transaction.job for transaction in self.transactions]

    def run(self) -> Steps:
        if not ((yield from self.compare_watched()) and (yield from self.prepare_pins())):
            return
        if self.awaited_key is not None:
            partition = self.roster.plan_for(self.awaited_key).partition
            self.note_pins([new_part(partition, [share for share in self.parts[partition].shares
                                                 if share.key == self.awaited_key])])
        self.began_ms = self.clock.now_ms
        self.move_time(0)
        if (yield from self.find_calls()):
            yield from self.commit() if self.needs_holds() else self.validate()
        self.release_pins(list(self.pinned))
        for job in self.jobs:
            job.took_ms = max(0, self.clock.now_ms - self.began_ms)

    def count_times(self) -> None:
        """The report of a job's run has them."""

    # -- finding the calls --------------------------------------------------------------------

    def move_time(self, earliest_ms: int) -> None:
        """Each job gets a microsecond of its own, since scripts make names of it."""
        taken_ms = max(self.jobs[0].took_ms, self.clock.now_ms - self.began_ms, 1)
        is_ahead = self.outdated_times >= OUTDATED_TIMES_MAX
        self.time_ms = max(earliest_ms,
                           self.clock.now_ms + is_ahead * min(2 * taken_ms, self.clock.drift_ms_max // 2))
        wall_ns = self.node.wall_ns() + 1_000_000 * (self.time_ms - self.clock.now_ms)
        for position, job in enumerate(self.jobs):
            job.use_time(wall_ns + 1000 * position)

    def record(self) -> None:
        self.scans.begin_run()
        self.tape = Tape(self.router, self.trials, self.time_ms)
        record(self.tape, self.jobs, self.scans, self.is_checked)
        if any(job.was_killed for job in self.jobs):
            self.record()

    def find_calls(self) -> Outcome:
        """Return whether there are jobs whose last run is worth a commit."""
        self.record()
        while self.transactions:
            tape, stopped = self.tape, [at for at, job in enumerate(self.jobs) if job.was_stopped]
            needs_all_tried = stopped or self.refused or self.was_outdated or not self.needs_holds()
            requests = tape.requests(with_foreseen=bool(needs_all_tried))
            if stopped and not (requests or self.scans.wanted or self.is_checked):
                requests = tape.requests(with_foreseen=True, with_known=True)
            if not (requests or self.scans.wanted or stopped):
                return True
            if self.rounds >= JOINED_ROUNDS_MAX and tape.guesses and tape.first_guess_position:
                self.stop_at(tape.first_guess_position, None)
            elif self.rounds >= ROUNDS_MAX:
                self.stop_at(0, TOO_MANY_ROUNDS)
                return False
            elif not (requests or self.scans.wanted) and (stopped[0] or self.jobs[0].failure):
                self.stop_at(stopped[0], self.jobs[0].failure)
            elif (failure := self.leave_out_refused(requests)) is not None:
                self.stop_at(tape.first_guess_position, failure)
            elif not (yield from self.try_out(requests)):
                return False
            elif not (tape.is_outdated or stopped or self.refused):
                continue
            self.record()
        return False

    def stop_at(self, position: int, failure: Failure | None) -> None:
        """Keep the jobs before a position. If there are none, the first one ends with the failure."""
        self.refused = {partition: one for partition, one in self.refused.items() if one.failure.is_transient}
        if position:
            self.transactions = self.transactions[:position]
        else:
            assert failure is not None
            self.transactions[0].answer(None, as_refusal(failure))
            self.transactions = self.transactions[1:]

    def leave_out_refused(self, requests: dict[int, Part]) -> Failure | None:
        """Ask a partition that has failed only for a call that rests on no guess. Return its failure if that
        is certain, or if nothing else is left to ask."""
        left_out = [partition for partition in self.refused if requests.pop(partition, None)]
        first = self.tape.first_request() if left_out else None
        if first is not None and (refused := self.refused.get(first.partition)) is not None:
            if refused.is_certain:
                return refused.failure
            requests[first.partition] = first
        return None if requests or self.scans.wanted or not left_out else self.refused[left_out[0]].failure

    def try_out(self, requests: dict[int, Part]) -> Outcome:
        """Ask the leaders and the scans, and return whether the group may go on."""
        self.rounds += 1
        self.router.across.counts["trials"] += 1
        self.note_pins(list(requests.values()))
        count_before = len(self.trials)
        yield (trial := self.new_round(Step.TRY, list(requests.values())))
        if trial.objections:
            yield from self.yield_keys(trial)
            return False
        for partition, failure in trial.failures.items():
            self.refused[partition] = Refused(failure, failure.is_transient or partition in self.refused)
        changed = self.take_trials(requests, trial)
        if changed and not self.pins:
            self.note_outdated(changed)
            return False
        tried = sum(len(requests[partition].shares) for partition in trial.answers)
        self.is_checked = tried == len(self.tape.tracks) and len(self.trials) == count_before and not changed
        if self.scans.wanted:
            yield self.scans
        return True

    def take_trials(self, requests: dict[int, Part], trial: Round) -> list[bytes]:
        """Return the keys that have changed since their last trial."""
        changed, earliest_ms = [], self.time_ms
        for partition, answer in trial.answers.items():
            self.refused.pop(partition, None)
            keys, time_ms = self.tape.take_trials(requests[partition], answer)
            changed += keys
            self.answered_ms = max(self.answered_ms, answer.time_ms)
            earliest_ms = max(earliest_ms, time_ms)
        if earliest_ms > self.time_ms:
            self.move_time(earliest_ms)
            self.outdated_times += 1
            self.tape.is_outdated = True
        return changed

    def note_outdated(self, keys: list[bytes]) -> None:
        """Others have changed these keys, so the jobs begin again, with pins."""
        self.contended += keys
        for transaction in self.transactions:
            transaction.readings += 1

    # -- pins ---------------------------------------------------------------------------------

    def note_pins(self, requests: list[Part]) -> None:
        for request in requests if self.pins else ():
            request.pins = True
            self.pinned.setdefault(request.partition, {}).update(
                {share.key: Share(share.key, share.db) for share in request.shares})

    def release_pins(self, partitions: list[int]) -> None:
        """Nobody waits for this, since pins also end by themselves."""
        requests = [new_part(partition, list(self.pinned.pop(partition).values()))
                    for partition in partitions]
        if requests:
            Round(self.router, Step.UNPIN, self.header, requests, self.levels).start(lambda: None)

    def release_pins_beside(self, parts: list[Part]) -> None:
        """The last steps of these parts end the pins in their partitions."""
        for part in parts:
            self.pinned.pop(part.partition, None)
        self.release_pins(list(self.pinned))

    def yield_keys(self, trial: Round) -> Steps:
        """An older attempt has one of the keys."""
        self.release_pins(list(self.pinned))
        self.contended += [share.key for answer in trial.objections if answer.verdict == Verdict.YIELDS
                           for share in answer.shares]
        yield from self.wait_for_older(trial)

    # -- the end ------------------------------------------------------------------------------

    def needs_holds(self) -> bool:
        """A commit also tells of the keys that were missed."""
        return bool(self.transactions[0].watched) or (bool(self.tape.tracks) and (
            self.tape.has_any_effect() or "m" in self.node.observers.events.chosen))

    def validate(self) -> Steps:
        """Each key has had its version since its trial, so all had theirs before this round."""
        is_ahead = yield from wait_for_time(self.router, self.time_ms, self.answered_ms)
        requests = self.tape.validations(heeds_expiry=not is_ahead)
        self.release_pins_beside(requests)
        yield (check := self.new_round(Step.VALIDATE, requests))
        if check.failures or check.objections:
            self.note_outdated([])
            return
        for job in self.jobs:
            if job.messages:
                self.node.observers.job_messages.send(job.messages)
        self.end(b"", None)

    def commit(self) -> Steps:
        first, shares = self.transactions[0], self.tape.shares()
        job = Job(None, [], first.job.db, first.job.resp, first.job.home, first.job.levels)
        job.queued, job.watched = self.tape.messages, first.watched
        whole = Transaction(job, of_shares(job, shares, self.tape.may_add), self.end, first.deadline,
                            first.age_hlc, first.arrival, first.is_alone, readings=int(self.pins),
                            failed_checks=first.failed_checks, group_class=Recording)
        self.held = ConfirmedAttempt(self.router, whole, self.header, self.levels, self.time_ms,
                                     partial(self.confirm, shares))
        self.release_pins_beside(list(self.held.parts.values()))
        yield from self.held.run()
        if whole.then is not None:
            self.note_outdated(self.held.contended + self.held.outdated_keys())
            for transaction in self.transactions:
                transaction.failed_checks = max(transaction.failed_checks, whole.failed_checks)

    def confirm(self, held: list[Share], parts: list[Part]) -> bool:
        """Return whether the jobs make the held calls when they get the replies of these parts."""
        changed = self.tape.take_holds(parts)
        if not changed:
            return True
        self.record()
        if self.tape.guesses or any(job.was_stopped for job in self.jobs) or (
                commands_by_key(self.tape.shares()) != commands_by_key(held)):
            self.contended += changed
            return False
        return True

    def end(self, reply: bytes | None, error: Failure | None) -> None:
        """Answer the jobs. After a refusal, several are tried again one by one."""
        for transaction in self.transactions:
            if error is not None and error.definite and len(self.transactions) > 1:
                transaction.is_alone = True
            elif error is not None or reply in NULL_ARRAYS:
                transaction.answer(reply, error)
            else:
                transaction.answer(transaction.job.outcome(), None)


class ConfirmedAttempt(Attempt):
    """The attempt of recorded commands that run at `time_ms`. It commits only if `confirm(parts)`."""

    def __init__(self, router: Any, transaction: Transaction, header: Header, levels: Any, time_ms: int,
                 confirm: Any) -> None:
        super().__init__(router, [transaction], header, levels, None)
        self.time_ms, self.confirm = time_ms, confirm
        for part in self.parts.values():
            part.time_ms = time_ms

    def compare_watched(self) -> Generator[Round, None, bool]:
        """The recording has begun with that, and the holds do it again."""
        yield from ()
        return True

    def confirm_replies(self) -> Generator[Any, None, bool]:
        answered_ms, self.joined.time_ms = self.joined.time_ms, self.time_ms
        if not self.confirm(list(self.parts.values())):
            return False
        if (yield from wait_for_time(self.router, self.time_ms, answered_ms)):
            for part in self.parts.values():
                part.changes_ms = 0
        return True

    def outdated_keys(self) -> list[bytes]:
        """Return the keys of the partitions in which one has been written or has expired since the time."""
        return [share.key for partition in self.joined.expired_meanwhile()
                for share in self.parts[partition].shares if share.key]


def wait_for_time(router: Any, time_ms: int, answered_ms: int) -> Outcome:
    """Wait for the time of some commands. Return whether it was ahead of all answers about their keys. It is
    then their place in the order of all commands, and what expires later does not matter."""
    clock = router.coordinator.clock
    is_ahead = max(clock.now_ms + 1, answered_ms) <= time_ms
    if is_ahead:
        yield Pause(router.coordinator.env, time_ms - clock.now_ms + 1)
    return bool(is_ahead)


def commands_by_key(shares: list[Share]) -> dict[bytes, bytes]:
    return {share.key: share.commands for share in shares}
