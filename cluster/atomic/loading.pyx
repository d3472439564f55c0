"""Reading all leaves of a large collection (leaves.pyx) in steps, with other clients served in between.

A step asks for a few leaves, or puts the items of a few into the value. The command waits meanwhile, keeps
its lock, and is run again after the last step.
"""

from collections import deque

from cluster.collections.hash import Hash
from cluster.collections.list import List
from cluster.collections.set import Set
from cluster.collections.sorted_set import SortedSet
from cluster.collections.stream import Stream
from cluster.versions.head cimport Head, Item, cover_at, is_covered
from cluster.versions.state cimport State, to_record

LEAVES_PER_READ, ITEMS_PER_STEP = 32, 1000
KINDS = {kind.tag[0]: kind for kind in (Hash, List, Set, SortedSet, Stream)}


cdef class Loading:
    """Of the leaves below number `end`. Those from `top` on are of the collection's own level, so no two of
    them share a subkey. The results are `records`, {number: as versions.to_record has it}, and `value`."""

    cdef readonly dict records
    cdef readonly object value
    cdef object arrived              # (number, State) of leaves that are read and not yet taken in
    cdef dict strays                 # subkey -> Item, from the head and from lower levels
    cdef dict cover
    cdef int tag, following, top, end

    def __init__(self, Head head, top, end, now_ms):
        self.tag, self.top, self.end, self.cover = head.tag, top, end, cover_at(head, now_ms)
        self.records, self.strays, self.arrived, self.value = {}, {}, deque(), KINDS[head.tag]()
        self.take(head, False)

    def step(self, read):
        """Whether it is complete now. `read(numbers)` gives the States of leaves, or raises NeedsDisk."""
        cdef State state
        cdef Py_ssize_t count = 0
        if not self.arrived:
            numbers = range(self.following, min(self.end, self.following + LEAVES_PER_READ))
            self.arrived.extend(zip(numbers, read(numbers)))
            self.following = numbers.stop
        while self.arrived and count < ITEMS_PER_STEP:
            number, state = self.arrived.popleft()
            if state.head is not None:
                self.records[number] = to_record(state)
                count += self.take(state.head, number >= self.top)
        if self.arrived or self.following < self.end:
            return False
        self.value.take([(subkey, item.value) for subkey, item in self.strays.items() if not item.gone])
        return True

    cdef Py_ssize_t take(self, Head leaf, bint is_top) except -1:
        """How many items it has. Of two for one subkey the later counts, as in versions.gathered."""
        cdef Item item, stray
        cdef dict items = leaf.parts.get(self.tag, {})
        cdef list shown = []
        cdef bint has_own = leaf.cover != self.cover
        for subkey, item in items.items():
            if is_covered(self.cover, item.hlc, item.actor) or (
                    has_own and is_covered(leaf.cover, item.hlc, item.actor)):
                continue
            stray = self.strays.pop(subkey, None)
            if stray is not None and (item.hlc, item.actor, item.gone) < (stray.hlc, stray.actor, stray.gone):
                item = stray
            if not is_top:
                self.strays[subkey] = item
            elif not item.gone:
                shown.append((subkey, item.value))
        self.value.take(shown)
        return len(items)
