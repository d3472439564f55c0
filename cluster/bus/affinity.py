"""Leader affinity: the node that gets nearly all commands coordinates every partition that it has a copy of.

Clients that know one address, or ask a Sentinel, all talk to one node. If the replicas took turns as leaders,
that node would forward most commands, and each turn's batch would be cut into one for each leader.

    u   a node's recent commands, and whether it claims to be the favoured node; sent while it has either

Only the favoured node decides, so nobody votes. Nodes that disagree lose time and nothing else: elections and
leases decide who may act, as they do when failure detectors disagree. After a change, commands read from a
quorum until the former coordinators' read leases have ended. So claims are rare, and none is made while a
member does not respond. If the favoured node fails, its claim just ends, and that is an ordinary failover.
"""

from typing import Any, NamedTuple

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
CLAIMS = 1                     # the flag


class Report(NamedTuple):
    commands: int
    heard_ms: int


class Affinity:
    """Sets `roster.favoured`. A node claims that at `rate_min` commands a second that it cannot answer
    alone; 0 is never. Plain ones count only while no member is distant."""

    def __init__(self, env: Any, roster: Any, replica: Any, gaps: Any) -> None:
        self.env, self.roster, self.replica, self.gaps, self.rate_min = env, roster, replica, gaps, 0
        self.others: list[int] = []
        self.is_eligible = False
        self.is_demoted = False                            # this node is behind or slow (cluster/standing)
        self.commands = self.logged = 0.0                  # of this node's clients, fading
        self.reports: dict[int, Report] = {}
        self.counted_ms = self.busy_ms = env.steady_ms()
        self.claim_ms = self.handovers = 0                 # the earliest next claim; changes so far

    def use_members(self, present: list[int]) -> None:
        self.others = [member for member in present if member != self.roster.me]
        self.is_eligible = 1 < len(present) <= MEMBERS_MAX and self.roster.me in present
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
        elif has_claimed or (self.is_eligible and self.commands >= NOISE):
            self.report()

    def has_failed(self, now_ms: int) -> bool:
        """Return whether the favoured node is lost. That node itself judges whether the others think so."""
        roster = self.roster
        if roster.favoured == roster.me:
            return now_ms > self.counted_ms + EXPIRY_MS or not any(map(roster.is_alive, self.others))
        return not roster.is_alive(roster.favoured) or (
            now_ms > self.reports[roster.favoured].heard_ms + EXPIRY_MS)

    def count(self, now_ms: int) -> None:
        fading, self.counted_ms = FADING ** ((now_ms - self.counted_ms) / PERIOD_MS), now_ms
        commands, logged = self.roster.take_counts()
        self.commands, self.logged = self.commands * fading + commands, self.logged * fading + logged
        if logged or commands >= NOISE:
            self.busy_ms = now_ms

    def wants_claim(self, now_ms: int) -> bool:
        """Return whether this node shall be favoured. It must have all its data."""
        if not self.is_eligible or not self.rate_min or self.is_demoted or self.replica.refilling_count:
            return False
        elsewhere = sum(report.commands for report in self.reports.values()
                        if now_ms < report.heard_ms + EXPIRY_MS)
        if self.roster.favoured == self.roster.me:
            return elsewhere < self.commands + NOISE and now_ms < self.busy_ms + IDLE_MS
        return bool(self.roster.favoured < 0 and now_ms >= self.claim_ms
                    and self.logged >= self.rate_min * SECONDS_COUNTED
                    and self.commands >= DOMINANCE * elsewhere
                    and all(map(self.roster.is_responsive, self.others)) and not self.gaps.is_any_open())

    def claim(self, is_favoured: bool) -> None:
        """Make or end this node's claim. The others hear of it before any request that follows from it."""
        self.hand_over(self.roster.me if is_favoured else -1)
        self.report()

    def hand_over(self, member: int) -> None:
        now_ms = self.env.steady_ms()
        self.roster.favoured, self.roster.handover_ms = member, now_ms + self.env.timers.anywhere(HANDOVER)
        self.claim_ms, self.handovers = now_ms + PAUSE_MS, self.handovers + 1

    def report(self) -> None:
        frame = frame_of("u", annotation=int(self.commands), sent_hlc=self.env.clock.last,
                         flags=CLAIMS * (self.roster.favoured == self.roster.me))
        for member in self.others:
            self.env.send_to(member, frame)

    def receive(self, member: int, commands: int, flags: int) -> None:
        """Take a `u` frame. Of two claims, that of the lower member stands."""
        if member not in self.others:
            return
        favoured, self.reports[member] = self.roster.favoured, Report(commands, self.env.steady_ms())
        if not flags & CLAIMS:
            if member == favoured:
                self.hand_over(-1)
        elif (favoured < 0 or member < favoured) and self.roster.is_alive(member):
            self.hand_over(member)

    def stats(self) -> dict[str, int | str]:
        favoured = self.roster.favoured
        return {"favoured_node": self.roster.name_of(favoured) if favoured >= 0 else "none",
                "favoured_node_changes": self.handovers}
