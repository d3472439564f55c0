"""Blind writes of one key in one pipeline: they are under way together, and keep their order.

A write that meets something newer is stamped again, and would then pass its successor. But that replaces it
anyway. So it counts as written just before its successor, and ends as that one does.
"""

from cluster.bus.results cimport NO_QUORUM, OPEN, OVERTAKEN, SUCCESS
from cluster.requests.request cimport Request, Sink

from cluster.quorum import outcome
from cluster.quorum.failure import of_stored_write


cdef Write note_successor(Requests requests, Write request):
    """A blind write begins; its sink says which one it follows. Return that one if it is still open."""
    request.sink.write_id = request.id
    cdef Write earlier = requests.find(request.sink.follows_id) if request.sink.follows_id else None
    if earlier is None or earlier.result != OPEN:
        return None
    if earlier.level == request.level and earlier.flags == request.flags:
        earlier.successor = request
    return earlier


cdef int end_with_successor(Requests requests, Write request) except -1:
    """In place of another round, for a write that has a successor."""
    cdef Write later = request.successor
    cdef Sinks both
    while later.result == OVERTAKEN:       # it ends with its own successor
        later = later.successor
    if later.result == SUCCESS:
        return requests.finish(request, SUCCESS, None)
    if later.result != OPEN:
        return requests.finish(request, NO_QUORUM, outcome.no_quorum(requests.roster, request, True))
    both = Sinks.__new__(Sinks)
    both.sinks = sinks_of(request)
    both.sinks += sinks_of(later)
    requests.abandon_stamp(request)
    later.sink, request.sink, request.result = both, None, OVERTAKEN
    return requests.forget(request) if request.tally.over() else 0


cdef class Sinks(Sink):
    """Of writes of one key that end as the last of them does; the earliest first. Replicas may hold the
    earlier ones, even if nothing was done of the last."""

    cdef list sinks

    cdef int done(self, Request request) except -1:
        cdef Sink sink
        if request.text is not None:
            request.text = of_stored_write(request.text)
        for sink in self.sinks:
            sink.done(request)
        return 0


cdef list sinks_of(Write request):
    return (<Sinks>request.sink).sinks if type(request.sink) is Sinks else [request.sink]
