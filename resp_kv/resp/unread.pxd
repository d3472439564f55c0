cdef class Unread:
    cdef char* start
    cdef Py_ssize_t at, size, capacity     # bytes [at, size) are left
    cdef object spool                      # or all that are left lie there
    cdef Py_ssize_t spooled                # how many
    cdef void* mapping
    cdef size_t mapping_bytes
    cdef int add(self, const char* text, Py_ssize_t count) except -1
    cdef const char* open(self, Py_ssize_t count) except? NULL
    cdef int use(self, Py_ssize_t count) except -1
    cdef Py_ssize_t left(self) noexcept
    cdef int stow(self, Py_ssize_t kept_max) except -1
    cdef int unspool(self) except -1
    cdef int resize(self, Py_ssize_t capacity) except -1
    cdef void unmap(self) noexcept
