"""Which replicas rank last as leaders, because they are behind or slow.

Each node judges for itself where it is behind, and reports that to all others, so they agree on the rank.
A replica is behind while it is refilled, and after an absence until an inquiry (completeness.py) shows that

    nobody holds hints for it, and none were dropped that it has not made up for, and
    all other replicas have answered, or it has fetched what an absent one may have written

A node knows of an absence when it starts, and when it loses its majority. One that was frozen does not. So
whoever has lost a member *welcomes* it when it is back, and takes it for behind until it has made an inquiry
and reported. Hints alone demote nobody, or each late write of an overloaded cluster would move a leader.

A node whose disk has failed (disk.py) is behind everywhere, and afterwards as after an absence.

Nothing here is needed for safety: elections decide who leads, and a scan makes its own inquiry. But a leader
that lacks data must fetch it while its commands wait.
"""

from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any

from cluster.bus.wire import BadFrame
from cluster.requests.coordinator import WriteCounter
from cluster.standing.completeness import Completeness
from cluster.standing.disk import DISK_PING, DiskJudge
from cluster.standing.format import (
    SYNC_TIME,
    Kind,
    Report,
    decoded_report,
    numbers_in,
    send,
    set_of,
)
from cluster.standing.handover import Handover
from cluster.standing.inquiry import Inquiries
from cluster.standing.review import Reviews
from cluster.standing.slowness import Slowness
from cluster.standing.sync_reports import SyncReports
from cluster.standing.terms import CompleteTerms

LOOK_MS = 100
ASK_AGAIN_MS = 1000            # for a report that is awaited, or that demotes somebody
ACCUSERS_MIN = 2


class Standings(WriteCounter):  # type: ignore[misc]
    """It demotes nobody before the first `tick`."""

    # Attributes in a dict are slow to reach in a subclass of a compiled class.
    __slots__ = ("coordinator", "env", "roster", "inquiries", "completeness", "reviews", "terms", "slowness",
                 "disk_judge", "handover", "others", "living", "own", "sequence", "reports", "versions",
                 "awaited", "welcomes", "slow", "demoted", "is_running", "look_ms", "ask_ms",
                 "sync_reports")

    def __init__(self, coordinator: Any, locks: Any) -> None:
        self.coordinator, self.env, self.roster = coordinator, coordinator.env, coordinator.roster
        self.inquiries = Inquiries(coordinator, self)
        self.completeness = Completeness(coordinator, self.inquiries)
        self.reviews = Reviews(self.completeness, self.publish)
        self.terms = CompleteTerms(self.completeness)
        self.slowness = Slowness(coordinator)
        self.disk_judge = DiskJudge(coordinator, self.inquiries)
        self.disk_judge.observers.append(self.follow_disk)
        self.handover = Handover(coordinator, self.disk_judge, locks)
        self.sync_reports = SyncReports(coordinator, self.disk_judge)
        self.others: list[int] = []
        self.living: set[int] = set()
        self.own, self.sequence = Report(), 0
        self.reports: dict[int, Report] = {}
        self.versions: dict[int, tuple[int, int]] = {}     # (process, sequence) of each report
        self.awaited: dict[int, int] = {}                  # lost members -> the number of their welcome
        self.welcomes: dict[int, int] = {}                 # of other members, the last that is met here
        self.slow = 0                                      # the members that are demoted as such
        self.demoted: dict[int, int] = {}                  # member -> partitions
        self.is_running = False
        self.look_ms = self.ask_ms = 0

    def use_members(self, present: list[int]) -> None:
        """Follow a document that the roster and the repairer have already."""
        self.others = [member for member in present if member != self.roster.me]
        self.sync_reports.others = self.others
        self.inquiries.use_plans()
        self.completeness.use_plans()
        self.slowness.use_members(self.others)
        if self.is_running:
            self.apply(self.inquiries.holdings.all)
            self.publish()

    def tick(self) -> None:
        now_ms = self.env.monotonic_ms
        if not self.is_running:
            self.is_running = True
            self.reviews.start()
        self.look_at_members()
        self.disk_judge.look()
        self.sync_reports.tick()
        self.handover.tick()
        self.slowness.tick(now_ms)
        self.reviews.tick(now_ms)
        if now_ms >= self.look_ms:
            self.look_ms = now_ms + LOOK_MS
            self.publish()
        if now_ms >= self.ask_ms:
            self.ask_ms = now_ms + ASK_AGAIN_MS
            for member in sorted(self.living):
                self.ask_for_report(member)

    def confirm(self, partitions: list[int], must_serve: bool, then: Callable[[bool], None]) -> None:
        """See Completeness.confirm. What it cannot prove is caught up in the background."""
        def confirmed(is_complete: bool) -> None:
            if not is_complete:
                self.reviews.request()
            then(is_complete)

        self.completeness.confirm(set_of(partitions), must_serve, confirmed)

    def state_of(self, member: int, partition: int) -> str:
        """Return why a replica is demoted, or "current"."""
        if self.slow >> member & 1:
            return "slow"
        return "behind" if self.demoted.get(member, 0) >> partition & 1 else "current"

    def stats(self) -> dict[str, int]:
        return {"partitions_behind": self.own.behind.bit_count(), "slow_members": self.slow.bit_count(),
                "catch_up_fetches": self.completeness.fetches}

    def follow_disk(self) -> None:
        self.inquiries.is_unreadable = self.disk_judge.is_useless
        if not self.disk_judge.cause:
            self.reviews.catch_up()
        self.publish()

    # -- members come and go ------------------------------------------------------------------

    def look_at_members(self) -> None:
        living = set(filter(self.roster.is_alive, self.others))
        if living == self.living or not self.is_running:
            return
        lost, back, self.living = self.living - living, living - self.living, living
        for member in sorted(lost):
            self.awaited[member] = self.inquiries.next_number()
            self.slowness.forget(member)
        self.reviews.meet([self.roster.me, *living], bool(lost))
        if self.reviews.is_away:
            self.awaited.clear()
        self.publish()
        for member in sorted(back):
            self.inquiries.returned_ms[member] = self.env.monotonic_ms
            self.report_to(member)
            if not self.reviews.is_away:
                send(self.env, member, Kind.WELCOME, request=self.awaited.get(member, 0))

    def ask_for_report(self, member: int) -> None:
        """Frames are lost with a connection, and that must not leave a member demoted."""
        if member in self.awaited:
            send(self.env, member, Kind.WELCOME, request=self.awaited[member])
        elif any(self.reports.get(member, ())):
            send(self.env, member, Kind.ASK)

    # -- reports ------------------------------------------------------------------------------

    def unusable(self) -> int:
        """Return the partitions that this node is refilling, or all of them on a failed disk."""
        failed = self.inquiries.holdings.all if self.disk_judge.cause else 0
        return self.inquiries.refilling() | failed

    def publish(self) -> None:
        own = Report(self.reviews.missed | self.unusable(), self.slowness.slow)
        if own != self.own:
            self.own = own
            for member in sorted(self.living):
                self.report_to(member)
        self.apply()

    def report_to(self, member: int) -> None:
        self.sequence += 1
        send(self.env, member, Kind.REPORT, self.own.encoded(), actor=self.roster.actor,
             request=self.sequence, annotation=self.welcomes.get(member, 0))

    def take_report(self, member: int, header: dict[str, int], body: bytes) -> None:
        report, (process, sequence) = decoded_report(body), self.versions.get(member, (0, 0))
        if header["actor"] != process or header["request"] > sequence:
            self.reports[member], self.versions[member] = report, (header["actor"], header["request"])
            if self.awaited.get(member) == header["annotation"]:
                del self.awaited[member]
            self.apply()

    def was_welcomed(self, member: int, number: int) -> None:
        self.welcomes[member] = number
        self.report_to(member)

    def apply(self, changed: int = 0) -> None:
        """Tell the roster of the partitions whose ranks have changed, and of the `changed` ones."""
        if not self.is_running:
            return
        me, everything = self.roster.me, self.inquiries.holdings.all
        if not changed and self.are_all_current():
            return
        reports = {member: self.reports.get(member, Report()) for member in self.others} | {me: self.own}
        accusers = Counter(accused for member in (me, *self.living)
                           for accused in numbers_in(reports.get(member, Report()).slow))
        self.slow = set_of(member for member, count in accusers.items() if count >= ACCUSERS_MIN)
        demoted = {member: partitions for member, report in reports.items() if (partitions := (
            everything if member in self.awaited or self.slow >> member & 1 else report.behind & everything))}
        for member in demoted.keys() | self.demoted.keys():
            changed |= demoted.get(member, 0) ^ self.demoted.get(member, 0)
        self.demoted = demoted
        for partition in numbers_in(changed):
            self.roster.demote(partition, [member for member, partitions in demoted.items()
                                           if partitions >> partition & 1])
        self.coordinator.affinity.is_demoted = bool(demoted.get(me, 0) & self.inquiries.holdings.mine)

    def are_all_current(self) -> bool:
        """Return whether no member is demoted, and nothing is known that could demote one."""
        return not (self.demoted or self.slow or self.awaited or any(self.own)
                    or any(map(any, self.reports.values())))

    # -- frames -------------------------------------------------------------------------------

    def receive(self, member: int, link: object, header: dict[str, int], body: bytes) -> None:
        """Take an `r` frame. Raises BadFrame."""
        if member not in self.others:
            return
        match header["status"]:
            case Kind.REPORT:
                self.take_report(member, header, body)
            case Kind.ASK:
                self.report_to(member)
            case Kind.WELCOME:
                self.reviews.after_absence(member, partial(self.was_welcomed, member, header["request"]))
            case Kind.QUESTION:
                self.inquiries.answer(member, header["request"])
            case Kind.ANSWER:
                self.inquiries.hear(member, header, body)
            case Kind.PING if header["request"] & DISK_PING:
                self.disk_judge.answer(member, header)
            case Kind.PONG if header["request"] & DISK_PING:
                self.disk_judge.hear(member, header)
            case Kind.PING:
                self.slowness.answer(member, header)
            case Kind.PONG:
                self.slowness.hear(member, header)
            case Kind.FLUSH if header["flags"] & SYNC_TIME:
                self.sync_reports.hear(member, header["annotation"])
            case Kind.FLUSH:
                pass
            case _:
                raise BadFrame("a standing of an unknown kind")
