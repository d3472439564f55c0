"""The round trip to each member, estimated from frames that are sent anyway: handshakes, gossip and pings.

A sample is the distance plus the time that the frames have waited, here or there. Only the distance is
wanted, or a member that turns slow would be given ever more time. So the estimate is a minimum. It falls at
once, and rises only on evidence that the route is longer:

    all samples are longer, and alike      a node that stalls answers now late and now at once
    for seconds, from a whole data centre  a member that is late beside quick neighbours is slow
    or for a minute, from one member       nodes with one label need not be in one place

The first samples of a member come from its start, when it has much to do. Until there are enough, it is taken
to be no farther than the nearest member of its data centre.

Source: the minimum filter of Cardwell et al., "BBR: Congestion-Based Congestion Control", 2016.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

ROUND_TRIP_MS_MAX = 600        # no route is longer
GUESS_MS = 100                 # for other data centres, before the first sample from any
NOISE_MS = 3
LONGER, ALIKE = 1.25, 1.5      # factors
SAMPLES_MIN, SAMPLES_KEPT, RISE_SAMPLES = 3, 8, 5
CENTRE_RISE_MS, MEMBER_RISE_MS = 3000, 60_000
LONE_RISE_MS = 8000            # for a centre of one node, which is found slow before that


class RoundTrips:
    """`on_change` is given the estimates of all members."""

    def __init__(self, env: Any, on_change: Callable[[dict[int, int]], None]) -> None:
        self.env, self.on_change, self.me = env, on_change, -1
        self.dcs: dict[int, str] = {}
        self.routes: dict[int, Route] = {}
        self.rises: dict[str, Rise] = {}           # by data centre
        self.nearest_ms: dict[str, int] = {}       # the same

    def use_members(self, dcs: dict[int, str], me: int) -> None:
        """Take the data centres of the present members."""
        self.dcs, self.me = dcs, me
        self.routes = {member: route for member, route in self.routes.items() if member in dcs}
        self.publish()

    def measured_ms(self, member: int) -> int | None:
        """Return the estimate for a member, or None before its first sample."""
        return self.estimate_ms(member) if member in self.routes or member == self.me else None

    def estimate_ms(self, member: int) -> int:
        route = self.routes.get(member)
        if route is not None and len(route.samples) >= SAMPLES_MIN:
            return route.least_ms
        return 0 if member == self.me else self.centre_ms(self.dcs[member])

    def centre_ms(self, dc: str) -> int:
        """Return the round trip to the nearest other member in a data centre. Another centre that was never
        reached is taken to be like the farthest one that was."""
        here = self.dcs[self.me]
        if dc in self.nearest_ms or dc == here:
            return self.nearest_ms.get(dc, 0)
        return max((ms for other, ms in self.nearest_ms.items() if other != here), default=GUESS_MS)

    def note(self, member: int, sample_ms: float, has_worked: bool = False) -> None:
        """Take the time between a question and its answer, which the member gives at once. If it is known
        to have worked hard meanwhile, that explains any delay within this node's data centre."""
        if member == self.me or member not in self.dcs or not 0 <= sample_ms <= ROUND_TRIP_MS_MAX:
            return
        if member not in self.routes:
            self.routes[member] = Route()
        route = self.routes[member]
        has_changed = route.take(int(sample_ms))
        is_load = has_worked and self.dcs[member] == self.dcs[self.me]
        if sample_ms > LONGER * route.least_ms + NOISE_MS and not is_load:
            has_changed |= self.note_longer(member, int(sample_ms))
        else:
            route.rise = None
            self.rises.pop(self.dcs[member], None)
        if has_changed:
            self.publish()

    def note_longer(self, member: int, sample_ms: int) -> bool:
        """Return whether an estimate has risen."""
        now_ms, dc, route = self.env.monotonic_ms, self.dcs[member], self.routes[member]
        own = route.rise = route.rise or Rise(now_ms)
        shared = self.rises.setdefault(dc, Rise(now_ms))
        own.add(member, sample_ms)
        shared.add(member, sample_ms)
        centre = [other for number, other in self.routes.items() if self.dcs[number] == dc]
        span_ms = CENTRE_RISE_MS if len(centre) > 1 else LONE_RISE_MS
        if shared.has_lasted(now_ms, span_ms) and len(shared.members) >= min(2, len(centre)):
            del self.rises[dc]
            for other in centre:
                other.lengthen(min(shared.samples))
        elif own.has_lasted(now_ms, MEMBER_RISE_MS):
            route.lengthen(min(own.samples))
        else:
            return False
        return True

    def publish(self) -> None:
        self.nearest_ms = {}
        for member, route in self.routes.items():
            dc = self.dcs[member]
            self.nearest_ms[dc] = min(route.least_ms, self.nearest_ms.get(dc, route.least_ms))
        self.on_change({member: self.estimate_ms(member) for member in self.dcs})


class Route:
    """The samples of one member."""

    def __init__(self) -> None:
        self.samples: deque[int] = deque(maxlen=SAMPLES_KEPT)
        self.least_ms = ROUND_TRIP_MS_MAX
        self.rise: Rise | None = None

    def take(self, sample_ms: int) -> bool:
        """Return whether the estimate may have changed. Once it is established, it takes two samples to lower
        it, since one may have paired an answer with a later question."""
        self.samples.append(sample_ms)
        before_ms, is_new = self.least_ms, len(self.samples) <= SAMPLES_MIN
        if sample_ms < before_ms:
            self.least_ms = sample_ms if is_new else min(before_ms, sorted(self.samples)[1])
        return is_new or self.least_ms != before_ms

    def lengthen(self, least_ms: int) -> None:
        if least_ms > self.least_ms:
            self.least_ms, self.rise = least_ms, None
            self.samples.extend([least_ms] * SAMPLES_KEPT)


class Rise:
    """An unbroken series of samples that are longer than their members' estimates."""

    def __init__(self, began_ms: int) -> None:
        self.began_ms = began_ms
        self.samples: deque[int] = deque(maxlen=4 * SAMPLES_KEPT)
        self.members: set[int] = set()

    def add(self, member: int, sample_ms: int) -> None:
        self.samples.append(sample_ms)
        self.members.add(member)

    def has_lasted(self, now_ms: int, span_ms: int) -> bool:
        """Return whether it is so old, and three quarters of its samples are like the shortest."""
        if now_ms < self.began_ms + span_ms or len(self.samples) < RISE_SAMPLES:
            return False
        ordered = sorted(self.samples)
        return ordered[3 * len(ordered) // 4] <= ALIKE * ordered[0] + NOISE_MS
