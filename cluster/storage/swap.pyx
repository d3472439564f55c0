"""Where a cluster's node keeps its working copy of a collection that is too large for memory.

A leader runs commands on a copy of the whole collection: its leaves, and the value made from them
(atomic/leaves.pyx). Here that copy lies in the node's own store instead. The value gets paged trees, as on a
single node, and each leaf is one more record. Both behave as they do in memory, so the rules about when a
copy may be trusted do not change. Reads wait for the disk, and changes are written at the end of the turn.

    prefix = area:u8 | a byte of the id | 0 | 0 | tag | id:u64        the rest as in item_records.pyx

The areas 0xD0 to 0xDF belong to no slot, so nothing here is replicated. A process uses one of them, and drops
what earlier processes have left in the others.
"""

from collections.abc import MutableMapping
from struct import Struct

from cluster.errors import StoreError
from cluster.paging cimport directory
from cluster.storage.residents cimport Resident, Residents
from cluster.storage.shared cimport Shared

AREAS = range(0xD0, 0xE0)
LEAVES_MAX = 1 << 15
RECORD = Struct("<QQQ?")           # hlc, actor, deadline, tombstone; the value follows


cdef class Swap(Resident):
    """The records of one copy. `unwritten` are the leaves of this turn, by number."""

    cdef dict unwritten

    def __init__(self, Residents residents, bytes prefix):
        Resident.__init__(self, residents, prefix)
        self.unwritten = {}
        for tree in self.trees:
            directory.clear(tree)

    cdef bint is_synchronous(self) except -1:
        return True

    cdef bint evict(self, bint between_commands) except -1:
        return False

    cdef int save(self) except -1:
        """The value takes its own changes back where it must, so all that the trees have is written."""
        if self.changes:
            self.write_changes({})
        for number, record in list(self.unwritten.items()):
            self.write_item(c"l", number, b"", RECORD.pack(*record[:-1]) + record[-1])
            del self.unwritten[number]
        return Resident.save(self)

    def leaf(self, number):
        if number in self.unwritten:
            return self.unwritten[number]
        text = self.read_item(c"l", number, b"")
        if text is None:
            raise self.mismatch()
        return (*RECORD.unpack_from(text), text[RECORD.size:])

    def put_leaf(self, number, tuple record):
        self.unwritten[number] = record
        self.activate()

    @property
    def is_sound(self):
        return not self.is_damaged


class SwappedLeaves(MutableMapping):
    """{number: record} of the leaves of a copy, which lasts as long as this object. `bytes` is the size of
    the leaves as they were first put."""

    def __init__(self, swap, abandoned):
        self.swap, self.abandoned, self.bytes = swap, abandoned, 0
        self.present, self.last = bytearray(LEAVES_MAX), (None, None)

    def __del__(self):
        self.abandoned.append(self.swap)

    def __contains__(self, number):
        return number < LEAVES_MAX and self.present[number] == 1

    def __getitem__(self, number):
        if number not in self:
            raise KeyError(number)
        if self.last[0] != number:
            self.last = number, self.swap.leaf(number)
        return self.last[1]

    def __setitem__(self, number, record):
        self.bytes += 0 if self.present[number] else len(record[-1])
        self.present[number], self.last = 1, (number, record)
        self.swap.put_leaf(number, record)

    def __delitem__(self, number):
        self.present[number] = 0

    def __iter__(self):
        return iter([number for number in range(LEAVES_MAX) if self.present[number]])

    def __len__(self):
        return self.present.count(1)


cdef class SwapArea:
    """The copies of one process."""

    cdef Shared shared
    cdef int area
    cdef list abandoned

    def __init__(self, Shared shared):
        self.shared, self.abandoned = shared, []
        store, ranges = shared.store, [(bytes([area]), bytes([area + 1])) for area in AREAS]
        left = [bounds for bounds in ranges if next(store.scan(*bounds), None) is not None]
        free = [bounds for bounds in ranges if bounds not in left and not store.dropping(*bounds)]
        self.area = free[0][0][0] if free else 0
        try:
            if left:
                store.drop(left)
        except StoreError:                 # the disk is full: the next start tries again
            pass

    def take(self, value):
        """Give an empty value paged trees, and return the empty leaves that belong to it. None if no area is
        free, which takes many starts in a row on a full disk."""
        if not self.area:
            return None
        id = self.shared.clock.stamp().to_bytes(8, "big")
        cdef Swap swap = Swap(self.shared.residents, bytes([self.area, id[5], 0, 0]) + value.tag + id)
        self.shared.residents.hold(swap)
        value.attach(swap.trees)
        value.resident = swap
        return SwappedLeaves(swap, self.abandoned)

    def has_room(self):
        """Return False while memory is full of writes and a flush is awaited."""
        try:
            return self.shared.store.has_room()
        except StoreError:                 # none will come
            return True

    def tick(self, cache_bytes):
        """Set the budget of the loaded pages, and delete abandoned copies. No command may be running."""
        cdef Swap swap
        self.shared.residents.cache.bytes_max = cache_bytes
        while self.abandoned:
            swap = self.abandoned[-1]
            if swap.trees is not None:
                swap.close()
            try:
                self.shared.store.delete_range(
                    swap.prefix, swap.prefix + b"\xff", 0, self.shared.clock.stamp(), 0)
            except StoreError:
                return
            self.abandoned.remove(swap)
