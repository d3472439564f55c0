"""Timers for periodic work that fire together.

An idle node pays more for waking up, with cold caches, than for what it then does. Timers that are due at
multiples of their period share one wake-up wherever their periods allow it.
"""

from asyncio import AbstractEventLoop


def until_next(loop: AbstractEventLoop, period_s: float) -> float:
    """Return the seconds to the next multiple of the period on the loop's clock: at most one period."""
    period_ms = round(period_s * 1000)
    return (period_ms - round(loop.time() * 1000) % period_ms) / 1000
