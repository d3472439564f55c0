from cluster.versions.sibling cimport Unwrapped
from libc.stdint cimport int64_t
from resp_kv.commands.call cimport Call


cdef int find_string(Call call, Py_ssize_t index, Unwrapped* string) except -1
cdef int read_string(Call call, Unwrapped* string) except -1
cdef bint is_too_long(Call call, int64_t value_bytes) except -1
cdef bint clamp_range(int64_t* start, int64_t* end, int64_t length) noexcept
