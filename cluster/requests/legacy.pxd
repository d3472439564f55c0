from cluster.requests.pending cimport Requests
from libc.stdint cimport uint64_t


cdef bint call_at_end(Requests requests, bytes key, uint64_t hlc, then) except -1
