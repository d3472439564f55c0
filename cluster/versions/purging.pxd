from cluster.versions.row cimport Row
from cluster.versions.state cimport State
from libc.stdint cimport uint32_t, uint64_t


cdef bint is_below(const char* key, uint32_t key_bytes, const Row* row, uint64_t line_hlc) except -1
cdef bint is_outlived(const Row* old, uint64_t new_hlc, uint64_t verified_hlc) except -1
cdef tuple credible(State present, State incoming, bint is_refilling, bint is_trusted, uint64_t line_hlc)
cdef State with_only(State state, list siblings)
