cdef class Locks:
    cdef object env
    cdef public object known           # large collections that belong to such keys
    cdef readonly dict held, running
    cdef readonly Py_ssize_t waiting
    cdef bint has_timer
    cpdef bint acquire(self, execution) except -1
    cdef begin(self, partition)
    cdef end(self, partition)
    cpdef release(self, keys)
