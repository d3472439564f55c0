from cluster.storage.store cimport Store
from cluster.versions.hlc cimport Clock
from libc.stdint cimport int64_t, uint8_t, uint64_t

cdef struct Lookups:                       # of keys, by commands that read
    uint64_t hits, misses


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
    cdef public uint64_t expired, writes
    cdef Lookups lookups
    cdef Lookups cache_lookups             # those in caches, without clients that have CLIENT NO-TOUCH
    cdef uint8_t[256] is_cache             # by physical database
    cdef uint8_t* stored


cdef inline void add_lookups(Lookups* lookups, Py_ssize_t found, Py_ssize_t count) noexcept:
    lookups.hits += found
    lookups.misses += count - found
