cdef class LoopView:
    cdef object loop                               # keeps `uv_loop` alive
    cdef void* uv_loop                             # NULL: the loop cannot be asked
    cdef int fd
    cdef int (*backend_timeout)(void*) noexcept
    cdef void (*update_time)(void*) noexcept
    cpdef bint is_idle(self) noexcept
