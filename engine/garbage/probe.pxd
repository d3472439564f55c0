from engine.entries.entry cimport Entry
from engine.entries.range_deletes cimport RangeDeletes
from libc.stdint cimport uint32_t, uint64_t


cdef class Probe:
    cdef list sources
    cdef void** source_at              # borrowed from `sources`
    cdef Py_ssize_t source_count
    cdef RangeDeletes range_deletes
    cdef readonly bint complete
    cdef int newest(self, const char* key, uint32_t key_bytes, uint64_t floor_hlc, Entry* out) except -1 nogil
    cdef int read(self, const char* key, uint32_t key_bytes, Entry* out) except -1 nogil
