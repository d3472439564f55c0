from cluster.collections.collection cimport Collection
from cluster.collections.ids cimport Ids
from libc.stdint cimport uint64_t

cdef enum:
    ID_BYTES = 16
    STATE_BYTES = 40
    LENGTH_BYTES = 4                   # before each word of an entry

cdef struct FirstPack:
    Py_ssize_t end                     # 0 if it is not known. It holds as long as the other three are equal
    uint64_t removed, entries_max, bytes_max


cdef class Consumer:
    cdef public bytes name
    cdef public object seen_ms, active_ms
    cdef readonly Ids pending


cdef class Pending:
    cdef readonly Consumer consumer
    cdef readonly object delivered_ms, count


cdef class Group:
    cdef public bytes name, last_id, floor
    cdef public object entries_read, receipts
    cdef public Ids pending, missed
    cdef public dict consumers
    cdef bytes prefix                  # its name as the subkeys of its parts have it


cdef class Stream(Collection):
    cdef public bint exists
    cdef public bytes last_id, deleted_id
    cdef public uint64_t entries_added
    cdef readonly Ids entries
    cdef readonly dict groups
    cdef FirstPack first_pack          # what trimming with "~" has found out last
    cdef dict orphans                  # name -> Receipts of a group that is not loaded yet, or was destroyed
    cpdef note_state(self)
    cdef int add_entry(self, bytes id, bytes entry) except -1
    cpdef trim(self, Py_ssize_t count)
    cpdef bint acknowledge(self, Group group, bytes id) except -1
    cdef bint is_complete(self) noexcept


cdef uint64_t own_counter(uint64_t counter, int rank) noexcept
cdef bytes subkey_of(bytes id)
cdef bytes encoded_state(bytes last_id, uint64_t entries_added, bytes deleted_id)
