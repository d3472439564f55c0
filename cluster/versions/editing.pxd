from cluster.versions.head cimport Head
from libc.stdint cimport uint8_t, uint64_t

cdef enum:
    DEAD = 1                   # in place of a timestamp

cpdef tuple edit(tuple record, Head head, list changes, set added, uint64_t line_hlc)
cpdef uint64_t added_at(tuple record, uint8_t tag, bytes subkey, dict cover) except? 0
