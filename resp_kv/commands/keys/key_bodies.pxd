from cluster.versions.row cimport Row
from libc.stdint cimport int64_t


cdef int64_t deadline_of(const Row* row) except -1
