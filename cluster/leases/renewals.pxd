from cluster.bus.headers cimport LeaseHeader
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment

cdef enum:
    PAIR_BYTES = 8                         # of one partition in the body of a frame


cdef class Renewals:
    cdef Environment env
    cdef public bint is_large              # the cluster has many members
    cdef public object on_notices          # takes a member and its notices
    cdef dict sent, granted                # by grantor: the last request's body, and (digest, body) of grants
    cdef dict received                     # by holder: (digest, body) of its last request
    cdef dict notices                      # by grantor of the last renewal: what waits for the next
    cdef bytes request_in(self, int member, const LeaseHeader* header, const Frame* frame)
    cdef int answer(self, object link, LeaseHeader header, bytes grants) except -1
    cdef bytes grants_in(self, int member, const LeaseHeader* header, const Frame* frame)


cdef inline int request_number(int member, bint is_shared) noexcept:
    """Name a request without a tuple, of which a renewal would make hundreds."""
    return member << 1 | is_shared
