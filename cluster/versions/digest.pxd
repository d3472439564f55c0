from cluster.versions.row cimport Row
from libc.stdint cimport uint32_t, uint64_t

# The low bits of a digest are of the key alone: so two lists show who has another version of the same key,
# and who lacks it. The other 40 tell versions of one key apart.
cdef enum:
    KEY_BITS = 0xFFFFFF

cdef struct Digested:
    uint64_t digest            # of key and state
    uint64_t newest_hlc        # of any write or annotation that the state knows of
    uint64_t ripe_hlc          # a line above this leaves the record out
    uint64_t next_hlc          # a line above this changes the digest

cdef int digest_row(const char* key, uint32_t key_bytes, const Row* row, uint64_t line_hlc,
                    Digested* out) except -1 nogil
