"""The frames that ask for read leases and grant them, which are most of what nodes send by the clock.

    LEASE     body: (partition u32, since u32)*     key: notices of commit logs (commits/logs.pyx)
    GRANTED   body: (partition u32, number u32)*

Two things make them cheaper:

Bodies seldom change, so a distant request names its body by a digest and leaves a repeated one out.
It also names the grants that the holder has got last, and the answer leaves those out if they are the same.
That is mere compression, since each side treats the full body as if it had come. A replica that does not know
a request answers with no grants and no digest, and gets the body next time.

In a large cluster, a leader's notices of its progress wait for the next request to the same follower.
"""

from hashlib import blake2b

from cluster.bus.headers cimport clear_header
from cluster.bus.wire cimport COMPLETED, GRANTED, LEASE, SHARED, Header, make_frame
from libc.stdint cimport uint64_t

from cluster.bus.wire import frame_of

LARGE_CLUSTER = 6              # members
cdef tuple UNKNOWN = (0, b"")


cdef class Renewals:
    def __init__(self, Environment env):
        self.env = env
        self.sent, self.granted, self.received, self.notices = {}, {}, {}, {}

    def use_document(self, document):
        self.is_large = len(document.present) >= LARGE_CLUSTER

    # -- the holder ---------------------------------------------------------------------------

    def ask(self, dict asked, dict lengths, uint64_t now_ms, bint is_renewal):
        """Send a request for each `request_number`, with its pairs in `asked` and its length in `lengths`.
        A renewal has all the leases that are wanted, and any other call only some."""
        cdef LeaseHeader header
        cdef dict notices = self.notices if is_renewal else {}
        cdef int request
        for request, pairs in asked.items():
            member, body = request >> 1, b"".join(pairs)
            clear_header(&header)
            header.asked_ms, header.length_ms = now_ms, lengths.get(request, 0)
            header.flags = SHARED if request & 1 else 0
            if header.length_ms and is_renewal:
                header.request_digest = digest_of(body)
                header.grants_digest = self.granted.get(member, UNKNOWN)[0]
                if self.sent.get(member) == body:
                    body = b""
                else:
                    self.sent[member] = body
            self.env.send(member, lease_frame(self.env, LEASE, &header, notices.pop(member, b""), body))
        for member, body in notices.items():
            if body:
                self.env.send(member, frame_of(chr(COMPLETED), body=body))
        if is_renewal:
            self.notices = {request >> 1: b"" for request in asked} if self.is_large else {}

    def carries(self, int member, bytes notices):
        """Return whether these notices go to a member with the next renewal."""
        if member not in self.notices:
            return False
        self.notices[member] += notices
        return True

    cdef bytes grants_in(self, int member, const LeaseHeader* header, const Frame* frame):
        if header.request_digest and not header.grants_digest:
            self.sent.pop(member, None)
        return full_body(self.granted, member, header.grants_digest, frame)

    # -- a replica ----------------------------------------------------------------------------

    cdef bytes request_in(self, int member, const LeaseHeader* header, const Frame* frame):
        """Return the pairs of a request, and hand on its notices."""
        if frame.key_bytes:
            self.on_notices(member, frame.key[:frame.key_bytes])
        return full_body(self.received, member, header.request_digest, frame)

    cdef int answer(self, object link, LeaseHeader header, bytes grants) except -1:
        """`header` is that of the request, with the length that is granted."""
        cdef uint64_t known = header.grants_digest
        header.grants_digest = digest_of(grants) if header.request_digest and grants else 0
        return self.env.answer(link, lease_frame(
            self.env, GRANTED, &header, b"", b"" if 0 != known == header.grants_digest else grants))


cdef bytes full_body(dict last, int member, uint64_t digest, const Frame* frame):
    """Return the body that a frame has or names, or an empty one if that is not the member's `last`."""
    cdef bytes body = frame.body[:frame.body_bytes]
    if not digest:
        return body
    if body:
        last[member] = digest, body
    known, body = last.get(member, UNKNOWN)
    return body if known == digest else b""


cdef uint64_t digest_of(bytes body) except 0:
    return int.from_bytes(blake2b(body, digest_size=8).digest()) or 1


cdef bytes lease_frame(Environment env, char kind, LeaseHeader* header, bytes notices, bytes pairs):
    header.sent_hlc = env.clock.last
    return make_frame(kind, <Header*>header, notices, len(notices), pairs, len(pairs))
