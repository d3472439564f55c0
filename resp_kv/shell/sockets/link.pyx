"""One connection between two nodes: bytes in, frames to the coordinator, frames out.

Each node opens one connection to each other node, for its own requests; replies come back on it. So
there are two between any two nodes, and nothing that waits for a sync of the log (acknowledgements)
stands in the way of a request.

Until the handshake (peers.py) is done only its frames are taken, and few bytes of them.

A long frame, such as an entry with a million items, travels in parts: frames of the kind `+`, whose bodies
are its bytes in order. Each has the whole length as its annotation.
"""

from cluster.bus.deadline cimport Waits
from cluster.bus.headers cimport ReplyHeader
from cluster.bus.results cimport PAIRED
from cluster.bus.waits cimport FOR_LOG_WRITE, THIS_NODE, add_wait, subject_of
from cluster.bus.wire cimport (
    ACKNOWLEDGE, APPEND, APPENDED, APPLY, BUNDLE, COMPARE, COMPARED, COMPLETED, CONSULT, CONSULTED, EXECUTE,
    FRAME_BYTES_MAX, GOSSIP, LEASE, OUTCOME, READ, RELAYED, REPLY, SETTLED, SETTLED_YET, STANDING, VERSION,
    VOTED, WRITE, Header, make_frame, take_frame, zero,
)
from cluster.storage.store cimport PREFETCH_MAX
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.string cimport memcpy, memmove
from resp_kv.resp.pool cimport release_block, resize_block

from cluster.bus.wire import LONG_FRAME_BYTES_MAX, BadFrame, may_be_long
from cluster.centre_relay.receiver import NEVER_HELD
from cluster.quorum.failure import Cause, refusal

cdef enum:
    PART = 43                      # +
    HEADER_AT = 16                 # in the bytes of a frame
    SHORT_BYTES = 4096             # such a frame is never split
    STASH_BYTES_MAX = 2 * FRAME_BYTES_MAX

UNSPLIT_BYTES_MAX, PART_BYTES = FRAME_BYTES_MAX, 1 << 20
NOT_READY = refusal("CLUSTERDOWN the coordinator of this key is still starting", Cause.STARTING)
WITHDRAWN = refusal("BUSY the coordinator of this key was running a script")

cdef Py_ssize_t backlog_bytes_max = BACKLOG_BYTES_MAX
cdef Py_ssize_t still_bytes_max = STILL_BYTES_MAX, answers_bytes_max = ANSWERS_BYTES_MAX


def limit_backlog(Py_ssize_t bytes_max):
    """Set the backlog of every link of this process. The other bounds of link.pxd keep their ratio to it."""
    global backlog_bytes_max, still_bytes_max, answers_bytes_max
    backlog_bytes_max = bytes_max
    still_bytes_max = bytes_max * (STILL_BYTES_MAX // BACKLOG_BYTES_MAX)
    answers_bytes_max = bytes_max * (ANSWERS_BYTES_MAX // BACKLOG_BYTES_MAX)


cdef class Link:
    """`peers` hears of greetings, gossip and the end."""

    def __init__(self, peers, bint outgoing, address=None):
        self.peers, self.outgoing, self.address = peers, outgoing, address
        self.member = -1
        self.out = ReplyBuffer()

    def __dealloc__(self):
        release_stash(self)

    cdef int receive(self, const char* text, Py_ssize_t count, Coordinator coordinator) except -1:
        """Bytes just read. Raises BadFrame."""
        cdef Py_ssize_t used
        self.bytes_in += count
        if self.stashed == 0:
            used = self.take(text, count, coordinator)
            return self.keep(text + used, count - used)
        self.keep(text, count)
        used = self.take(self.stash, self.stashed, coordinator)
        self.stashed -= used
        if self.stashed:
            memmove(self.stash, self.stash + used, self.stashed)
        elif self.stash_capacity > 1 << 20:
            release_stash(self)
        return 0

    cdef Py_ssize_t take(self, const char* text, Py_ssize_t count, Coordinator coordinator) except -1:
        """Handle every whole frame; returns how many bytes are done with."""
        cdef Frame[PREFETCH_MAX] frames
        cdef Py_ssize_t at = 0
        cdef int taken = 1, i
        while taken and not self.closed:
            taken = take_frames(text, count, &at, frames)
            if taken > 1 and self.ready and coordinator is not None:
                coordinator.prefetch_frames(frames, taken)
            for i in range(taken):
                if not self.closed:
                    self.frames_in += 1
                    self.handle(&frames[i], coordinator)
        return at

    cdef int handle(self, const Frame* frame, Coordinator coordinator) except -1:
        """Take a frame, unless it has to wait behind one that comes through a relay."""
        if self.receiver is None or self not in self.receiver.queues or frame.kind == PART or (
                <unsigned char>frame.kind in NEVER_HELD):
            return self.dispatch(frame, coordinator)
        self.receiver.hold(self, make_frame(
            frame.kind, &frame.header, frame.key, frame.key_bytes, frame.body, frame.body_bytes))
        return 0

    cdef int dispatch(self, const Frame* frame, Coordinator coordinator) except -1:
        if frame.kind not in (GOSSIP, STANDING, LEASE):
            self.has_news = True
        if is_greeting(frame.kind):
            self.peers.greeted(self, chr(frame.kind), frame.body[:frame.body_bytes])
        elif not self.ready:
            raise BadFrame("a frame before the handshake")
        elif frame.kind == PART:
            self.join_part(frame, coordinator)
        elif frame.kind == GOSSIP:
            self.peers.gossiped(self, dict(frame.header), frame.body[:frame.body_bytes])
        elif is_about_clients(frame.kind):
            if self.member >= 0:
                self.peers.relayed(self, chr(frame.kind), dict(frame.header), frame.key[:frame.key_bytes],
                                   frame.body[:frame.body_bytes])
        elif frame.kind == RELAYED and coordinator is not None and self.member >= 0:
            self.receiver = coordinator.roster.centre_relay.receiver
            coordinator.receive(self.member, self, frame)
        elif frame.kind == EXECUTE and coordinator is not None and 0 < frame.header.request <= self.withdrawn:
            coordinator.decline(self, frame.header.request, WITHDRAWN)
        elif coordinator is not None and self.member >= 0 and self.drops_writes:
            receive_without_log(self, frame, coordinator)
        elif coordinator is not None and self.member >= 0:
            if frame.kind == EXECUTE:
                self.last_command = max(self.last_command, frame.header.request)
            if frame.kind not in (READ, VERSION, CONSULT, CONSULTED, SETTLED_YET, SETTLED):
                self.wrote = True
            coordinator.receive(self.member, self, frame)
        elif coordinator is not None and frame.kind == EXECUTE and not self.peers.has_left(self):
            # Others take a node with an empty disk for alive before it has confirmed the topology.
            coordinator.decline(self, frame.header.request, NOT_READY)
        elif coordinator is not None and frame.kind == COMPARE:
            coordinator.repairer.answers.decline(self, frame.header.request, frame.body[:frame.body_bytes])
        return 0

    cdef int join_part(self, const Frame* part, Coordinator coordinator) except -1:
        """Take a part of a long frame, and handle the frame after its last one. A member whose part has come
        is not silent, although its answers may wait behind the frame. Raises BadFrame."""
        cdef Frame whole
        cdef bytearray text = bytearray() if self.parts is None else self.parts
        if not len(text) + part.body_bytes <= <object>part.header.annotation <= LONG_FRAME_BYTES_MAX:
            raise BadFrame("the parts of a frame are too long")
        text += part.body[:part.body_bytes]
        if coordinator is not None and self.member >= 0:
            coordinator.roster.silence.answered(self.member)
            coordinator.clock.follow(part.header.sent_hlc)
        self.parts = text if <uint64_t>len(text) < part.header.annotation else None
        if self.parts is not None:
            return 0
        if not text or take_frame(text, len(text), &whole) != len(text) or not may_be_long(whole.kind):
            raise BadFrame("the parts of a frame make no long frame")
        return self.handle(&whole, coordinator)

    cdef int keep(self, const char* text, Py_ssize_t count) except -1:
        """Bytes of a frame that is not complete yet."""
        cdef Py_ssize_t wanted = self.stashed + count, capacity = max(self.stash_capacity, 4096)
        if count == 0 or self.closed:
            return 0
        if wanted > (<Py_ssize_t>STASH_BYTES_MAX if self.ready else <Py_ssize_t>STRANGER_BYTES_MAX):
            raise BadFrame("a frame is too long")
        if wanted > self.stash_capacity:
            while capacity < wanted:
                capacity *= 2
            self.stash = resize_block(self.stash, &self.stash_capacity, capacity, self.stashed)
        memcpy(self.stash + self.stashed, text, count)
        self.stashed += count
        return 0

    def feed(self, bytes text, Coordinator coordinator=None):
        """Take in bytes as if they had come from a socket (tests)."""
        self.receive(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text), coordinator)

    cdef bint add(self, bytes frame) except -1:
        """False: it cannot take more, or the frame is so long that the other side would hang up."""
        if self.closed or self.is_full():
            return False
        if PyBytes_GET_SIZE(frame) > LARGE_FRAME_BYTES:
            self.largest_bytes = max(self.largest_bytes, PyBytes_GET_SIZE(frame))
        if PyBytes_GET_SIZE(frame) > SHORT_BYTES and len(frame) > UNSPLIT_BYTES_MAX:
            return self.add_in_parts(frame)
        self.out.pass_on(PyBytes_AS_STRING(frame), PyBytes_GET_SIZE(frame))
        self.fresh_bytes += PyBytes_GET_SIZE(frame)
        self.frames_out += 1
        return True

    cdef bint add_in_parts(self, bytes frame) except -1:
        cdef Header header
        cdef bytes part
        cdef Py_ssize_t start, size = len(frame), part_bytes = PART_BYTES
        if size > LONG_FRAME_BYTES_MAX or not may_be_long(frame[KIND_AT]):
            return False
        zero(&header)
        header.annotation = size
        for start in range(0, size, part_bytes):
            part = make_frame(PART, &header, b"", 0, <char*>frame + start, min(part_bytes, size - start))
            self.out.pass_on(part, len(part))
            self.fresh_bytes += len(part)
            self.frames_out += 1
        return True

    cdef int put_clock(self, uint64_t hlc) except -1:
        """Put a later clock into the fresh frames that tell of stored data, unless they are spooled."""
        cdef Py_ssize_t at = max(self.out.size - self.fresh_bytes, 0), length
        cdef Frame frame
        while at < self.out.size:
            try:
                length = take_frame(self.out.start + at, self.out.size - at, &frame)
            except BadFrame:               # its receiver deals with that
                break
            if length == 0:
                break
            if frame.kind == PART or frame.kind in (
                    APPEND, APPENDED, APPLY, COMPLETED, VOTED, WRITE, BUNDLE, ACKNOWLEDGE, VERSION, CONSULTED,
                    EXECUTE, REPLY, COMPARE, COMPARED, RELAYED):
                (<Header*>(self.out.start + at + HEADER_AT)).sent_hlc = hlc
            at += length
        return 0

    def hold_up(self, uint64_t ms):
        """A write of the log has taken so long: add that to the wait that each unsent reply reports. If some
        of the output has left or is spooled, it is not known where a frame begins, and nothing changes."""
        cdef Py_ssize_t at = 0, length
        cdef ReplyHeader* header           # an outcome has the field in the same place
        cdef Frame frame
        cdef Waits waits
        if self.outgoing or self.closed or self.out.spooled or self.bytes_out != self.drained_bytes_out:
            return
        while at < self.out.size:
            try:
                length = take_frame(self.out.start + at, self.out.size - at, &frame)
            except BadFrame:               # its receiver deals with that
                return
            if length == 0:
                return
            if frame.kind == REPLY or (frame.kind == OUTCOME and frame.header.status != PAIRED):
                header = <ReplyHeader*>(self.out.start + at + HEADER_AT)
                waits = Waits(0, [header.longest_wait, 0, 0], 0)
                add_wait(&waits, subject_of(FOR_LOG_WRITE, THIS_NODE), ms)
                header.longest_wait = waits.longest[0]
            at += length

    def carry(self, bytes frame):
        """Return the bytes that would leave for a frame, or None if the link refuses it (tests)."""
        return self.out.take() if self.add(frame) else None

    cpdef bint is_full(self) noexcept:
        """Whether it takes no more: the other side does not read, or it is far and nobody waits for it.

        Its member then counts as lost, so a large write must not fill the link by itself."""
        cdef Py_ssize_t unsent = self.out.unsent()
        if not self.outgoing:
            return unsent > ALL_ANSWERS_BYTES_MAX
        return unsent > still_bytes_max and (
            self.still_looks >= STILL_LOOKS_MAX or unsent > ALL_REQUESTS_BYTES_MAX
            or (self.far and unsent > still_bytes_max + LARGE_FRAMES_MAX * self.largest_bytes))

    cdef bint lags(self) noexcept:
        """Whether clients that write have to wait until it has taken more: half of what made them wait has to
        leave. Nobody waits for a peer that reads no more, nor for another data centre: what does not get
        there at once is told later, as hints are."""
        cdef Py_ssize_t most = backlog_bytes_max // 2 if self.is_slow else backlog_bytes_max
        return (self.out.unsent() > most and self.outgoing and not self.closed and not self.far
                and self.still_looks < STILL_LOOKS_MAX)

    cdef int look(self) noexcept:
        """Now and then: whether anything has left since the last time. Looks are counted and not seconds, in
        which this node itself may have stood still."""
        if self.bytes_out != self.seen_bytes_out or not self.out.unsent():
            self.seen_bytes_out, self.still_looks = self.bytes_out, 0
        elif self.still_looks < STILL_LOOKS_MAX:
            self.still_looks += 1
        if self.out.unsent() <= LARGE_FRAME_BYTES:
            self.largest_bytes = 0
        if self.stashed == 0:
            release_stash(self)
        return 0

    cdef bint reads(self) noexcept:
        """Whether more may be read from it: no requests while many answers are unsent. Answers always, or two
        nodes could wait for each other."""
        return self.outgoing or self.out.unsent() <= answers_bytes_max

    @property
    def has_backlog(self):
        return self.out.unsent() > backlog_bytes_max // 2

    @property
    def unsent_bytes(self):
        return self.out.unsent()

    @property
    def buffer_bytes(self):
        return self.out.capacity + self.stash_capacity + (0 if self.parts is None else len(self.parts))


cdef void release_stash(Link link) noexcept:
    release_block(link.stash, link.stash_capacity)
    link.stash, link.stash_capacity = NULL, 0


cdef int take_frames(const char* text, Py_ssize_t count, Py_ssize_t* at, Frame* frames) except -1:
    """Split up to PREFETCH_MAX whole frames, and move `at` behind them. Raises BadFrame for the first
    one only: those before a bad one count, however the bytes came."""
    cdef Py_ssize_t length
    cdef int taken = 0
    try:
        while taken < PREFETCH_MAX:
            length = take_frame(text + at[0], count - at[0], &frames[taken])
            if length == 0:
                break
            at[0] += length
            taken += 1
    except BadFrame:
        if taken == 0:
            raise
    return taken


cdef inline bint is_greeting(char kind) noexcept:
    """Whether a frame belongs to the handshake (peers.py). Asked for every frame: no object is made."""
    return kind == b'H' or kind == b'I' or kind == b'C' or kind == b'J' or kind == b'E'


cdef inline bint is_about_clients(char kind) noexcept:
    """Messages between them (relay.py), those that wait for keys (resp_kv/routing/blocking/waiters.py), that
    theirs have to go elsewhere, and where Sentinels send them."""
    return kind == b'Z' or kind == b'B' or kind == b'L' or kind == b'Q' or kind == b'S' or kind == b's'


cdef int receive_without_log(Link link, const Frame* frame, Coordinator coordinator) except -1:
    """Take a request while the log cannot be written. A write or a vote that comes again might be
    acknowledged from memory, so these are lost, as on the way."""
    if frame.kind == COMPARE:
        coordinator.repairer.answers.decline(link, frame.header.request, frame.body[:frame.body_bytes])
    elif frame.kind in (READ, CONSULT, EXECUTE, LEASE, STANDING, SETTLED_YET, SETTLED):
        if frame.kind == EXECUTE:
            link.last_command = max(link.last_command, frame.header.request)
        coordinator.receive(link.member, link, frame)
    return 0
