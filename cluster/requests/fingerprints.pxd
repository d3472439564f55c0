from cluster.requests.request cimport Sink
from cluster.versions.row cimport Row
from libc.stdint cimport uint64_t


cdef struct Fingerprint:
    uint64_t hlc
    uint64_t digest                        # 0 if the key has no value


cdef class FingerprintSink(Sink):
    cdef int take(self, Fingerprint fingerprint) except -1


cdef Fingerprint fingerprint_of(const Row* head, uint64_t now_ms) noexcept
