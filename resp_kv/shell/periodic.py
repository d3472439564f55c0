"""Timers for periodic work that fire together.

An idle node pays more for waking up, with cold caches, than for what it then does. Timers that are due at
multiples of their period share one wake-up wherever their periods allow it.
"""

import time
from asyncio import AbstractEventLoop, Future, TimerHandle
from collections.abc import Callable

ROUNDING_S = 0.001


def until_next(loop: AbstractEventLoop, period_s: float, phase_s: float = 0.0) -> float:
    """Return the seconds until the loop's clock is `phase_s` past a multiple of the period: at most one."""
    period_ms = round(period_s * 1000)
    return (period_ms - round((loop.time() - phase_s) * 1000) % period_ms) / 1000


class Sleepers:
    """Periodic work that skips its periods while it is idle. Nothing looks whether it still is until `alert`
    says that something has happened."""

    def __init__(self, loop: AbstractEventLoop) -> None:
        self.loop = loop
        self.unalerted: dict[Sleep, None] = {}

    def call_after_sleep(self, period_s: float, is_idle: Callable[[], bool], periods_max: int,
                         then: Callable[[float], None]) -> None:
        """Call `then(seconds by which the timer was late)` at a multiple of the period: at the first one that
        finds work after an alert, or else at the next multiple of `periods_max` periods."""
        Sleep(self, period_s, is_idle, until_next(self.loop, periods_max * period_s), then).go_on()

    async def sleep(self, period_s: float, is_idle: Callable[[], bool], periods_max: int) -> float:
        """The same for a task."""
        woken: Future[float] = self.loop.create_future()

        def wake(late_s: float) -> None:
            if not woken.cancelled():
                woken.set_result(late_s)

        self.call_after_sleep(period_s, is_idle, periods_max, wake)
        return await woken

    def alert(self) -> None:
        while self.unalerted:
            self.unalerted.popitem()[0].look_soon()


class Sleep:
    """One call of `Sleepers.call_after_sleep`."""

    def __init__(self, sleepers: Sleepers, period_s: float, is_idle: Callable[[], bool], longest_s: float,
                 then: Callable[[float], None]) -> None:
        self.loop, self.unalerted = sleepers.loop, sleepers.unalerted
        self.period_s, self.is_idle, self.then = period_s, is_idle, then
        self.end_s = self.loop.time() + longest_s
        self.timer: TimerHandle | None = None

    def go_on(self) -> None:
        if self.end_s - self.loop.time() > self.period_s + ROUNDING_S and self.is_idle():
            self.unalerted[self] = None
            self.look_in(self.end_s - self.loop.time())
        else:
            self.look_soon()

    def look_soon(self) -> None:
        if self.timer is not None:
            self.timer.cancel()
        self.look_in(until_next(self.loop, self.period_s))

    def look_in(self, delay_s: float) -> None:
        self.timer = self.loop.call_later(delay_s, self.look, time.monotonic() + delay_s)

    def look(self, due_s: float) -> None:
        self.timer = None
        self.unalerted.pop(self, None)
        if self.loop.time() + self.period_s / 2 < self.end_s and self.is_idle():
            self.go_on()
        else:
            self.then(max(0.0, time.monotonic() - due_s))
