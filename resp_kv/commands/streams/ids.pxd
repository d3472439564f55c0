from libc.stdint cimport uint64_t

cdef enum:
    SHOWN_BYTES_MAX = 41


cdef Py_ssize_t write_id(char* text, const char* id) noexcept
cdef bytes id_of(uint64_t milliseconds, uint64_t counter)
cdef uint64_t number_in(const char* text, Py_ssize_t size) except? 0
cpdef bytes shown(bytes id)
cpdef bytes parsed(bytes text, uint64_t missing=*, bint strict=*)
cpdef bytes following(bytes id)
cpdef bytes bound(bytes text, bint is_end)
