cdef void close_soon(int fd) noexcept nogil
