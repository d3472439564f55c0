"""What node 0 concludes from samples, and the timers that follow."""

from itertools import cycle

import pytest

from cluster.timing import timers
from cluster.timing.round_trips import GUESS_MS, ROUND_TRIP_MS_MAX, RoundTrips
from cluster.timing.stopwatch import Stopwatch


class Node:
    def __init__(self, dcs):
        self.monotonic_ms, self.timers = 0, timers.Timers()
        self.round_trips = RoundTrips(self, self.timers.use_round_trips)
        self.round_trips.use_members(dict(enumerate(dcs)), 0)

    def hear(self, seconds, samples, has_worked=False):
        """Take a sample a second of each member, and return the distances of all others."""
        series = {member: cycle(ms if isinstance(ms, list) else [ms]) for member, ms in samples.items()}
        for _ in range(seconds):
            self.monotonic_ms += 1000
            for member, one in series.items():
                self.round_trips.note(member, next(one), has_worked)
        return list(map(self.timers.distance_ms, self.round_trips.dcs))[1:]


def test_a_member_without_samples_is_taken_to_be_like_the_others():
    node = Node("aabbc")
    assert node.hear(0, {}) == [0, GUESS_MS, GUESS_MS, GUESS_MS]
    assert node.hear(1, {2: 70}) == [0, 70, 70, 70]
    assert list(map(node.round_trips.measured_ms, range(4))) == [0, None, 70, None]


def test_a_slow_start_is_no_distance_but_a_shared_label_does_not_hide_one():
    node = Node("aaa")
    assert node.hear(2, {1: 0, 2: 150}) == [0, 0]
    assert node.hear(1, {1: 0, 2: 150}) == [0, 150]


def test_near_zones_have_the_timers_of_one_centre():
    node = Node("abc")
    node.hear(3, {1: 2, 2: timers.NEAR_MS})
    assert node.timers.anywhere(timers.UNRESPONSIVE) == timers.UNRESPONSIVE.near_ms == 400


def test_a_timer_goes_by_the_members_that_it_waits_for():
    node, timer = Node("aabc"), timers.Timer(100, 2)
    node.hear(3, {1: 0, 2: 70, 3: [260, 200, 230]})
    assert node.timers.of(timer, 1) == node.timers.among(timer, []) == 100
    assert (node.timers.among(timer, [1, 2]), node.timers.anywhere(timer)) == (310, 700)
    node.round_trips.use_members(dict(enumerate("aab")), 0)
    assert node.timers.anywhere(timer) == 310


def test_a_longer_route_is_learnt_for_the_whole_centre_and_so_is_a_shorter_one():
    node = Node("abbb")
    node.hear(5, {1: 20, 2: 20, 3: 20})
    assert node.hear(5, {1: [200, 250], 2: [240, 210]}) == [200, 200, 200]
    assert node.hear(1, {1: 20}) == [200, 200, 200]
    assert node.hear(1, {1: 20}) == [20, 200, 200]


@pytest.mark.parametrize("dcs, late, seconds", [("abb", 300, 50), ("abc", [150, 580, 320, 440], 300),
                                                ("abc", ROUND_TRIP_MS_MAX + 1, 300)])
def test_a_member_that_turns_slow_gets_no_more_time(dcs, late, seconds):
    node = Node(dcs)
    assert node.hear(5, {1: 70, 2: 70}) == node.hear(seconds, {1: late, 2: 70}) == [70, 70]


def test_a_longer_route_to_one_member_is_learnt_after_a_minute():
    node = Node("aaa")
    node.hear(5, {1: 0, 2: 0})
    assert node.hear(62, {1: 0, 2: 70}) == [0, 70]


def test_the_load_of_a_whole_centre_is_no_distance():
    node = Node("aaa")
    assert node.hear(5, {1: 0, 2: 0}) == node.hear(90, {1: 40, 2: 40}, has_worked=True) == [0, 0]


def test_an_answer_is_timed_only_if_its_question_is_certain():
    watch = Stopwatch()
    assert watch.answer(500) is None
    watch.ask(1000)
    watch.ask(1050)
    assert (watch.answer(1070), watch.answer(1120)) == (None, None)
    watch.ask(2000)
    assert watch.answer(2070) == 70
    watch.ask(3000)                        # it is lost
    watch.ask(4000)
    assert watch.answer(4070) is None
    watch.ask(5000)
    assert watch.answer(5070) == 70
