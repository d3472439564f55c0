from engine.files.disk cimport File
from libc.stdint cimport int64_t, uint32_t, uint64_t


cdef class BriefWait:
    cdef bint is_allowed
    cdef int64_t credit_ns             # of the owner's idle time, which waits use up
    cdef readonly uint64_t pause_ns    # that most reads need
    cdef uint32_t skips, skips_left    # misses that do not wait, after a wait in vain
    cdef readonly uint64_t served, in_vain
    cpdef int allow(self, uint64_t idle_ns) noexcept
    cdef int64_t read(self, File file, char* out, size_t count, uint64_t offset) except -2 nogil
    cdef bint begin(self) noexcept nogil
    cdef int64_t wait_for(self, File file, char* out, size_t count, uint64_t offset) except -2 nogil
    cdef void note_served(self, bint at_first_try) noexcept nogil
    cdef void note_in_vain(self) noexcept nogil
