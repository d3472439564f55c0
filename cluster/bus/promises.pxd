"""Which answers promise that something is stored. With `appendfsync always` these wait for the sync that
covers it (requests/commits.pyx), and all others pass them. Only the frame decides, not what has led to it.
"""

from cluster.bus.results cimport PAIRED
from cluster.bus.wire cimport ACKNOWLEDGE, APPENDED, BEFORE_SYNC, COMPARED, OUTCOME, VOTED, Header

cdef enum:
    KIND_AT = 8                # in the bytes of a frame
    HEADER_AT = 16
    LEASED = 2                 # the vote that only sends a candidate elsewhere (commits/votes.py)


cdef inline bint is_promise(const char* frame) noexcept:
    cdef char kind = frame[KIND_AT]
    cdef const Header* header = <const Header*>(frame + HEADER_AT)
    if kind == ACKNOWLEDGE or kind == APPENDED or (kind == OUTCOME and header.status == PAIRED):
        return not header.flags & BEFORE_SYNC
    return kind == COMPARED or (kind == VOTED and header.status != LEASED)
