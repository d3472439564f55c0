"""Whether this node's replica of a partition has every acknowledged write, so that it may be scanned.

The proof is an induction over inquiries (inquiry.py). If the replica was complete at one inquiry, it is
complete at a later one, provided that nobody holds or has dropped a hint for it, and that each member

    answers, and is the same process     it remembers every write that it has coordinated meanwhile, or
    has answered neither time            and no node that answers has received a write from it in between

Otherwise a write may have been acknowledged without this replica, and its coordinator cannot say so: a leader
was killed before its frames to the spare follower left, for example. Then the replica fetches from a majority
the keys that were written since it was last complete, and the induction begins anew. That time is stored, so
a restart also costs only a fetch of the last seconds. A refill from all other replicas stands for a fetch
of all that was written before it began.

    0x4010  ->  hlc u64: all replicas of this node have what was acknowledged and stamped before

Items of large collections are left out. Scans do not see them, and a leader checks them by their checksum.
"""

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from cluster.errors import StoreError
from cluster.repair.fetch import Fetch
from cluster.repair.format import BadRepair
from cluster.repair.key_fetch import KeyFetch
from cluster.standing.format import numbers_in, set_of
from cluster.standing.holdings import Holdings
from cluster.standing.inquiry import Inquiries, Inquiry
from cluster.timing import timers

KEY = b"\x40\x10"
FIRST_EPOCH = 1
RECENT_MS = 60_000             # a fetch of more is left to another replica, or to anti-entropy
FETCHES_MAX = 16               # at the same time
TRIES_MAX = 3                  # of a scan whose fetch fails
MENDING_MS = 200


class Witnesses(NamedTuple):
    """What one inquiry has shown of the members."""

    processes: dict[int, int]              # the last that is known of each, if it is not its first
    counts: dict[int, dict[int, int]]      # of those that have answered
    dropped: frozenset[tuple[int, int, int]]       # (member, partition, hlc)

    def follows(self, earlier: "Witnesses", absent: list[int]) -> bool:
        """Return whether these members can account for all writes since an earlier inquiry."""
        return all(self.processes.get(member, 0) == earlier.processes.get(member, 0)
                   for member in self.counts) and all(
            member not in earlier.counts and counts.get(member) == earlier.counts.get(witness, {}).get(member)
            for member in absent for witness, counts in self.counts.items())


class Proof(NamedTuple):
    """These partitions were complete at an inquiry, or else only up to `hlc`."""

    partitions: int
    hlc: int
    witnesses: Witnesses | None


class Finding(NamedTuple):
    """What follows from an inquiry for the partitions of this node."""

    inquiry: Inquiry
    witnesses: Witnesses
    owed: int                              # others hold hints for them
    dropped: int                           # others have dropped hints since they were complete
    complete: int


class Completeness:
    def __init__(self, coordinator: Any, inquiries: Inquiries) -> None:
        self.coordinator, self.inquiries = coordinator, inquiries
        self.env, self.repairer = coordinator.env, coordinator.repairer
        self.proofs: list[Proof] = []
        self.processes: dict[int, int] = {}
        self.catch_ups: deque[CatchUp] = deque()       # the first one runs
        self.stamp, self.saved_hlc, self.fetches = 0, -1, 0
        self.damaged_fetches = 0           # that a damaged replica has refused
        self.waited_for = -1               # the member that has delayed the verdict which is being given

    @property
    def holdings(self) -> Holdings:
        return self.inquiries.holdings

    def use_plans(self) -> None:
        held = self.holdings.written[self.coordinator.roster.me]
        if self.saved_hlc < 0:
            self.stamp, text = self.env.store.fetch_stamped(KEY)
            self.saved_hlc = int.from_bytes(text or b"", "little")
            self.proofs = [self.first_proof(held)]
        known = sum(proof.partitions for proof in self.proofs)
        self.replace(held & ~known | known & ~held, Proof(held & ~known, 0, None))
        if held & ~known:
            self.save()

    def first_proof(self, held: int) -> Proof:
        """The founders of an empty cluster lack nothing."""
        if not self.coordinator.leases.gaps.is_new:
            return Proof(held, self.saved_hlc, None)
        plans = self.coordinator.roster.plans
        founded = set_of(plan.partition for plan in plans if plan.since == FIRST_EPOCH)
        return Proof(held & founded, 0, Witnesses({}, {}, frozenset()))

    # -- for scans ----------------------------------------------------------------------------

    def is_evident(self, partitions: int) -> bool:
        """Return whether these are known to be complete without a question: each has no other replica, or
        this node holds its read lease."""
        holdings = self.holdings
        unreadable = self.inquiries.refilling() | self.coordinator.replica.unapplied_partitions
        return not partitions & (unreadable | ~holdings.mine) and bool(
            self.coordinator.leases.holder.covers_partitions(numbers_in(partitions & holdings.shared)))

    def confirm(self, partitions: int, must_serve: bool, then: Callable[[bool], None],
                tries: int = TRIES_MAX, waited_ms: int = 0) -> None:
        """Call `then` with whether these partitions have all writes that were acknowledged by now. Unless
        this node `must_serve`, it says no where another replica is likely to have less to fetch. If it
        must, it waits a while for replicas that are mending damage."""
        damaged_fetches = self.damaged_fetches

        def tell(inquiry: Inquiry, is_complete: bool) -> None:
            self.waited_for = inquiry.latest
            then(is_complete)
            self.waited_for = -1

        def inquired(inquiry: Inquiry) -> None:
            finding = self.conclude(inquiry)
            lacking = partitions & ~finding.complete
            if not lacking:
                tell(inquiry, True)
            elif not must_serve and lacking & (finding.owed | ~inquiry.certain | self.stale_among(lacking)):
                tell(inquiry, False)
            else:
                self.fetch(finding, lacking & inquiry.certain, partial(fetched, inquiry, lacking))

        def fetched(inquiry: Inquiry, lacking: int, complete: int) -> None:
            has_failed = must_serve and lacking & inquiry.certain & ~complete
            if has_failed and self.damaged_fetches > damaged_fetches and (
                    waited_ms < 2 * self.coordinator.defaults.write_timeout_ms):
                self.env.call_later(MENDING_MS, partial(
                    self.confirm, partitions, must_serve, then, tries, waited_ms + MENDING_MS))
            elif has_failed and tries > 1:
                self.confirm(partitions, must_serve, then, tries - 1, waited_ms)
            else:
                tell(inquiry, complete == lacking)

        if self.is_evident(partitions):
            then(True)
        else:
            self.inquiries.ask(partitions, inquired, self.holdings)

    # -- the induction ------------------------------------------------------------------------

    def conclude(self, inquiry: Inquiry) -> Finding:
        answers, owed = inquiry.answers, 0
        for member, answer in answers.items():
            self.processes[member] = answer.process
            owed |= answer.owed
            try:
                self.repairer.meet_sweeps(answer.sweeps)
            except (BadRepair, StoreError):
                inquiry.certain = 0
        witnesses = Witnesses(
            dict(self.processes), {member: answer.counts for member, answer in answers.items()},
            frozenset((member, partition, hlc) for member, answer in answers.items()
                      for partition, hlc in answer.dropped.items()))
        return self.advance(Finding(inquiry, witnesses, owed, 0, 0))

    def advance(self, finding: Finding) -> Finding:
        """Carry the proofs over to an inquiry as far as they hold, and return what is complete then."""
        inquiry, witnesses, parts = finding.inquiry, finding.witnesses, self.repairer.parts
        if refilling := self.inquiries.refilling():
            self.replace(refilling, Proof(refilling, 0, None))
        complete = dropped = 0
        for proof in self.proofs:
            drops = witnesses.dropped - proof.witnesses.dropped if proof.witnesses else witnesses.dropped
            dropped |= proof.partitions & set_of(
                partition for _, partition, hlc in drops
                if partition in parts and hlc >= parts[partition].verified_hlc)
            if proof.witnesses and witnesses.follows(proof.witnesses, inquiry.absent):
                complete |= proof.partitions
        complete |= inquiry.holdings.mine & ~inquiry.holdings.shared & ~refilling
        complete &= inquiry.certain & ~finding.owed & ~dropped
        self.prove(complete, finding)
        self.count_refills(inquiry.certain & ~finding.owed & ~dropped & ~refilling, inquiry)
        return finding._replace(dropped=dropped, complete=complete)

    def count_refills(self, partitions: int, inquiry: Inquiry) -> None:
        """Move the proofs of these up to the beginning of their refills. No hint may be owed for them, or
        have been dropped, since it may hold a write that no replica had then."""
        unproved = sum(proof.partitions for proof in self.proofs if not proof.hlc and not proof.witnesses)
        for partition in numbers_in(partitions & unproved):
            copied_hlc = self.repairer.parts[partition].copied_hlc
            if 0 < copied_hlc <= inquiry.settled_hlc:
                self.replace(1 << partition, Proof(1 << partition, copied_hlc, None))

    def prove(self, partitions: int, finding: Finding) -> None:
        partitions &= sum(proof.partitions for proof in self.proofs)       # some may have left
        self.replace(partitions, Proof(partitions, finding.inquiry.settled_hlc, finding.witnesses))
        self.extend_leases(partitions, finding.inquiry)

    def extend_leases(self, partitions: int, inquiry: Inquiry) -> None:
        """Let the read leases of complete partitions cover all their keys. The other proofs of a lease need
        every replica, so without this one each key would be read from a quorum while a replica is down."""
        if len(inquiry.holdings.members) < len(inquiry.roster.dcs):
            return                         # other data centres were not asked what they have acknowledged
        for partition in numbers_in(partitions & inquiry.holdings.held_by(inquiry.absent)):
            witnesses = [member for member, answer in inquiry.answers.items()
                         if not answer.refilling >> partition & 1]
            self.coordinator.leases.holder.backdate(
                partition, witnesses, inquiry.lease_beat, inquiry.settled_hlc)

    def replace(self, partitions: int, new: Proof) -> None:
        kept = [proof._replace(partitions=proof.partitions & ~partitions) for proof in self.proofs]
        self.proofs = [proof for proof in (*kept, new) if proof.partitions]

    def complete_hlcs(self, partitions: int) -> dict[int, int]:
        """Return up to where each of these is complete. A time in the future was that of a wrong clock."""
        parts, now_hlc = self.repairer.parts, self.env.clock.now_ms << 16
        return {partition: max(proof.hlc if proof.hlc <= now_hlc else 0, parts[partition].verified_hlc)
                for proof in self.proofs for partition in numbers_in(proof.partitions & partitions)}

    def stale_among(self, partitions: int) -> int:
        """Return those that have not been complete lately."""
        recent_hlc = (self.env.clock.now_ms - RECENT_MS) << 16
        return set_of(partition for partition, hlc in self.complete_hlcs(partitions).items()
                      if hlc < recent_hlc)

    def save(self) -> None:
        """The record follows the writes that it speaks of in the store's log, so no crash parts them."""
        hlc = min(self.complete_hlcs(self.holdings.all).values(), default=0)
        if hlc != self.saved_hlc:
            self.stamp = max(self.stamp + 1, self.env.clock.last)
            with suppress(StoreError):
                self.env.store.keep(KEY, self.stamp, hlc.to_bytes(8, "little"))
                self.saved_hlc = hlc

    def fetch(self, finding: Finding, partitions: int, then: Callable[[int], None]) -> None:
        """Make partitions complete as of an inquiry, and call `then` with those that are."""
        self.catch_ups.append(CatchUp(self, finding, partitions, then))
        if len(self.catch_ups) == 1:
            self.catch_ups[0].start()


class CatchUp:
    """Fetches the recent keys of some partitions from the replicas that have answered an inquiry. One runs
    at a time, since it often leaves nothing to do for the next."""

    def __init__(self, completeness: Completeness, finding: Finding, partitions: int,
                 then: Callable[[int], None]) -> None:
        self.completeness, self.finding, self.partitions, self.then = completeness, finding, partitions, then
        self.env, self.coordinator = completeness.env, completeness.coordinator
        self.waiting: dict[int, int] = {}          # partition -> since when
        self.running: dict[Fetch, int] = {}        # -> the positions that it asks
        self.complete, self.has_ended = 0, False
        self.is_checking_sources = False

    def start(self) -> None:
        self.complete = self.completeness.advance(self.finding).complete & self.partitions
        self.waiting = self.completeness.complete_hlcs(self.partitions & ~self.complete)
        self.go_on_soon()

    def go_on_soon(self) -> None:
        self.env.call_later(0, self.go_on)

    def note_silence(self, silent_ms: int) -> None:
        if silent_ms >= self.env.timers.anywhere(timers.FETCH_SILENCE) and not self.is_checking_sources:
            self.is_checking_sources = True
            self.completeness.inquiries.ask(self.partitions, self.check_sources, self.completeness.holdings)

    def check_sources(self, inquiry: Inquiry) -> None:
        """End at once if a source has frozen or lost its disk, and the next try can do without it."""
        self.is_checking_sources = False
        for fetch in self.running:
            if fetch.pending & ~inquiry.sources(fetch.plan) and inquiry.certain >> fetch.plan.partition & 1:
                fetch.cancel()
                self.waiting.clear()
                self.go_on_soon()

    def go_on(self) -> None:
        for fetch in [fetch for fetch in self.running if not fetch.pending]:
            self.completeness.damaged_fetches += fetch.has_met_damage
            if fetch.has_timed_out:
                self.waiting.clear()
            if self.running.pop(fetch) == fetch.answered:
                self.complete |= 1 << fetch.plan.partition
        while self.waiting and len(self.running) < FETCHES_MAX:
            self.begin(*self.waiting.popitem())
        if not all(fetch.pending for fetch in self.running):       # one had nobody to ask
            self.go_on_soon()
        elif not self.running and not self.has_ended:
            self.end()

    def begin(self, partition: int, since_hlc: int) -> None:
        part = self.coordinator.repairer.parts.get(partition)
        if part is None or part.refilling:
            return
        wanted = self.finding.inquiry.sources(part.plan)
        fetch = KeyFetch(self.coordinator.repairer, part, wanted, since_hlc)
        fetch.wake = self.go_on_soon
        fetch.on_silence = self.note_silence
        self.running[fetch] = wanted
        self.completeness.fetches += 1

    def end(self) -> None:
        catch_ups, self.has_ended = self.completeness.catch_ups, True
        self.completeness.prove(self.complete, self.finding)
        catch_ups.popleft()
        if catch_ups:
            catch_ups[0].start()
        self.then(self.complete)
