from libc.stdint cimport uint32_t

cpdef int leaf_of(bytes subkey, int level, int tag) except -1
cdef uint32_t hash_of(bytes subkey, int tag) except? 0
cdef uint32_t former_hash_of(bytes subkey) except? 0
cdef bint is_entry(bytes subkey, int tag) except -1
cdef int leaf_at(uint32_t folded, int level) except -1
