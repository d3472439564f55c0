from cluster.storage.store cimport Walk
from cluster.versions.parcels cimport Buffer
from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cdef enum:
    LEAVES = 64                # of a slot


cdef class Summary(Walk):
    cdef int first_slot, slots
    cdef readonly uint64_t records
    cdef uint64_t* leaves
    cdef uint64_t* ripe
    cdef uint64_t* found           # one bit a leaf: it has records
    cdef uint64_t* covered         # one bit a leaf: in the ranges
    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil


cdef class Tree:
    cdef readonly int partition, first_slot, slots
    cdef readonly uint64_t line_hlc
    cdef uint64_t* leaves
    cdef uint64_t* sums            # of the leaves of each slot
    cdef uint64_t* ripe            # the least ripe_hlc of each slot's records
    cdef uint64_t* dirty           # one bit a leaf: the Replica's, for these slots
    cdef list ranges_of(self, Summary summary)
    cdef bint is_small_gap(self, int first, int end) except -1


cdef class Gather(Walk):
    cdef uint64_t* known           # ascending
    cdef uint64_t* known_keys      # their bits of the key, ascending
    cdef Py_ssize_t known_count
    cdef bint wants_known, wants_all, holds_back, packs
    cdef size_t parcel_bytes_max, digests_max
    cdef size_t weight             # of the parcel: its bytes, with young records counted as less
    cdef uint64_t young_hlc
    cdef Buffer found, parcel_buffer
    cdef readonly uint64_t packed, held, oldest_hlc
    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil
