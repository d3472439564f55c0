"""Whom node 0 finds slow, given how long nodes 1 and 2 take to answer its pings."""

from random import Random
from types import SimpleNamespace

import pytest

from cluster.bus.wire import BadFrame, split_frame
from cluster.standing.format import Answer, Report, decoded_answer, decoded_report
from cluster.standing.slowness import HOLD_MS_MIN, Slowness
from cluster.timing.round_trips import RoundTrips
from cluster.timing.timers import Timers


class Observer:
    """It stands in for the coordinator, the roster and the environment."""

    me = 0

    def __init__(self, dcs="aaa"):
        self.dcs, self.timers = dcs, Timers()
        self.round_trips = RoundTrips(self, self.timers.use_round_trips)
        self.round_trips.use_members(dict(enumerate(dcs)), self.me)
        self.env = self.roster = self.requests = self
        self.clock, self.replica = SimpleNamespace(last=0), SimpleNamespace(writes=0)
        self.monotonic_ms, self.next_id, self.pongs, self.busy = 1000, 1, [], ()
        self.slowness, self.overload_ms = Slowness(self), 0
        self.slowness.use_members(list(range(1, len(dcs))))

    def is_alive(self, member):
        return True

    def silent_for(self, member):
        return 0

    def is_busy(self, member):
        return member in self.busy

    def send_to(self, member, frame):
        due_ms = self.monotonic_ms + self.delays.get(member, lambda _: 0)(self.monotonic_ms)
        self.pongs.append((due_ms, member, split_frame(frame)[2]["request"]))
        return True

    def run(self, ms, delays, cpu_share=0.0):
        """Return the members that are slow at the end."""
        self.delays = delays
        for _ in range(ms // 10):
            self.monotonic_ms, self.next_id = self.monotonic_ms + 10, self.next_id + 1
            self.slowness.tick(self.monotonic_ms)
            for pong in [pong for pong in self.pongs if pong[0] <= self.monotonic_ms]:
                self.pongs.remove(pong)
                self.slowness.hear(pong[1], {"request": pong[2],
                                             "annotation": int(cpu_share * self.monotonic_ms)})
        return [member for member in range(len(self.dcs)) if self.slowness.slow >> member & 1]


def stopped(for_ms, of_ms):
    return lambda now_ms: max(0, for_ms - now_ms % of_ms)


@pytest.mark.parametrize("late, cpu_share, is_overloaded", [((), 0.1, False), ((), 0.9, True),
                                                            ((1,), 0.1, False), ((1, 2), 0.1, False)])
def test_a_cluster_is_overloaded_only_if_a_member_works_hard(late, cpu_share, is_overloaded):
    observer = Observer()
    observer.run(5000, dict.fromkeys(late, lambda _: 300), cpu_share)
    assert (observer.monotonic_ms < observer.overload_ms) == is_overloaded


@pytest.fixture
def observer():
    made = Observer()
    assert made.run(5000, {}) == []
    return made


@pytest.mark.parametrize("delay", [stopped(900, 1000), stopped(500, 1000), stopped(190, 200), lambda _: 80],
                         ids=["0.9 of 1 s", "0.5 of 1 s", "0.19 of 0.2 s", "far slower"])
def test_a_member_that_stalls_is_slow_within_five_seconds(observer, delay):
    assert observer.run(4500, {1: delay}) == [1]


@pytest.mark.parametrize("first_ms", [900, 3500])
def test_a_member_that_falls_ever_further_behind_is_slow_within_five_seconds(observer, first_ms):
    delays = iter((first_ms, 20_000, 30_000))
    assert observer.run(5000, {1: lambda _: next(delays)}) == [1]
    assert observer.run(2 * HOLD_MS_MIN, {1: lambda _: 30_000}) == [1]


@pytest.mark.parametrize("first_ms, cpu_share", [(0, 0.0), (900, 0.9)], ids=["frozen", "at work"])
def test_a_long_wait_alone_is_not_slowness(observer, first_ms, cpu_share):
    delays = iter((first_ms, *[20_000] * 9))
    assert observer.run(12_000, {1: lambda _: next(delays)}, cpu_share) == []


def test_one_long_stall_is_not_slowness(observer):
    assert observer.run(200, {1: lambda _: 2500}) == observer.run(4000, {}) == []


def test_a_member_that_works_or_signals_is_not_slow(observer):
    assert observer.run(8000, {1: lambda _: 300}, cpu_share=0.4) == []
    observer.busy = (1,)
    assert observer.run(8000, {1: lambda _: 300}) == []


def test_a_member_is_not_slow_beside_one_that_works_and_is_as_late(observer):
    observer.busy = (2,)
    assert observer.run(8000, {1: lambda _: 200, 2: lambda _: 200}) == []


def test_nobody_is_slow_where_all_are(observer):
    assert observer.run(20_000, {1: lambda _: 300, 2: lambda _: 100}) == []


def test_only_one_of_two_is_slow_at_a_time_and_for_longer_each_time(observer):
    assert observer.run(4000, {1: stopped(900, 1000)}) == [1]
    assert observer.run(8000, {2: lambda _: 80}) == [1]
    assert observer.run(2 * HOLD_MS_MIN, {}) == []
    assert observer.run(4000, {1: stopped(900, 1000)}) == [1]
    assert observer.run(2 * HOLD_MS_MIN, {}) == [1]
    assert observer.run(HOLD_MS_MIN, {}) == []


def test_a_member_that_stalls_takes_the_place_of_one_that_is_quick_again(observer):
    for member in 1, 2, 1, 2:
        assert observer.run(5000, {member: stopped(900, 1000)}) == [member]
    assert observer.run(8000, {1: stopped(900, 1000), 2: lambda _: 50}) == [2]


def distant(round_trip_ms, delay=lambda _: 0):
    random = Random(round_trip_ms)
    return lambda now_ms: round_trip_ms * random.uniform(1, 1.3) + delay(now_ms)


@pytest.mark.parametrize("dcs, first_ms, second_ms", [("abc", 0, 0), ("abc", 70, 70), ("abc", 300, 20),
                                                      ("aba", 200, 0), ("abb", 200, 200)])
def test_a_member_elsewhere_is_slow_for_its_stalls_and_not_for_its_distance(dcs, first_ms, second_ms):
    observer = Observer(dcs)
    assert observer.run(9000, {1: distant(first_ms), 2: distant(second_ms)}) == []
    for ms in 5000, 90_000:
        assert observer.run(ms, {1: distant(first_ms, stopped(900, 1000)), 2: distant(second_ms)}) == [1]
        assert observer.timers.distance_ms(1) <= 1.3 * first_ms


def test_a_member_of_a_near_zone_stays_slow_while_it_is_steadily_late():
    observer = Observer("abc")
    assert observer.run(5000, {}) == []
    assert observer.run(4500, {1: lambda _: 80}) == observer.run(90_000, {1: lambda _: 80}) == [1]


def test_a_longer_route_to_a_centre_makes_nobody_slow():
    observer = Observer("aabb")
    for ms in 20, 200:
        assert observer.run(9000, {2: distant(ms), 3: distant(ms)}) == []


def test_a_node_among_many_judges_its_neighbours_and_notices_the_work_of_any():
    observer = Observer("a" * 12)
    assert observer.run(9000, {6: lambda _: 80, 11: lambda _: 80}) == [11] and not observer.overload_ms
    observer.busy = (5,)
    observer.run(9000, {5: lambda _: 700})
    assert observer.monotonic_ms < observer.overload_ms


def test_frames_are_decoded_whole_or_refused():
    report, answer = Report(1 << 300, 2), Answer(7, 5, 0, {3: 1 << 60}, {1: 9}, [(0, 5, 6)])
    assert decoded_report(report.encoded()) == report and decoded_answer(7, answer.encoded()) == answer
    for decode, body in (decoded_report, report.encoded()), (lambda text: decoded_answer(7, text),
                                                             answer.encoded()):
        for damaged in [body + b"\0", *[body[:size] for size in range(len(body))]]:
            with pytest.raises(BadFrame):
                decode(damaged)


@pytest.mark.parametrize("nodes", [12, 25, 100])
def test_a_node_sends_ten_pings_a_second_however_many_there_are(nodes):
    observer, pings = Observer("a" * nodes), []
    observer.run(10_000, dict.fromkeys(range(nodes), lambda now_ms: pings.append(now_ms) or 0))
    assert 90 <= len(pings) <= 100


def test_a_busy_member_is_not_judged_by_a_time_in_which_all_were_late(observer):
    assert observer.run(4000, dict.fromkeys((1, 2), lambda _: 80)) == []
    observer.busy, ends_ms = (1,), observer.monotonic_ms + 6000
    delays = {1: lambda now_ms: max(0, ends_ms - now_ms)}
    assert observer.run(6000, delays) == []
    observer.busy = ()
    assert observer.run(3000, delays) == []
