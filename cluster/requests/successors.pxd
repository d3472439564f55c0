from cluster.requests.pending cimport Requests
from cluster.requests.request cimport Request


cdef Request note_successor(Requests requests, Request request)
cdef int end_with_successor(Requests requests, Request request) except -1
