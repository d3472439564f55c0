cimport cython
from cluster.quorum.need cimport Need
from libc.stdint cimport uint32_t


@cython.final
cdef class Tally:
    cdef readonly Need need
    cdef readonly uint32_t open, acks, refused, older, beside, fenced
    cdef readonly uint32_t bound, heard, unsynced
    cdef readonly uint32_t hint_open, hinted, own_hints
    cpdef bint enough(self) noexcept
    cpdef bint hopeful(self) noexcept
    cpdef bint over(self) noexcept
    cpdef uint32_t missing(self, uint32_t everywhere) noexcept
    cpdef int ask(self, uint32_t positions) noexcept
    cpdef int take(self, uint32_t positions) noexcept
    cpdef int refuse(self, uint32_t positions) noexcept
    cpdef int lose(self, uint32_t positions) noexcept
    cpdef int lose_unsynced(self, uint32_t positions) noexcept
    cpdef int begin(self) noexcept
