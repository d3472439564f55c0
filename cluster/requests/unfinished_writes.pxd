from cluster.requests.pending cimport Requests
from cluster.requests.request cimport Sink
from libc.stdint cimport uint64_t


cdef class WritersOwnSink(Sink):
    pass


cdef bint call_at_end(Requests requests, bytes key, uint64_t hlc, then) except -1
