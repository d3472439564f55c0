from cluster.collections.collection cimport Collection
from cluster.collections.ids cimport Ids
from libc.stdint cimport uint64_t

cdef struct FirstPack:
    Py_ssize_t end                     # 0 if it is not known. It holds as long as the other three are equal
    uint64_t removed, entries_max, bytes_max


cdef class Stream(Collection):
    cdef public bint exists
    cdef public bytes last_id, deleted_id
    cdef public uint64_t entries_added
    cdef readonly Ids entries
    cdef readonly object groups
    cdef FirstPack first_pack          # what trimming with "~" has found out last
    cdef dict orphans                  # name -> Receipts of a group that is not loaded yet, or was destroyed
    cpdef note_state(self)
    cdef bint add_at(self, uint64_t now_ms, int rank, list words) except -1
    cpdef trim(self, Py_ssize_t count)
    cpdef add(self, bytes id, words)
    cdef bint is_complete(self) noexcept
