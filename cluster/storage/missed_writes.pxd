from cluster.storage.store cimport Store
from cluster.versions.fields cimport Dot
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State
from cluster.versions.version cimport Version
from libc.stdint cimport uint32_t, uint64_t


cdef State with_write_kept(State state)
cdef Sibling missed_in(State state)
cdef bint has_kept(const Row* there, const Row* row) except -1
cdef bint has_missed(const Row* there, const Row* row) except -1
cdef Dot horizon_in(const Row* row) except *
cdef Version missed_range(bytes key, Dot before, uint64_t after_hlc, Dot dot, uint64_t now_ms)
cdef int find_missed_range(Store store, const char* key, uint32_t key_bytes, uint64_t horizon_hlc,
                           const Row* row) except -1
cdef bytes range_key(bytes key, uint64_t horizon_hlc)
cdef Dot range_start(bytes value, uint64_t horizon_hlc) except *
