"""Reading all leaves of a large collection (leaves.pyx) in steps, with other clients served in between.

A step asks for a few leaves, or puts the items of a few into the value. The command waits meanwhile, keeps
its lock, and is run again after the last step.

Each level has a multiple of the leaves of the one before, so they form a tree with the head as its root, and
all places where one subkey can be lie on one path. The tree is read depth first: only the items on the path
have to wait for whether a later one of their name turns up.

A collection that turns out too large for memory is read again from its start, into the swap area.
"""

from collections import deque
from itertools import islice

from cluster.collections.hash import Hash
from cluster.collections.list import List
from cluster.collections.set import Set
from cluster.collections.sorted_set import SortedSet
from cluster.collections.stream import Stream
from cluster.versions.head cimport Head, Item, cover_at, is_covered
from cluster.versions.state cimport State, to_record

ITEM_OVERHEAD_BYTES = 120
LEAVES_PER_READ, ITEMS_PER_STEP = 48, 500
KINDS = {kind.tag[0]: kind for kind in (Hash, List, Set, SortedSet, Stream)}


cdef class Loading:
    """Of levels that have `counts` leaves. The results are `records`, {number: as versions.to_record has
    it}, and `value`. Beyond `memory_bytes` both go to `swap`, a SwapArea, if there is one."""

    cdef readonly object records, value
    cdef Head head
    cdef object counts, swap
    cdef Py_ssize_t memory_bytes       # that it may still take
    cdef object places                 # (level, number) of the leaves that were not asked for yet
    cdef list asked                    # those that are read next
    cdef object arrived                # (place, State) of leaves that are read and not yet taken in
    cdef object rest                   # the steps that the value needs when it has all items
    cdef list path                     # for each level so far, {subkey: Item}
    cdef dict cover
    cdef int tag

    def __init__(self, Head head, counts, now_ms, swap=None, memory_bytes=0):
        self.head, self.counts, self.swap, self.memory_bytes = head, counts, swap, memory_bytes
        self.tag, self.cover = head.tag, cover_at(head, now_ms)
        self.begin()

    cdef int begin(self) except -1:
        self.records, self.path, self.arrived, self.value = None, [], deque(), KINDS[self.tag]()
        if self.swap is not None and self.memory_bytes <= 0:
            self.records = self.swap.take(self.value)
            self.swap = None if self.records is None else self.swap
        if self.records is None:
            self.records = {}
        self.places, self.rest = depth_first(self.counts), self.value.prepare(ITEMS_PER_STEP)
        self.asked = list(islice(self.places, LEAVES_PER_READ))
        return self.enter(self.head)

    def step(self, read):
        """Whether it is complete now. `read(numbers)` gives the States of leaves, or raises NeedsDisk."""
        cdef State state
        cdef Py_ssize_t count = 0
        if self.swap is not None and self.memory_bytes <= 0:
            if not self.swap.has_room():
                return False
            if type(self.records) is dict:
                self.begin()
        if not self.arrived and not self.asked:
            self.go_back_to(0)
            return next(self.rest, True)
        if not self.arrived:
            self.arrived.extend(zip(self.asked, read([number for _, number in self.asked])))
            self.asked = list(islice(self.places, LEAVES_PER_READ))
        while self.arrived and count < ITEMS_PER_STEP:
            (level, number), state = self.arrived.popleft()
            self.go_back_to(level)
            count += self.enter(state.head)
            if state.head is not None:
                self.records[number] = record = to_record(state)
                self.memory_bytes -= 2 * len(record[-1])
        self.memory_bytes -= ITEM_OVERHEAD_BYTES * count
        return False

    cdef int go_back_to(self, int level) except -1:
        cdef Item item
        cdef dict items
        while len(self.path) > level:
            items = self.path.pop()
            if items:
                self.value.take([(subkey, item.value) for subkey, item in items.items()])
        return 0

    cdef Py_ssize_t enter(self, Head leaf) except -1:
        """The next level's leaf, or None; how many items it has."""
        cdef Item item
        cdef dict items = {} if leaf is None else leaf.parts.get(self.tag, {}), shown = {}
        cdef bint has_own = leaf is not None and leaf.cover != self.cover
        for subkey, item in items.items():
            if not (item.gone or is_covered(self.cover, item.hlc, item.actor) or (
                    has_own and is_covered(leaf.cover, item.hlc, item.actor))) and self.is_new(subkey, item):
                shown[subkey] = item
        self.path.append(shown)
        return len(items)

    cdef bint is_new(self, subkey, Item item) except -1:
        """If the path has the subkey already, the later of the two stands there, as in versions.gathered."""
        cdef dict items
        cdef Item other
        for items in self.path:
            other = items.get(subkey)
            if other is not None:
                if (other.hlc, other.actor) < (item.hlc, item.actor):
                    items[subkey] = item
                return False
        return True


def depth_first(counts, int level=1, int parent=0):
    """Yields (level, number) of the leaves of a level and beyond that follow the one at index `parent`."""
    first = sum(counts[:level - 1])
    for index in range(parent, counts[level - 1], counts[level - 2] if level > 1 else 1):
        yield level, first + index
        if level < len(counts):
            yield from depth_first(counts, level + 1, index)
