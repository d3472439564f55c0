from cluster.collections.stream cimport Stream
from libc.stdint cimport int64_t


cdef Py_ssize_t trimmed_roughly(Stream stream, Py_ssize_t surplus, int64_t limit, config) except -1
cdef Py_ssize_t within_limit(Stream stream, Py_ssize_t surplus, int64_t limit, config) except -1
