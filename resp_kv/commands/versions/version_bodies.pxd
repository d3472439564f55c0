from cluster.versions.row cimport Row
from libc.stdint cimport uint64_t
from resp_kv.resp.writer cimport ReplyBuffer

cdef bint is_there(const Row* row, uint64_t now_ms) except -1
cdef bint holds_collection(const Row* row, uint64_t now_ms) except -1
cdef int write_versions(ReplyBuffer out, const Row* row, uint64_t now_ms) except -1
cdef int write_context(ReplyBuffer out, uint64_t hlc, uint64_t actor) except -1
