from libc.stdint cimport uint64_t


cdef int note_blocking_read(uint64_t began_ns) except -1
cdef uint64_t blocked_ns() noexcept
cdef uint64_t blocked_within_ns(uint64_t span_ns) except? 0
