"""Leader affinity: the node that gets nearly all commands coordinates every partition that it has a copy of.

Clients that know one address, or ask a Sentinel, all talk to one node. If the replicas took turns as leaders,
that node would forward most commands, and each turn's batch would be cut into one for each leader. Clients at
several nodes may gain from a favoured node, too (consolidation.py).

    u   a node's recent commands, and whether it claims to be the favoured node; sent while it has either

Only the favoured node decides, so nobody votes. Nodes that disagree lose time and nothing else: elections and
leases decide who may act, as they do when failure detectors disagree. After a change, commands read from a
quorum until the former coordinators' read leases have ended. So claims are rare, and none is made while a
member does not respond. If the favoured node fails, its claim just ends, and that is an ordinary failover.
"""

from typing import Any, NamedTuple

from cluster.bus.consolidation import Consolidation, Counts
from cluster.bus.wire import frame_of
from cluster.timing.timers import HANDOVER

PERIOD_MS = 500
FADING = 0.75                  # of the counts in each period, which thus settle at two seconds' worth
SECONDS_COUNTED = PERIOD_MS / 1000 / (1 - FADING)
DOMINANCE = 9                  # a claim needs so many commands for each one at other nodes
NOISE = 100                    # smaller counts are not reported, and end no claim
PAUSE_MS = 5000                # between a change and the next claim
EXPIRY_MS = 3000               # of a report, and of the claim in it
IDLE_MS = 60_000               # with no writes and few reads; the claim ends then, when few notice it
MEMBERS_MAX = 8                # beyond that, a node has copies of too few partitions to gain much
BUSIEST_SHARE = 0.8            # of the commands of any other node, for one that consolidates
BUSY_RATE_SHARE = 0.1          # a slow machine may reach the full rate only with one leader
CLAIMS = 1                     # the flags
IGNORES_SLOTS = 2              # its clients do not follow the slot map
WAS_SATURATED = 4              # so it has just ended its claim


class Report(NamedTuple):
    commands: int
    heard_ms: int
    ignores_slots: bool


class Affinity:
    """Sets `roster.favoured`. A node claims that at `rate_min` commands a second that it cannot answer
    alone; 0 is never. Plain ones count only while no member is distant."""

    def __init__(self, env: Any, roster: Any, replica: Any, gaps: Any) -> None:
        self.env, self.roster, self.replica, self.gaps, self.rate_min = env, roster, replica, gaps, 0
        self.others: list[int] = []
        self.is_eligible = False
        self.is_demoted = False                            # this node is behind or slow (cluster/standing)
        self.counts = Counts()                             # fading
        self.consolidation = Consolidation(env, roster)
        self.reports: dict[int, Report] = {}
        self.counted_ms = self.busy_ms = env.steady_ms()
        self.ordered_until_ms = 0                          # until then its logged commands keep a claim
        self.claim_ms = self.handovers = 0                 # the earliest next claim; changes so far

    def use_members(self, present: list[int]) -> None:
        self.others = [member for member in present if member != self.roster.me]
        self.is_eligible = 1 < len(present) <= MEMBERS_MAX and self.roster.me in present
        self.consolidation.use_members(present)
        if self.roster.favoured not in (self.roster.me, *self.reports):
            self.roster.favoured = -1      # this node had that number

    def tick(self) -> None:
        roster, now_ms = self.roster, self.env.steady_ms()
        if roster.favoured >= 0 and self.has_failed(now_ms):
            roster.favoured, self.claim_ms = -1, now_ms + PAUSE_MS
        if roster.me < 0 or now_ms < self.counted_ms + PERIOD_MS:      # it may be no member yet
            return
        self.count(now_ms)
        has_claimed = roster.favoured == roster.me
        if self.wants_claim(now_ms) != has_claimed:
            self.claim(not has_claimed)
        elif has_claimed or (self.is_eligible and self.counts.commands >= NOISE):
            self.report()

    def has_failed(self, now_ms: int) -> bool:
        """Return whether the favoured node is lost. That node itself judges whether the others think so."""
        roster = self.roster
        if roster.favoured == roster.me:
            return now_ms > self.counted_ms + EXPIRY_MS or not any(map(roster.is_alive, self.others))
        return not roster.is_alive(roster.favoured) or (
            now_ms > self.reports[roster.favoured].heard_ms + EXPIRY_MS)

    def count(self, now_ms: int) -> None:
        elapsed_ms, self.counted_ms = now_ms - self.counted_ms, now_ms
        fading = FADING ** (elapsed_ms / PERIOD_MS)
        latest = Counts(*self.roster.take_counts())
        self.counts = Counts(*(old * fading + new for old, new in zip(self.counts, latest, strict=True)))
        self.consolidation.measure(elapsed_ms, fading)
        if latest.logged or latest.commands >= NOISE:
            self.busy_ms = now_ms
        if self.counts.ordered >= NOISE:
            self.ordered_until_ms = now_ms + IDLE_MS

    def wants_claim(self, now_ms: int) -> bool:
        """Return whether this node shall be favoured. It must have all its data."""
        if not self.is_eligible or not self.rate_min or self.is_demoted or self.replica.refilling_count:
            return False
        if self.roster.favoured == self.roster.me:
            return self.keeps_claim(now_ms)
        return bool(self.roster.favoured < 0 and now_ms >= self.claim_ms
                    and (self.attracts_leaders() or self.wants_to_consolidate())
                    and all(map(self.roster.is_responsive, self.others)) and not self.gaps.is_any_open())

    def keeps_claim(self, now_ms: int) -> bool:
        if now_ms >= self.busy_ms + IDLE_MS or self.is_bottleneck():
            return False
        return self.elsewhere() < self.counts.commands + NOISE or (
            now_ms < self.ordered_until_ms and self.may_consolidate())

    def attracts_leaders(self) -> bool:
        return self.counts.logged >= self.rate_min * SECONDS_COUNTED and self.is_dominant()

    def wants_to_consolidate(self) -> bool:
        busiest = max((report.commands for report in self.recent_reports()), default=0)
        is_bound_by_cpu = self.consolidation.is_busy() and self.elsewhere() >= self.counts.commands
        rate_min = self.rate_min * (BUSY_RATE_SHARE if is_bound_by_cpu else 1)
        return (self.counts.ordered >= rate_min * SECONDS_COUNTED and self.may_consolidate()
                and self.counts.commands >= BUSIEST_SHARE * busiest
                and self.consolidation.may_carry(self.everywhere()))

    def may_consolidate(self) -> bool:
        """Clients that follow the slot map would all be forwarded, so they have to be few."""
        following = sum(report.commands for report in self.recent_reports() if not report.ignores_slots)
        return (self.consolidation.is_possible() and self.ignores_slots()
                and self.counts.commands >= DOMINANCE * following)

    def ignores_slots(self) -> bool:
        return self.counts.logged < NOISE or not self.counts.follow_slot_map()

    def is_dominant(self) -> bool:
        return self.counts.commands >= DOMINANCE * self.elsewhere()

    def is_bottleneck(self) -> bool:
        """Return whether this node has no time left, and runs commands for the clients of others that could
        be spread. A whole database has one leader in any case."""
        return (self.consolidation.is_saturated() and self.consolidation.is_possible()
                and self.counts.ordered >= NOISE and not self.is_dominant())

    def everywhere(self) -> float:
        return self.counts.commands + self.elsewhere()

    def elsewhere(self) -> int:
        return sum(report.commands for report in self.recent_reports())

    def recent_reports(self) -> list[Report]:
        return [report for report in self.reports.values() if self.counted_ms < report.heard_ms + EXPIRY_MS]

    def claim(self, is_favoured: bool) -> None:
        """Make or end this node's claim. The others hear of it before any request that follows from it."""
        was_saturated = not is_favoured and self.is_bottleneck()
        if was_saturated:
            self.consolidation.note_saturation(self.everywhere())
        self.hand_over(self.roster.me if is_favoured else -1)
        self.report(WAS_SATURATED * was_saturated)

    def give_way(self) -> None:
        """End this node's claim, and make none for a while: its clients are being sent to another node."""
        if self.roster.favoured == self.roster.me:
            self.claim(False)
        self.counts = Counts()
        self.claim_ms = self.env.steady_ms() + IDLE_MS

    def hand_over(self, member: int) -> None:
        now_ms = self.env.steady_ms()
        self.roster.favoured, self.roster.handover_ms = member, now_ms + self.env.timers.anywhere(HANDOVER)
        self.claim_ms, self.handovers = max(self.claim_ms, now_ms + PAUSE_MS), self.handovers + 1

    def report(self, flags: int = 0) -> None:
        flags |= CLAIMS * (self.roster.favoured == self.roster.me) | IGNORES_SLOTS * self.ignores_slots()
        frame = frame_of("u", annotation=int(self.counts.commands), sent_hlc=self.env.clock.last, flags=flags)
        for member in self.others:
            self.env.send_to(member, frame)

    def receive(self, member: int, commands: int, flags: int) -> None:
        """Take a `u` frame. Of two claims, that of the lower member stands."""
        if member not in self.others:
            return
        favoured = self.roster.favoured
        self.reports[member] = Report(commands, self.env.steady_ms(), bool(flags & IGNORES_SLOTS))
        if flags & WAS_SATURATED:
            self.consolidation.note_saturation(self.everywhere())
        if not flags & CLAIMS:
            if member == favoured:
                self.hand_over(-1)
        elif (favoured < 0 or member < favoured) and self.roster.is_alive(member):
            self.hand_over(member)

    def stats(self) -> dict[str, int | str]:
        favoured = self.roster.favoured
        return {"favoured_node": self.roster.name_of(favoured) if favoured >= 0 else "none",
                "favoured_node_changes": self.handovers}
