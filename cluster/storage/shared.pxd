from cluster.storage.store cimport Store
from cluster.versions.hlc cimport Clock
from libc.stdint cimport int64_t, uint8_t, uint64_t


cdef class Shared:
    cdef public Store store
    cdef public Clock clock
    cdef public uint64_t actor
    cdef public int64_t pair_bytes_max
    cdef public int siblings_max, clock_entries_max
    cdef public int packed_items_max, packed_bytes_max
    cdef readonly object field_schedule
    cdef public object residents           # the Residents
    cdef public bint synchronous           # the command that runs now waits for the disk itself
    cdef public tuple shown
    cdef public uint64_t hits, misses, expired, writes
    cdef uint8_t* stored
