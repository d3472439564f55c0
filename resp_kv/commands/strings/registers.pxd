from libc.stdint cimport int64_t, uint8_t, uint64_t
from resp_kv.resp.parser cimport Arg

cpdef enum:
    COUNT = 16384
    HEADER_BYTES = 16
    SPARSE_BYTES_MAX = 3000 - HEADER_BYTES         # Redis's default hll-sparse-max-bytes counts the header


cdef class Registers:
    cdef uint8_t[COUNT] values
    cdef public bint is_dense


cdef uint64_t murmur64a(const char* text, Py_ssize_t size) noexcept nogil
cdef bint has_header(const char* text, Py_ssize_t size) noexcept
cdef bytes with_elements(const char* text, Py_ssize_t size, const Arg* elements, Py_ssize_t count)
cdef int64_t estimate_in(const char* text, Py_ssize_t size) except? -1
