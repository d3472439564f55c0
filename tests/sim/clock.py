"""Virtual time: a heap of what is still to happen. Nothing waits, so an hour takes as long as its events.

The cluster code is callbacks over an environment, so no coroutine and no asyncio is needed. Events of
one microsecond happen in the order in which they were asked for; the seed spreads them by itself.
"""

import random
from heapq import heappop, heappush

from tests.sim.bound import Hang

EPOCH_MS = 1_700_000_000_000    # the wall clock's reading at the beginning of a run
EVENTS_MAX = 2_000_000          # of one run; most have some ten thousand


class Timer:
    """Of an event that may be cancelled."""

    __slots__ = ("callback",)

    def __init__(self, callback):
        self.callback = callback

    def cancel(self):
        self.callback = None


class Loop:
    """`now_us` and `now_ms` are the virtual time since the beginning of the run."""

    def __init__(self):
        self.now_us = self.now_ms = self.count = 0
        self.heap = []

    def call_later(self, delay_ms, callback, *args):
        self.count += 1
        heappush(self.heap, (self.now_us + (int(delay_ms * 1000) or 1), self.count, callback, args))

    def run(self, until_ms, enough=None):
        """Until that time, or until `enough()`. Raises Hang."""
        heap, until_us = self.heap, int(until_ms * 1000)
        while heap and heap[0][0] <= until_us:
            if enough is not None and enough():
                return
            now_us, number, callback, args = heappop(heap)
            if number > EVENTS_MAX:
                raise Hang(f"the run has over {EVENTS_MAX} events by {self.now_ms} ms")
            self.now_us, self.now_ms = now_us, now_us // 1000
            if args:
                callback(*args)
            else:
                callback()                 # most events, and much the cheaper call
        if enough is None and until_us > self.now_us:
            self.now_us, self.now_ms = until_us, until_us // 1000


def stream(seed, purpose):
    """Random numbers of one purpose: a change in one part leaves the draws of the others alone.

    Seeded by text, which Python hashes the same way in every process."""
    return random.Random(f"{seed}/{purpose}")
