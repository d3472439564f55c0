from cluster.collections.collection cimport Collection
from cluster.collections.ids cimport Ids
from libc.stdint cimport uint64_t


cdef class Stream(Collection):
    cdef public bint exists
    cdef public bytes last_id, deleted_id
    cdef public uint64_t entries_added
    cdef readonly Ids entries
    cdef readonly object groups
    cdef public tuple first_pack       # what trimming with "~" has found out last, or None
    cdef dict orphans                  # name -> Receipts of a group that is not loaded yet, or was destroyed
    cpdef note_state(self)
    cpdef tuple add_at(self, uint64_t now_ms, list words)
    cpdef add(self, bytes id, words)
    cdef bint is_complete(self) noexcept
