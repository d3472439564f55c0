from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint32_t, uint64_t


cdef class ChangedKeys:
    cdef dict heeded                       # stored key -> how many want to hear when it changes
    cdef uint32_t[256] heeds               # how many such keys there are, by their bucket
    cdef readonly dict changed             # those that have, until `take_changed`
    cdef readonly dict touched             # all that was written until `take_touched`; None: nobody asks
    cdef readonly dict open_parts          # stored key -> (hlc, state) of the parts that have no deadline
    cdef int note_write(self, const char* key, uint32_t key_bytes, const Row* row) except -1
    cdef int note_sweep_of(self, int database, uint64_t hlc) except -1
