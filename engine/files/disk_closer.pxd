cdef void close_soon(int fd) noexcept nogil
cdef void close_in_steps(int fd) noexcept nogil
