"""Jumps ahead are remembered, so that they end no value for good. tests/sim/markers has the effect."""

from cluster.members.certain_time import JUMPS_MAX, CertainTime, Jump, Reading
from cluster.versions.hlc import Clock


def observed(*readings, stored_ms=10_000):
    time = CertainTime(Clock(), stored_ms)
    for now_ms, monotonic_ms in readings:
        time.clock.now_ms = now_ms
        time.observe(monotonic_ms)
    return time.reading


def test_no_time_has_passed_before_a_majority_agrees():
    time = CertainTime(Clock(50_000, agreed=False), 0)
    time.observe(1)
    assert time.reading == Reading()


def test_a_steady_clock_counts_less_twice_the_drift():
    assert observed((10_100, 2000), (70_150, 62_000)) == Reading(69_150, 61_000)


def test_a_start_and_a_step_ahead_are_jumps_and_a_step_back_is_none():
    reading = observed((20_000, 0), (91_000, 1000), (22_000, 2000))
    assert reading == Reading(21_000, 1000, (Jump(10_000, 20_000, 0), Jump(21_000, 91_000, 1000)))


def test_the_oldest_of_many_jumps_still_counts():
    jumps = observed(*[(20_000 * step, step) for step in range(1, JUMPS_MAX + 3)]).jumps
    assert (len(jumps), jumps[0]) == (JUMPS_MAX, Jump(10_000, 60_000, 3))
