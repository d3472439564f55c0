"""Leaves that arrive after their head.

A coordinator trusts its copy of a large collection while the head is the same (leaves.pyx). But repair and
hints carry records one by one, so the head of a write that only a minority has can arrive before its leaves.
A copy made in between lacks that write. So the copy is dropped when this node's replica stores a leaf with
something new in it.
"""

from cluster.atomic.leaves import MARK
from cluster.atomic.view import BuiltVersion
from cluster.placement.keys cimport SLOTS, is_leaf
from cluster.placement.keys import head_key
from cluster.storage.replica cimport Replica
from cluster.versions.head cimport live_items
from cluster.versions.joining import under
from cluster.versions.row cimport Row
from cluster.versions.state cimport State, from_record, merge
from libc.stdint cimport uint8_t, uint32_t


cdef class WatchedReplica(Replica):
    """Compares the leaves that it stores with the copies in `locks.known`."""

    cdef public object locks
    cdef dict waiting                # stored key -> its leaves that came while a command had the copy
    cdef bint is_applying_own

    def __cinit__(self):
        self.waiting = {}

    cpdef int apply_all(self, list changes) except -1:
        """What this node's own commands write is no news, even if the copy is some commands ahead of it."""
        self.is_applying_own = len(changes) != 0 and type(changes[0]) is BuiltVersion
        try:
            return Replica.apply_all(self, changes)
        finally:
            self.is_applying_own = False

    cdef int store_row(self, const char* key, uint32_t key_bytes, const Row* row) except -1:
        Replica.store_row(self, key, key_bytes, row)
        if <uint8_t>key[0] << 8 < SLOTS and is_leaf(<uint8_t>key[3]) and self.locks is not None and (
                not self.is_applying_own):
            self.note_leaf(key[:key_bytes], row)
        return 0

    cdef int note_leaf(self, bytes leaf, const Row* row) except -1:
        stored = head_key(leaf)
        large = self.locks.known.look(stored)
        if large is None:
            if stored in self.locks.held:
                self.waiting.setdefault(stored, {})[leaf] = None
            return 0
        record = large.leaves.get(number_of(leaf))
        if (record is None or record[-1] != row.value[:row.value_bytes]) and self.has_news(large, leaf):
            self.locks.known.forget(stored)
        return 0

    def tick(self):
        """Look at the copies that commands have given back."""
        for stored, leaves in list(self.waiting.items()):
            large = self.locks.known.look(stored)
            if large is not None or stored not in self.locks.held:
                del self.waiting[stored]
            if large is not None and any([self.has_news(large, leaf) for leaf in leaves]):
                self.locks.known.forget(stored)

    cdef bint has_news(self, large, bytes leaf) except -1:
        """Whether the copy would show other items with this replica's leaf; also if that cannot be told."""
        cdef State here, copied = State()
        if number_of(leaf) == MARK:
            return False
        here, record = self.known(leaf), large.leaves.get(number_of(leaf))
        if record is not None:
            hlc, actor, deadline_ms, tombstone, value = record
            copied = from_record(hlc, actor, deadline_ms, 0, tombstone, value)
        cover = self.cover_of(head_key(leaf))
        return here is None or self.items_of(merge(copied, here), cover) != self.items_of(copied, cover)

    cdef dict cover_of(self, bytes stored):
        """What the head hides. That such items leave a leaf (repair/reaper.py) is no news."""
        cdef State state = self.known(stored)
        return {} if state is None or state.head is None else state.head.cover

    cdef dict items_of(self, State state, dict cover):
        return {} if state.head is None else live_items(under(state.head, cover), self.clock.now_ms)


cdef int number_of(bytes leaf) except -1:
    return <uint8_t>leaf[len(leaf) - 2] << 8 | <uint8_t>leaf[len(leaf) - 1]
