from libc.stdint cimport int32_t, uint32_t, uint64_t

cdef enum:
    MEMBERS_MAX = 1024


cdef class Silence:
    cdef uint64_t[MEMBERS_MAX] since_ms      # since when an answer is due, 0: none is
    cdef uint64_t[MEMBERS_MAX] tried_ms
    cdef uint64_t[MEMBERS_MAX] refused_ms    # when a read was refused last
    cdef uint64_t[MEMBERS_MAX] busy_ms       # when it was last known to be busy, 0: never
    cdef int32_t[MEMBERS_MAX] work           # what it was busy with: see work.pxd
    cdef uint64_t[MEMBERS_MAX] work_keys     # the filter of that signal
    cdef uint32_t[MEMBERS_MAX] distance_ms   # the round trip, or 0 if it is near (timing/timers.py)
    cdef uint32_t[MEMBERS_MAX] silent_ms, unresponsive_ms      # the timers of these names
    cdef int asked(self, int member, uint64_t now_ms) except -1
    cdef int answered(self, int member) except -1
    cdef bint is_silent(self, int member, uint64_t now_ms) noexcept
    cdef bint was_busy_within(self, int member, uint64_t span_ms, uint64_t now_ms) noexcept
    cdef int refused(self, int member, uint64_t now_ms) except -1
    cdef bint is_refusing(self, int member, uint64_t now_ms) noexcept
    cdef bint is_due(self, int member, uint64_t now_ms) noexcept
