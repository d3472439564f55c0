"""The large collections (leaves.pyx) whose commands a node runs, those that were used lately.

A copy that takes more than half of the budget, or that was evicted for lack of room, is read again into the
swap area on this node's disk (storage/swap.pyx). There it stays until it is out of date or has not been used
for long. Without a swap area, one copy that alone is beyond the budget is kept in memory beside the others.
"""

from collections import OrderedDict, deque

from cluster.atomic.loading import ITEM_OVERHEAD_BYTES, Loading

BYTES_MAX = 256 << 20
SWAPPED_BYTES_MIN = 1 << 20          # a smaller copy is quickly read again
MARKED_MAX = 10_000
IDLE_MS = 600_000                    # then the oversized one, or a swapped one, goes
SHED_ITEMS, SHED_MAX = 5000, 16      # freed in one step; values that wait for it


class Known:
    """`bytes`: an estimate of the memory that they take, without the `oversized` and the `swapped` ones.
    `marked` are the stored keys whose next copy goes to `swap`."""

    def __init__(self):
        self.larges, self.bytes, self.bytes_max = OrderedDict(), 0, BYTES_MAX
        self.costs, self.oversized = {}, {}
        self.swap, self.swapped, self.swapped_used_ms, self.marked = None, {}, OrderedDict(), OrderedDict()
        self.now_ms = self.oversized_used_ms = 0
        self.dropped = deque(maxlen=SHED_MAX)

    @property
    def copy_bytes_max(self):
        """Of one copy in memory, where there is a swap area."""
        return max(self.bytes_max // 2, SWAPPED_BYTES_MIN)

    def loading(self, stored, head, counts, now_ms):
        """Begin to read a collection: see Loading."""
        memory_bytes = 0 if self.marked.pop(stored, False) else self.copy_bytes_max
        return Loading(head, counts, now_ms, self.swap, memory_bytes)

    def take(self, stored):
        """Out of here, for a command that may change it; None if there is none."""
        self.bytes -= self.costs.pop(stored, 0)
        if stored in self.swapped:
            del self.swapped_used_ms[stored]
            return self.swapped.pop(stored)
        return self.larges.pop(stored, None) or self.oversized.pop(stored, None)

    def look(self, stored):
        """The same to be read and left there."""
        if stored in self.swapped:
            self.swapped_used_ms[stored] = self.now_ms
            self.swapped_used_ms.move_to_end(stored)
            return self.swapped[stored]
        if stored in self.oversized:
            self.oversized_used_ms = self.now_ms
        return self.larges.get(stored) or self.oversized.get(stored)

    def give_back(self, stored, large):
        self.forget(stored)
        cost = cost_of(large)
        if is_swapped(large):
            if large.value is not None and large.value.resident is large.leaves.swap and (
                    large.leaves.swap.is_sound):
                self.swapped[stored], self.swapped_used_ms[stored] = large, self.now_ms
            else:
                self.mark(stored)
        elif self.swap is not None and cost > self.copy_bytes_max:
            self.mark(stored)
            self.drop(large)
        elif cost > self.bytes_max:
            self.forget(next(iter(self.oversized), None))
            self.oversized[stored], self.oversized_used_ms = large, self.now_ms
        else:
            self.larges[stored], self.costs[stored] = large, cost
            self.bytes += cost
        while self.bytes > self.bytes_max and self.larges:
            oldest = next(iter(self.larges))
            if self.costs[oldest] > SWAPPED_BYTES_MIN:
                self.mark(oldest)
            self.forget(oldest)

    def mark(self, stored):
        self.marked[stored] = True
        if len(self.marked) > MARKED_MAX:
            self.marked.popitem(last=False)

    def forget(self, stored):
        self.drop(self.take(stored))

    def drop(self, large):
        """Nobody will use this one, or None, again. Freeing a million items at once would hold the loop."""
        if large is None or large.value is None or is_swapped(large):
            return
        if len(large.value) > SHED_ITEMS:
            self.dropped.append(large)

    def tick(self, now_ms):
        self.now_ms = now_ms
        if self.oversized and now_ms - self.oversized_used_ms > IDLE_MS:
            self.forget(*self.oversized)
        while self.swapped and now_ms - next(iter(self.swapped_used_ms.values())) > IDLE_MS:
            self.forget(next(iter(self.swapped_used_ms)))
        if self.swap is not None:
            self.swap.tick(max(self.bytes_max // 8, self.bytes_max - self.bytes))
        self.shed()

    def shed(self):
        """Free some of what was dropped; more, the more of it waits."""
        for _ in range(len(self.dropped)):
            if not self.dropped[0].shed(SHED_ITEMS):
                self.dropped.popleft()


def is_swapped(large):
    return type(large.leaves) is not dict


def cost_of(large):
    """Its bytes are there twice: in leaves, and in the value."""
    return 2 * large.bytes + (0 if large.value is None else ITEM_OVERHEAD_BYTES * len(large.value))
