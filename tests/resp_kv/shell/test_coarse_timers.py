"""Long time-outs share wake-ups, never end early, and leave nothing behind."""

from types import SimpleNamespace

import pytest

from resp_kv.node.host import Timer
from resp_kv.shell.coarse_timers import FIRED_AT_ONCE, CoarseTimers


@pytest.fixture
def timers():
    def call_later(delay_ms, callback):
        made.exact.append((delay_ms, Timer(callback)))
        return made.exact[-1][1]

    made = CoarseTimers(SimpleNamespace(time=lambda: 7.03), call_later)
    made.exact = []
    return made


def test_long_time_outs_are_rounded_up_and_short_ones_exact(timers):
    for delay_ms in 999, 2000, 2069, 2070:
        timers.call_later(delay_ms, print)
    assert [delay_ms for delay_ms, _ in timers.exact] == [999, 2070, 2170]


def test_very_many_fire_in_several_turns(timers):
    fired = []
    made = [timers.call_later(1000, lambda number=number: fired.append(number))
            for number in range(FIRED_AT_ONCE + 10)]
    made[3].cancel()
    timers.exact[0][1].callback()
    assert len(fired) == FIRED_AT_ONCE
    timers.exact[1][1].callback()
    assert fired == [number for number in range(len(made)) if number != 3] and not timers.due


def test_the_last_cancelled_one_takes_the_wake_up_with_it(timers):
    timers.call_later(3_600_000, print).cancel()
    assert not timers.due and timers.exact[0][1].callback is None
