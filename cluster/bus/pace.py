"""How fast a node works at what nobody waits for, beside what clients ask: hints and repair.

While no client asks it is as fast as it can be. Beside clients it takes what they leave: little at first,
more as long as the node's loop has time to spare, quickly less when it has not. The time that it waits for a
processor counts as work: several nodes, or other programs, may share one. Where clients take all there is, a
little is done all the same, and a share of their requests besides: so it ends, and they hardly notice.

A record is up to RECORD_BYTES of key and value. What a message has beyond BULK_FROM_BYTES belongs to large
values, which are copied and not looked at one by one: it counts by BULK_RECORD_BYTES.
"""

import math

FULL, LEAST = 30_000.0, 1000.0     # records a second: what an idle node can do, and what is always done
SHARE = 0.04                       # of the requests besides, when nothing is left
BUSY = 0.5                         # of the time; with more of it whoever asks waits in a queue
QUIET = 50.0                       # requests a second that are nobody's load
LOOK_MS = 100
MORE, LESS = 1.1, 0.7
RECORD_BYTES = 256
BULK_FROM_BYTES, BULK_RECORD_BYTES = 128 << 10, 4096
BURST_S = 0.1
LEARN_MS = 1000.0                  # over which the load is averaged


class Pace:
    """`refill` now and then; `spend` says how many milliseconds to wait. The first call sets the clock.

    `busy_share()`: for how much of the time since it was asked last the loop worked, or wanted to; 0 to 1."""

    def __init__(self, busy_share):
        self.busy_share = busy_share
        self.load, self.rate = 0.0, FULL
        self.tokens = 0.0
        self.at_ms = self.look_ms = None
        self.requests = 0

    def refill(self, now_ms, requests):
        """`requests`: how many there were since the start."""
        if self.at_ms is None:
            self.at_ms, self.look_ms, self.requests = now_ms, now_ms, requests
        passed_ms = now_ms - self.at_ms
        if passed_ms <= 0:
            return
        recent = (requests - self.requests) * 1000 / passed_ms
        self.load += (recent - self.load) * min(1.0, passed_ms / LEARN_MS)
        self.at_ms, self.requests = now_ms, requests
        if now_ms >= self.look_ms + LOOK_MS:
            self.look_ms = now_ms
            self.adapt(self.busy_share())
        self.tokens = min(self.tokens + self.rate * passed_ms / 1000, self.rate * BURST_S)

    @property
    def has_clients(self):
        return self.load >= QUIET

    def adapt(self, busy_share):
        if not self.has_clients:
            self.rate = FULL
        else:
            is_wanted = self.tokens < self.rate * BURST_S / 2
            factor = MORE if busy_share < BUSY and is_wanted else LESS
            self.rate = min(FULL, max(self.rate * factor, SHARE * self.load + LEAST))

    def spend(self, records, patience_ms=math.inf):
        """Milliseconds until these are paid for; 0: now. The caller waits for `patience_ms` at the most. What
        it does not wait for is not owed either, or the debt would grow until nobody else gets a turn."""
        self.tokens = max(self.tokens - records, min(self.tokens, -self.rate * patience_ms / 1000))
        return 0.0 if self.tokens >= 0 or not self.rate else -self.tokens * 1000 / self.rate


def records_in(size):
    """How many records so many bytes count for."""
    return min(size, BULK_FROM_BYTES) / RECORD_BYTES + max(0, size - BULK_FROM_BYTES) / BULK_RECORD_BYTES
