"""Asking all other nodes whether they have acknowledged a write that this node lacks.

Every write has a coordinator, which sees who has stored it. So a node answers once the asker has confirmed
each write that had been acknowledged when the question came, or has got a hint in its place, and it names the
partitions with hints. completeness.py draws the conclusions.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from cluster.quorum.levels import LOCAL
from cluster.standing.format import Answer, Kind, decoded_answer, send, set_of
from cluster.standing.holdings import Holdings
from cluster.timing import timers

LOOK_MS = 50
HOLD_MS_MAX = 1000                             # of one pause while an answer waits for writes to end
GENERATIONS, COUNT_BITS = 0xFFFFFF, 40


class Inquiries:
    """The asking and the answering side of one node."""

    def __init__(self, coordinator: Any, counter: Any) -> None:
        self.coordinator, self.counter = coordinator, counter
        self.env, self.roster = coordinator.env, coordinator.roster
        self.open: dict[int, Inquiry] = {}
        self.count = 0
        self.late: set[int] = set()            # members that have let an inquiry end, and not answered since
        self.returned_ms: dict[int, int] = {}  # member -> when it last came back
        self.meet_until_ms = 0
        self.is_unreadable = False             # this node's disk has failed altogether
        self.known_holdings: Holdings | None = None

    def use_plans(self) -> None:
        self.known_holdings = None

    @property
    def holdings(self) -> Holdings:
        is_local = self.coordinator.defaults.read_level in LOCAL
        if self.known_holdings is None or self.known_holdings.is_local != is_local:
            self.known_holdings = Holdings(self.roster, is_local)
        return self.known_holdings

    def refilling(self) -> int:
        if not self.coordinator.replica.refilling_count:
            return 0
        return set_of(number for number, part in self.coordinator.repairer.parts.items() if part.refilling)

    def expect_members(self) -> None:
        """This node has just started, or lost a connection."""
        self.meet_until_ms = self.env.monotonic_ms + self.env.timers.anywhere(timers.INQUIRY_MEET)

    # -- asking -------------------------------------------------------------------------------

    def ask(self, partitions: int, then: Callable[["Inquiry"], None],
            holdings: Holdings | None = None) -> None:
        """Begin an Inquiry, which waits longer if it has no majority of one of these partitions."""
        if not (self.meet_until_ms or self.env.clock.agreed):  # a client has come before the first tick
            self.expect_members()
        inquiry = Inquiry(self, self.next_number(), partitions, then, holdings or self.holdings)
        self.open[inquiry.number] = inquiry
        inquiry.look()

    def next_number(self) -> int:
        """Return a number that no earlier process of this node has used."""
        self.count += 1
        return int((self.roster.actor >> 1 & GENERATIONS) << COUNT_BITS) + self.count

    def hear(self, member: int, header: dict[str, int], body: bytes) -> None:
        answer = decoded_answer(header["actor"], body)
        self.late.discard(member)
        if header["request"] in self.open:
            self.open[header["request"]].take(member, answer)

    # -- answering ----------------------------------------------------------------------------

    def answer(self, member: int, number: int, last_request: int | None = None, wait_ms: int = 1) -> None:
        requests = self.coordinator.requests
        is_first_try = last_request is None
        last_request = requests.next_id if last_request is None else last_request
        if not self.is_unconfirmed(member, last_request):
            answer = self.answer_for(member)
            send(self.env, member, Kind.ANSWER, answer.encoded(), request=number, actor=answer.process)
        elif wait_ms <= HOLD_MS_MAX:
            if is_first_try:
                send(self.env, member, Kind.FLUSH)
            self.env.call_later(wait_ms, partial(self.answer, member, number, last_request, 2 * wait_ms))

    def is_unconfirmed(self, member: int, last_request: int) -> bool:
        """Return whether a member may lack an acknowledged write for which there is no hint yet."""
        return bool(self.coordinator.requests.is_unconfirmed(member, last_request)
                    or self.coordinator.hints.tallies[member].loading)

    def answer_for(self, member: int) -> Answer:
        coordinator, holdings, hints = self.coordinator, self.holdings, self.coordinator.hints
        tally, parts = hints.tallies[member], coordinator.repairer.parts
        for partition, hlc in list(tally.dropped_hlcs.items()):
            if partition in parts and parts[partition].verified_hlc > hlc:
                del tally.dropped_hlcs[partition]
        owed = set_of(tally.partitions) if hints.counting is None else holdings.all
        timeout_ms = coordinator.defaults.write_timeout_ms
        if member in self.returned_ms and self.env.monotonic_ms < self.returned_ms[member] + timeout_ms:
            owed |= set_of(coordinator.requests.partitions_unsent(member))
        unreadable = holdings.all if self.is_unreadable else (
            self.refilling() | coordinator.replica.unapplied_partitions)
        return Answer(0 if coordinator.leases.gaps.is_new else self.roster.actor,
                      owed | holdings.all & ~holdings.written[member], unreadable,
                      dict(tally.dropped_hlcs), self.counter.counts(len(self.roster.members)),
                      coordinator.replica.sweeps())


class Inquiry:
    """One question to each member that lives. At its end, `answers` also has this node's own, and `certain`
    holds the partitions of which a majority has answered."""

    def __init__(self, inquiries: Inquiries, number: int, wanted: int,
                 then: Callable[["Inquiry"], None], holdings: Holdings) -> None:
        self.inquiries, self.number, self.wanted, self.then = inquiries, number, wanted, then
        self.env, self.roster, self.holdings = inquiries.env, inquiries.roster, holdings
        repairer = inquiries.coordinator.repairer
        self.began_ms = self.roster.running_ms()
        self.lease_beat: int = inquiries.coordinator.leases.holder.beat
        self.settled_hlc: int = repairer.settled_hlc(self.env.clock.drift_ms_max)
        self.answers = {self.roster.me: inquiries.answer_for(self.roster.me)}
        self.asked_ms: dict[int, int] = {}
        self.certain = 0

    @property
    def absent(self) -> list[int]:
        return [member for member in self.holdings.members if member not in self.answers]

    @property
    def latest(self) -> int:
        """The other member for which it has waited to its end, or -1 if that is not a single one."""
        late = [member for member in self.absent if member in self.asked_ms] or list(self.answers)[1:][-1:]
        return late[0] if len(late) == 1 else -1

    def sources(self, plan: Any) -> int:
        """Return the positions of a partition's other replicas that have answered, and can be read."""
        return set_of(position for position, member in enumerate(plan.replicas[:plan.readable])
                      if position != plan.mine and member in self.answers
                      and not self.answers[member].refilling >> plan.partition & 1)

    def look(self) -> None:
        """Ask whoever has not been asked for a while, since a broken connection loses frames."""
        now_ms = self.env.monotonic_ms
        if self.number not in self.inquiries.open:
            return
        for member in self.absent:
            is_due = member not in self.asked_ms or now_ms >= self.asked_ms[member] + self.patience_ms(member)
            if is_due and self.roster.is_alive(member) and send(
                    self.env, member, Kind.QUESTION, request=self.number):
                self.asked_ms[member] = now_ms
        if not self.end_if_due():
            self.env.call_later(LOOK_MS, self.look)

    def take(self, member: int, answer: Answer) -> None:
        if member in self.asked_ms:
            self.answers[member] = answer
            self.end_if_due()

    def end_if_due(self) -> bool:
        inquiries, waited_ms = self.inquiries, self.roster.running_ms() - self.began_ms
        owing = [member for member in self.absent if member in self.asked_ms and self.roster.is_alive(member)]
        refilling = {member: answer.refilling for member, answer in self.answers.items()}
        self.certain = self.holdings.with_majority(refilling) if self.env.clock.agreed else 0
        if not self.wanted & ~self.certain:
            must_wait = any(waited_ms < self.patience_ms(member) and member not in inquiries.late
                            for member in owing)
        elif self.wanted & ~self.holdings.with_majority(refilling | dict.fromkeys(owing, 0)):
            must_wait = bool(self.absent) and self.env.monotonic_ms < inquiries.meet_until_ms
        else:
            must_wait = bool(owing)
        if must_wait and waited_ms < inquiries.coordinator.defaults.read_timeout_ms:
            return False
        inquiries.late.update(owing)
        del inquiries.open[self.number]
        self.then(self)
        return True

    def patience_ms(self, member: int) -> int:
        return int(self.env.timers.of(timers.INQUIRY, member))
