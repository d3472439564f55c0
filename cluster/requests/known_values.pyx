"""A replica does not send a leader in another data centre the value that this has already.

Without a read lease, as at EACH_QUORUM, a leader reads a key from the replicas before each command. Its READ
*offers* the dot and a digest of its own value. A replica that has the same answers with the status SAME and
all of its version but the value. Any other answers as usual, so an offer never costs a round trip.

The dot alone is not enough, since replicas may hold different merges under one dot.
"""

from hashlib import blake2b

from cluster.bus.wire cimport check_row
from libc.stdint cimport uint64_t

from cluster.bus.wire import BadFrame

cdef enum:
    OFFERED_BYTES_MIN = 256
    OFFERED_BYTES_MAX = 64 << 10           # a read does not hold a longer value in memory while it waits


cdef int offer_value(Read request, Header* question) except -1:
    """Name what a read has found so far in the header of its READ. A read offers only one value, however
    often it asks."""
    if not request.found or request.value is None:
        return 0
    if request.offered is None and OFFERED_BYTES_MIN <= len(request.value) <= OFFERED_BYTES_MAX:
        request.offered = request.value
    if request.offered is request.value:
        question.hlc, question.actor = request.hlc, request.actor
        question.annotation = digest_of(request.offered)
    return 0


cdef bint is_offered(const Header* question, const Row* row) except -1:
    """Return whether the sender of a READ has the value of this version."""
    return (question.hlc == row.hlc and question.actor == row.actor and row.value_bytes <= OFFERED_BYTES_MAX
            and question.annotation == digest_of(row.value[:row.value_bytes]))


cdef int take_offered(Read request, Row* row) except -1:
    """Give the version of an answer with the status SAME its value. Raises BadFrame."""
    if request.offered is None:
        raise BadFrame("a replica leaves out a value that was not offered")
    row.value, row.value_bytes = request.offered, len(request.offered)
    return check_row(request.key, len(request.key), row)


cdef uint64_t digest_of(bytes value) except? 0:
    return int.from_bytes(blake2b(value, digest_size=8).digest())
