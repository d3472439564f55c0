"""Time-outs of blocked clients, which fire together.

Hundreds of idle workers each time out every second or two. Waking up for each costs several times as much as
the work itself, because the caches are cold. So a long time-out ends at the next multiple of PERIOD_MS, when
the server's periodic work is due anyway. Redis has the same resolution, at its default `hz`.
"""

from asyncio import AbstractEventLoop
from collections.abc import Callable
from functools import partial
from itertools import islice
from typing import Any

PERIOD_MS = 100
COARSE_MS_MIN = 1000                 # shorter time-outs are exact
FIRED_AT_ONCE = 200


class CoarseTimers:
    """`call_later(delay_ms, callback)` runs a callback as a turn of its own, and returns its timer."""

    def __init__(self, loop: AbstractEventLoop, call_later: Callable[..., Any]) -> None:
        self.loop, self.call_exactly = loop, call_later
        self.due: dict[int, tuple[Any, dict[CoarseTimer, None]]] = {}      # time -> (exact timer, its timers)

    def call_later(self, delay_ms: int, callback: Callable[[], object]) -> Any:
        """Call back after at least `delay_ms`. Return something to `cancel`."""
        if delay_ms < COARSE_MS_MIN:
            return self.call_exactly(delay_ms, callback)
        now_ms = round(self.loop.time() * 1000)
        due_ms = ((now_ms + delay_ms) // PERIOD_MS + 1) * PERIOD_MS
        if due_ms not in self.due:
            self.due[due_ms] = self.call_exactly(due_ms - now_ms, partial(self.fire, due_ms)), {}
        timer = CoarseTimer(self, due_ms, callback)
        self.due[due_ms][1][timer] = None
        return timer

    def fire(self, due_ms: int) -> None:
        timers = self.due[due_ms][1]
        if len(timers) > FIRED_AT_ONCE:
            self.due[due_ms] = self.call_exactly(0, partial(self.fire, due_ms)), timers
        for timer in list(islice(timers, FIRED_AT_ONCE)):
            if timer in timers:          # an earlier callback may have cancelled it
                timer.cancel()
                timer.callback()


class CoarseTimer:
    __slots__ = ("owner", "due_ms", "callback")

    def __init__(self, owner: CoarseTimers, due_ms: int, callback: Callable[[], object]) -> None:
        self.owner, self.due_ms, self.callback = owner, due_ms, callback

    def cancel(self) -> None:
        exact, timers = self.owner.due.get(self.due_ms, (None, {}))
        timers.pop(self, None)
        if exact is not None and not timers:
            exact.cancel()
            del self.owner.due[self.due_ms]
