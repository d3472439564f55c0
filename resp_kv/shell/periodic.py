"""Timers for periodic work that fire together.

An idle node pays more for waking up, with cold caches, than for what it then does. Timers that are due at
multiples of their period share one wake-up wherever their periods allow it.
"""

import time
from asyncio import AbstractEventLoop, Future
from collections.abc import Callable


def until_next(loop: AbstractEventLoop, period_s: float) -> float:
    """Return the seconds to the next multiple of the period on the loop's clock: at most one period."""
    period_ms = round(period_s * 1000)
    return (period_ms - round(loop.time() * 1000) % period_ms) / 1000


async def sleep_while_idle(loop: AbstractEventLoop, period_s: float, is_idle: Callable[[], bool],
                           periods_max: int) -> float:
    """Sleep to the next multiple of the period, and on while `is_idle()`, for at most `periods_max`. Return
    by how many seconds the last timer was late. A timer costs a fraction of what waking a task does."""
    woken: Future[float] = loop.create_future()

    def look(periods: int, due_s: float) -> None:
        if woken.cancelled():
            return
        if periods and (periods >= periods_max or not is_idle()):
            woken.set_result(max(0.0, time.monotonic() - due_s))
        else:
            delay_s = until_next(loop, period_s)
            loop.call_later(delay_s, look, periods + 1, time.monotonic() + delay_s)

    look(0, 0.0)
    return await woken
