from cluster.requests.pending cimport Requests
from cluster.requests.request cimport Request


cdef int note_successor(Requests requests, Request request) except -1
cdef int end_with_successor(Requests requests, Request request) except -1
