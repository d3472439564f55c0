"""The large collections (leaves.pyx) whose commands a node runs, those that were used lately.

One that alone is beyond the limit is kept beside the others, as a single node does it. Each of its commands
needs it whole, so dropping it in between would save no memory and cost seconds every time.
"""

from collections import OrderedDict, deque

BYTES_MAX = 256 << 20
ITEM_OVERHEAD_BYTES = 120
IDLE_MS = 600_000                    # then the oversized one goes
SHED_ITEMS, SHED_MAX = 5000, 16      # freed in one step; values that wait for it


class Known:
    """`bytes`: an estimate of the memory that they take, without the `oversized` one."""

    def __init__(self):
        self.larges, self.bytes, self.bytes_max = OrderedDict(), 0, BYTES_MAX
        self.costs, self.oversized = {}, {}
        self.now_ms = self.oversized_used_ms = 0
        self.dropped = deque(maxlen=SHED_MAX)

    def take(self, stored):
        """Out of here, for a command that may change it; None if there is none."""
        self.bytes -= self.costs.pop(stored, 0)
        return self.larges.pop(stored, None) or self.oversized.pop(stored, None)

    def look(self, stored):
        """The same to be read and left there."""
        if stored in self.oversized:
            self.oversized_used_ms = self.now_ms
        return self.larges.get(stored) or self.oversized.get(stored)

    def give_back(self, stored, large):
        self.forget(stored)
        cost = cost_of(large)
        if cost > self.bytes_max:
            self.forget(next(iter(self.oversized), None))
            self.oversized[stored], self.oversized_used_ms = large, self.now_ms
        else:
            self.larges[stored], self.costs[stored] = large, cost
            self.bytes += cost
        while self.bytes > self.bytes_max and self.larges:
            self.forget(next(iter(self.larges)))

    def forget(self, stored):
        self.drop(self.take(stored))

    def drop(self, large):
        """Nobody will use this one, or None, again. Freeing a million items at once would hold the loop."""
        if large is not None and large.value is not None and len(large.value) > SHED_ITEMS:
            self.dropped.append(large)

    def tick(self, now_ms):
        self.now_ms = now_ms
        if self.oversized and now_ms - self.oversized_used_ms > IDLE_MS:
            self.forget(*self.oversized)
        self.shed()

    def shed(self):
        """Free some of what was dropped; more, the more of it waits."""
        for _ in range(len(self.dropped)):
            if not self.dropped[0].shed(SHED_ITEMS):
                self.dropped.popleft()


def cost_of(large):
    """Its bytes are there twice: in leaves, and in the value."""
    return 2 * large.bytes + (0 if large.value is None else ITEM_OVERHEAD_BYTES * len(large.value))
