cdef char* resize_block(char* start, Py_ssize_t* capacity, Py_ssize_t wanted, Py_ssize_t kept) except NULL
cdef void release_block(char* start, Py_ssize_t capacity) noexcept
cdef bint has_spare(Py_ssize_t wanted) noexcept
