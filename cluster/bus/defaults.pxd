from libc.stdint cimport uint32_t, uint64_t


cdef class Defaults:
    cdef public int read_level, write_level
    cdef public uint32_t read_timeout_ms, write_timeout_ms
    cdef public bint sloppy                  # hints count for levels below a majority, and on request
    cdef public bint sloppy_spread           # at majority levels in spread databases, too
    cdef public bint sloppy_whole            # and in whole ones
    cdef public bint wait_for_sync           # a write counts when it is synced (appendfsync always)
    cdef public bint overlaps_syncs          # the cluster version lets a command's syncs run side by side
    cpdef bint is_short(self, uint64_t timeout_ms) noexcept
