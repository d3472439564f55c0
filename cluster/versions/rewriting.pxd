from cluster.versions.expiry cimport Expiry
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t

cdef bint rewrite(Version version, const Row* there, bint adds, uint64_t now_ms) except -1
cdef bint retime(Version version, uint64_t deadline_ms) except -1
cdef bint annotate_only(Version version, Expiry expiry, uint64_t annotation, uint64_t now_ms) except -1
cdef uint64_t later_annotation(const Row* there, const Row* row) except? 0
