from cluster.collections.named cimport Named


cdef class Set(Named):
    cpdef bint add(self, bytes member) except -1


cdef bint is_number(const char* text, Py_ssize_t size) noexcept
