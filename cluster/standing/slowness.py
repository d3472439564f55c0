"""Which members answer far more slowly than the others, although they have little to do.

While the cluster has clients, each node pings its neighbours on a ring: of its data centre, or of the whole
cluster if some centre is too small to judge its own members. A member is slow when its answers of the last
seconds are late for its distance, and many times later than those of the others. Three things keep an
overloaded cluster from rotating its leaders:

    work       a wait does not count against a member that has used its processor meanwhile, or signals that
               it is busy: the next leader would have the same work. It still counts as what is usual, since
               part of it may be this node's own delay
    one stall  the longest round trip is left out
    a hold     the verdict stands for a while, twice as long each time that it comes back, and a node holds it
               against one member at a time. Only a member that is very slow takes the place of one that is
               quick again

The same pings tell whether a member works hard. Commands then wait for longer (bus/deadline.pyx). Late
answers alone are no such reason, since a network that loses frames causes them, too. For this one
more member is pinged in each round: the one that has owed an answer for longest, or else the next in turn.

This is one node's opinion. It takes two to demote a member (standings.py), so one bad link changes nothing.
"""

from collections import Counter, deque
from itertools import chain
from operator import attrgetter
from statistics import median_low
from typing import Any, NamedTuple

from cluster.standing.format import Kind, send, set_of
from cluster.timing import timers

PING_MS, PING_MS_PER_MEMBER, PING_MS_MAX = 150, 50, 500
NEIGHBOURS = 2                 # on each side
RING_MIN = 3                   # a slow member, and two that say so
ACTIVE_MS = 1000               # pings go on for so long after the last request
WINDOW_MS, SPAN_MS_MIN, SAMPLES_MIN = 4000, 1500, 3
VERY_SLOW_MS, SLOW_FACTOR = 200, 10
SAMPLES_MAX = 64
WORKING_SHARE = 0.25           # of a processor
HOLD_MS_MIN, HOLD_MS_MAX = 10_000, 600_000
HAS_CLIENTS = 1                # the flag of a ping


class Sample(NamedTuple):
    sent_ms: int
    waited_ms: int
    has_worked: bool


class Delay(NamedTuple):
    """By how much the recent answers of a member were late on average, for its distance."""

    idle_ms: float                         # without the longest, and without those for which it has worked
    usual_ms: float                        # of all of them, beyond what jitter explains
    is_late: bool


class Peer:
    """The pings of one member, and the verdict on it."""

    def __init__(self) -> None:
        self.samples: deque[Sample] = deque(maxlen=SAMPLES_MAX)
        self.sent_ms: int | None = None        # of the first ping that is not answered yet
        self.repeated_ms = 0                   # of the last one
        self.was_busy = False                  # since then
        self.spared_until_ms = 0               # its samples grow old while it is busy, unlike the others'
        self.heard_ms = self.cpu_ms = 0        # of the last answer
        self.slow_until_ms = self.hold_ms = 0
        self.was_near = False                  # at any time since its connection was opened

    def take(self, now_ms: int, sent_ms: int, cpu_ms: int) -> None:
        has_worked = self.was_busy or cpu_ms - self.cpu_ms >= WORKING_SHARE * (now_ms - self.heard_ms) > 0
        self.samples.append(Sample(sent_ms, now_ms - sent_ms, has_worked))
        self.sent_ms, self.heard_ms, self.cpu_ms = None, now_ms, cpu_ms

    def recent(self, now_ms: int, overdue_ms: int) -> list[Sample]:
        """Return the samples of the last seconds, or none if they are too few to judge by.

        The pings of a member that falls ever further behind take longer than that. So the time counts back
        from the last one that was answered, and one that is overdue counts with its wait so far."""
        samples = self.samples
        if samples and self.heard_ms < (self.sent_ms or now_ms) - WINDOW_MS:
            samples.clear()
        while samples and samples[0].sent_ms + samples[0].waited_ms < samples[-1].sent_ms - WINDOW_MS:
            samples.popleft()
        found = list(samples)
        if found and self.sent_ms is not None and now_ms >= self.sent_ms + overdue_ms:
            found.append(Sample(self.sent_ms, now_ms - self.sent_ms, self.was_busy or found[-1].has_worked))
        if len(found) < SAMPLES_MIN or self.heard_ms - found[0].sent_ms < SPAN_MS_MIN:
            return []
        return found

    def hold(self, now_ms: int) -> None:
        if now_ms >= self.slow_until_ms:
            is_relapse = self.hold_ms and now_ms < self.slow_until_ms + HOLD_MS_MAX
            self.hold_ms = min(2 * self.hold_ms, HOLD_MS_MAX) if is_relapse else HOLD_MS_MIN
        self.slow_until_ms = now_ms + self.hold_ms


class Slowness:
    """`slow` is the set of members that this node finds slow."""

    def __init__(self, coordinator: Any) -> None:
        self.coordinator, self.env, self.roster = coordinator, coordinator.env, coordinator.roster
        self.peers: dict[int, Peer] = {}                   # in the order of the ring, from this node on
        self.neighbours: list[int] = []                    # the living ones that this node judges
        self.sizes: Counter[str] = Counter()               # of the data centres
        self.slow = self.ping_ms = self.work = 0
        self.own_until_ms = self.others_until_ms = 0       # this node, or another one, has clients

    def use_members(self, others: list[int]) -> None:
        dcs, me = self.roster.dcs, self.roster.me
        self.sizes = Counter(dcs[member] for member in (me, *others))
        if min(self.sizes.values()) >= RING_MIN:
            others = [member for member in others if dcs[member] == dcs[me]]
        ring = sorted([me, *others], key=lambda member: (dcs[member], member))
        at = ring.index(me)
        self.peers = {member: self.peers.get(member) or Peer() for member in ring[at + 1:] + ring[:at]}

    def forget(self, member: int) -> None:
        """Its connection is lost, and the next one may lead to another process."""
        if member in self.peers:
            self.peers[member].samples.clear()
            self.peers[member].sent_ms = None
            self.peers[member].was_near = False

    def tick(self, now_ms: int) -> None:
        if now_ms < self.ping_ms or len(self.peers) < 2:
            return
        self.ping_ms = now_ms + min(max(PING_MS, PING_MS_PER_MEMBER * len(self.peers)), PING_MS_MAX)
        work = self.coordinator.requests.next_id + self.coordinator.replica.writes
        if self.work not in (0, work):
            self.own_until_ms = now_ms + ACTIVE_MS
        self.work = work
        living = list(filter(self.roster.is_alive, self.peers))
        rest = living[NEIGHBOURS:-NEIGHBOURS]
        self.neighbours = living[:NEIGHBOURS] + living[-NEIGHBOURS:] if rest else living
        for member in filter(self.roster.is_busy, living):
            self.peers[member].was_busy = True
            self.peers[member].spared_until_ms = now_ms + SPAN_MS_MIN
        if now_ms < max(self.own_until_ms, self.others_until_ms):
            for member in self.neighbours + self.one_more(rest):
                self.ping(member, self.peers[member], now_ms)
        for member in self.neighbours:
            measured_ms = self.env.round_trips.measured_ms(member)
            self.peers[member].was_near |= measured_ms is not None and measured_ms <= timers.NEAR_MS
        self.judge(now_ms)

    def one_more(self, members: list[int]) -> list[int]:
        def urgency(member: int) -> tuple[bool, int, int]:
            peer = self.peers[member]
            late_ms = self.roster.silent_for(member) - self.env.timers.of(timers.HEDGE, member)
            is_open = peer.sent_ms is not None and self.env.monotonic_ms < peer.repeated_ms + WINDOW_MS
            return not is_open, max(0, late_ms), -peer.repeated_ms

        return [max(members, key=urgency)] if members else []

    def ping(self, member: int, peer: Peer, now_ms: int) -> None:
        lost_ms = peer.repeated_ms + self.env.timers.of(timers.PING_LOST, member)
        is_due = peer.sent_ms is None or now_ms >= lost_ms
        flags = HAS_CLIENTS * (now_ms < self.own_until_ms)
        if is_due and send(self.env, member, Kind.PING, request=now_ms, flags=flags):
            peer.repeated_ms = now_ms
            if peer.sent_ms is None:
                peer.sent_ms, peer.was_busy = now_ms, False

    def answer(self, member: int, header: dict[str, int]) -> None:
        if header["flags"] & HAS_CLIENTS:
            self.others_until_ms = self.env.monotonic_ms + ACTIVE_MS
        send(self.env, member, Kind.PONG, request=header["request"], annotation=self.env.cpu_ms())

    def hear(self, member: int, header: dict[str, int]) -> None:
        peer = self.peers.get(member)
        if peer is not None and peer.sent_ms is not None and header["request"] >= peer.sent_ms:
            now_ms = self.env.monotonic_ms
            peer.take(now_ms, header["request"], header["annotation"])
            sample = peer.samples[-1]
            self.env.round_trips.note(member, sample.waited_ms, sample.has_worked)
            if sample.has_worked and member not in self.neighbours:
                self.roster.overload_ms = now_ms + 2 * WINDOW_MS       # as long as a neighbour's sample does

    def judge(self, now_ms: int) -> None:
        peers = self.peers
        recent = {member: found for member in self.neighbours
                  if (found := peers[member].recent(now_ms, self.env.timers.of(timers.PING_OVERDUE, member)))}
        if any(map(attrgetter("has_worked"), chain(*recent.values()))):
            self.roster.overload_ms = max(self.roster.overload_ms, now_ms + WINDOW_MS)
        delays = {member: delay_of(found, self.distance_ms(member, recent))
                  for member, found in recent.items()}
        held = {member for member in self.neighbours if now_ms < peers[member].slow_until_ms}
        for member, own in delays.items():
            if now_ms < peers[member].spared_until_ms:
                continue
            others = [delay.usual_ms for other, delay in delays.items() if other != member]
            if not own.is_late or not others or own.idle_ms < SLOW_FACTOR * median_low(others):
                continue
            if held and member not in held:
                quick = [other for other in held & delays.keys() if not delays[other].is_late]
                if own.idle_ms < VERY_SLOW_MS or not quick:
                    continue
                peers[min(quick)].slow_until_ms = now_ms
                held.remove(min(quick))
            peers[member].hold(now_ms)
            held.add(member)
        self.slow = set_of(held)

    def distance_ms(self, member: int, recent: dict[int, list[Sample]]) -> int:
        """Return the round trip that a member elsewhere may take: that of its centre, or what others there
        take now, since the route may just have changed. One that is alone in a near zone has nobody to show
        that, so it is judged as if it were in this node's centre."""
        dcs, dc = self.roster.dcs, self.roster.dcs[member]
        if dc == dcs[self.roster.me] or (self.sizes[dc] == 1 and self.peers[member].was_near):
            return 0
        latest = [found[-1].waited_ms for one, found in recent.items() if one != member and dcs[one] == dc]
        distance_ms: int = max(self.env.round_trips.centre_ms(dc), min(latest, default=0))
        return distance_ms if distance_ms > timers.NEAR_MS else 0


def delay_of(samples: list[Sample], distance_ms: int) -> Delay:
    waits_ms = [0 if sample.has_worked else sample.waited_ms - distance_ms for sample in samples]
    idle_ms = (sum(waits_ms) - max(waits_ms)) / (len(samples) - 1)
    late_ms = timers.SLOW.at(distance_ms)
    jitter_ms = late_ms - timers.SLOW.near_ms
    usual_ms = sum(map(attrgetter("waited_ms"), samples)) / len(samples) - distance_ms - jitter_ms
    return Delay(idle_ms, usual_ms, idle_ms >= late_ms)
