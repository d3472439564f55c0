"""How fast repair goes: bytes sent and taken in, of all partitions together, and beside clients.

Both limits hold: so many bytes a second (repair-rate-limit), and the pace that clients leave (pace.py).
While reads of clients take unusually long it is an eighth of those bytes.
"""

from heapq import heappop, heappush

from cluster.bus.pace import records_in

BURST_BYTES = 128 << 10
MESSAGE_RECORDS = 10       # what a message costs beside its records, counted as such
BURST_S = 0.2
WAIT_MS_MAX = 5000
CALM_MS_MIN = 5.0          # reads that take no longer than this are never a reason to yield
FORGET_MS = 100_000        # old calm is forgotten in minutes


class Rate:
    """`tick` lets go on who has waited long enough."""

    def __init__(self, coordinator, bytes_a_second):
        self.coordinator, self.env = coordinator, coordinator.env
        self.bytes_a_second = bytes_a_second       # 0: no limit
        self.tokens, self.filled_ms, self.calm_ms = 0.0, self.env.monotonic_ms, None
        self.later, self.order = [], 0

    def spend(self, count, then, share=1.0):
        """`then()` now, or when so many bytes are paid for. Beside clients a `share` of them counts."""
        wait_ms = self.charge(count, share)
        if wait_ms <= 0:
            then()
        else:
            self.call_later(min(WAIT_MS_MAX, wait_ms), then)

    def charge(self, count: int, share: float = 1.0) -> float:
        """Count bytes that go at once. Return the milliseconds for which whoever spends next has to wait."""
        wait_ms = self.coordinator.pace.spend(share * (MESSAGE_RECORDS + records_in(count)), WAIT_MS_MAX)
        if self.bytes_a_second:
            self.tokens -= count
            wait_ms = max(wait_ms, -self.tokens * 1000 / self.bytes_a_second)
        return wait_ms

    def call_later(self, delay_ms, action):
        self.order += 1
        heappush(self.later, (self.env.monotonic_ms + delay_ms, self.order, action))

    def tick(self, now_ms):
        self.refill(now_ms)
        while self.later and self.later[0][0] <= now_ms:
            heappop(self.later)[2]()

    def refill(self, now_ms):
        passed_ms, self.filled_ms = now_ms - self.filled_ms, now_ms
        share = 1 / 8 if self.clients_wait(passed_ms) else 1
        self.tokens = min(self.tokens + share * self.bytes_a_second * passed_ms / 1000,
                          max(BURST_BYTES, BURST_S * self.bytes_a_second))

    def clients_wait(self, passed_ms):
        """Whether reads take unusually long, beside what is known of calm times."""
        usual_ms = self.coordinator.requests.usual_ms
        if self.calm_ms is None or usual_ms < self.calm_ms:
            self.calm_ms = usual_ms
        self.calm_ms += self.calm_ms * passed_ms / FORGET_MS
        return usual_ms > max(CALM_MS_MIN, 2 * self.calm_ms)
