cdef class Locks:
    cdef object env
    cdef readonly dict held, running
    cdef readonly Py_ssize_t waiting
    cdef bint has_timer
    cpdef bint acquire(self, dict keys) except -1
    cpdef bint wait(self, execution) except -1
    cdef int count(self, partition, int change) except -1
    cpdef int release(self, dict keys) except -1
