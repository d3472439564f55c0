"""Serves cluster version 4, where no node reports what is settled. A read of a majority then shows a plain
write that only a minority has once that write has ended.

A key has a coordinator in each data centre, and several in one centre while a link is cut. So the other
replicas may turn such a write down. It then gets a new stamp (overtaking.pyx), and a client that was shown it
would see it take effect twice. Only the node that has stamped it knows. The read therefore sends that node a
probe (remote.pyx) with the stamp, which is answered when no such write is open there. Until then the read
repairs no replica, because the next read would take those copies for a majority.

If that node is lost or takes too long, the read shows the write all the same, well within the default
time-out.

Remove with it: its uses in coordinator.pyx and remote.pyx, and the timer UNFINISHED_WRITE.
"""

from cluster.bus.results cimport OPEN
from cluster.bus.roster cimport Roster, has_local_log
from cluster.bus.wire cimport EXECUTE, Frame, Header, make_frame, zero
from cluster.errors import StoreError
from cluster.quorum.need cimport bits
from cluster.quorum.plan cimport Plan
from cluster.requests.reads cimport Read, Reads, is_step_of_write
from cluster.requests.request cimport Course, Request, Sink
from cluster.requests.settling_reads cimport SettlingReads
from cluster.requests.write cimport OWN_STAMP, Write
from cluster.storage.store cimport FOUND
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.row cimport Row
from libc.stdint cimport uint32_t

from cluster.branches import reached
from cluster.quorum import outcome
from cluster.timing import timers

cdef enum:
    WRITE_TIMEOUTS = 4         # within which a write ends (bus/deadline.pyx)


# -- at the node that reads -------------------------------------------------------------------

cdef class WaitingReads(SettlingReads):
    cdef int end_read(self, Read request) except -1:
        if request.stale and not self.settled.is_required and waits_for_writer(self, request):
            return 0
        return SettlingReads.end_read(self, request)


cdef bint waits_for_writer(Reads reads, Read request) except -1:
    """Return whether a read that has met its level waits, and so ends later."""
    cdef Roster roster = reads.roster
    cdef Header header
    if not is_for_client(request) or not may_be_unfinished(reads, request):
        return False
    cdef int writer = member_of(roster, request.actor)
    if writer < 0 or not (may_wait_for(request, writer) or is_superseded_here(reads, request)):
        return False
    wait = WriterWait(reads, request.id)
    if writer == roster.me:
        if not call_at_end(reads.requests, request.key, request.hlc, wait.end):
            return False
    else:
        zero(&header)
        header.request, header.sent_hlc, header.hlc = request.id, reads.clock.last, request.hlc
        if not roster.is_responsive(writer) or not reads.env.send(
                writer, make_frame(EXECUTE, &header, request.key, len(request.key), b"", 0)):
            return False
    reached("a read waits for the end of a write")
    request.course, request.target = wait, writer
    request.tally.open = request.loading = 0
    reads.env.call_later(reads.env.timers.anywhere(timers.UNFINISHED_WRITE), wait.end)
    return True


cdef bint is_for_client(Read request) except -1:
    """Return whether a read promises a client what a majority of all replicas has. A command that also writes
    is left out, since the write may wait for its key, and the log notes what it has seen."""
    cdef Plan plan = request.plan
    if has_local_log(plan, request.level):
        return False
    if is_step_of_write(request):
        return False
    return 2 * bits(request.tally.acks) > plan.readable


cdef bint may_be_unfinished(Reads reads, Read request) except -1:
    """Return whether a read has found a recent plain write that no majority is known to have."""
    cdef uint64_t life_ms = WRITE_TIMEOUTS * <uint64_t>reads.roster.defaults.write_timeout_ms
    if not request.found or request.actor & 1:
        return False
    if (request.hlc >> LOGICAL_BITS) + life_ms + reads.clock.drift_ms_max < reads.clock.now_ms:
        return False
    return 2 * (bits(request.equal) + has_arrived_here(reads, request)) <= request.plan.readable


cdef bint may_wait_for(Read request, int writer) except -1:
    """Within one centre a read waits only for a node whose own replica has just shown it the write. Any other
    may be frozen or cut off, and reads beside such a node shall stay quick."""
    cdef int position = request.plan.position(writer)
    return request.plan.near != request.plan.everywhere or (position >= 0 and request.equal >> position & 1)


cdef bint has_arrived_here(Reads reads, Read request) except -1:
    """Return whether this node's replica has got the version while the other answers were on their way."""
    cdef Row row
    return read_here_again(reads, request, &row) and row.hlc == request.hlc and row.actor == request.actor


cdef bint is_superseded_here(Reads reads, Read request) except -1:
    """Return whether this node's replica has got a newer version instead. It turns the write down, so a new
    stamp is likely, and any writer is worth the wait."""
    cdef Row row
    if not read_here_again(reads, request, &row) or (row.hlc, row.actor) <= (request.hlc, request.actor):
        return False
    reached("a read has found a write that its own replica turns down")
    return True


cdef bint read_here_again(Reads reads, Read request, Row* row) except -1:
    """Return False unless this node's replica had answered with something older, and has a version now."""
    if request.plan.mine < 0 or not request.stale >> request.plan.mine & 1:
        return False
    try:
        return reads.replica.read(request.key, <uint32_t>len(request.key), row) == FOUND
    except StoreError:
        return False


cdef int member_of(Roster roster, uint64_t actor) except -2:
    """Return the member whose stamps have this actor (`actor_of` in versions/hlc.pyx), or -1."""
    prefix = f"{actor >> 32:08x}"
    for number, member in enumerate(roster.members):
        if member.node_id.startswith(prefix):
            return number
    return -1


cdef class WriterWait(Course):
    """The course of one read while it waits. Its result stands, whatever else replicas answer."""

    cdef Reads reads
    cdef uint64_t number

    def __init__(self, Reads reads, uint64_t number):
        self.reads, self.number = reads, number

    def end(self):
        cdef Request request = self.reads.requests.find(self.number)
        if request is not None and request.course is self:
            request.course, request.target = self.reads, -1
            Reads.end_read(self.reads, request)

    cdef int receive(self, Request request, int position, const Frame* frame) except -1:
        self.end()
        return 0

    cdef int target_lost(self, Request request) except -1:
        self.end()
        return 0

    cdef object give_up(self, Request request):
        return outcome.write_unfinished(self.reads.roster, request)

    cdef int judge(self, Request request) except -1:
        return 0

    cdef int begin_again(self, Request request) except -1:
        return 0

    cdef int ended(self, Request request) except -1:
        return self.reads.ended(request)


# -- at the node that writes ------------------------------------------------------------------

cdef bint call_at_end(Requests requests, bytes key, uint64_t hlc, then) except -1:
    """Return whether a write of this node is open that has, or may have had, this stamp. If so, `then()` is
    called when it has ended."""
    cdef Write write = open_write(requests, key, hlc)
    if write is None:
        return False
    if type(write.sink) is not AwaitedSink:
        write.sink = AwaitedSink(write.sink)
    (<AwaitedSink>write.sink).waiters.append(then)
    return True


cdef Write open_write(Requests requests, bytes key, uint64_t hlc):
    """A write forgets its earlier stamps, so the oldest one of the key that was stamped again may be it."""
    cdef Write write, restamped = None
    for write in own_writes(requests):
        if write.hlc == hlc:
            return write
        if write.rounds and write.hlc > hlc and write.key == key and (
                restamped is None or write.id < restamped.id):
            restamped = write
    return restamped


cdef list own_writes(Requests requests):
    """Return the open writes that this node has stamped. Most places in `recent` are empty, so the search
    begins at the newest request and ends at the oldest."""
    cdef list writes = [request for request in requests.displaced.values() if is_own_write(request)]
    cdef Py_ssize_t left = requests.under_way - len(requests.displaced)
    cdef Py_ssize_t size = len(requests.recent), place = requests.next_id % size
    for _ in range(size):
        if not left:
            break
        request = requests.recent[place]
        place = (place or size) - 1
        left -= request is not None
        if is_own_write(request):
            writes.append(request)
    return writes


cdef inline bint is_own_write(request) noexcept:
    return type(request) is Write and (<Write>request).result == OPEN and (<Write>request).owner == OWN_STAMP


cdef class AwaitedSink(Sink):
    """Tells the client of a write, and then the reads that wait for it."""

    cdef Sink sink
    cdef list waiters

    def __init__(self, Sink sink):
        self.sink, self.waiters = sink, []

    cdef int done(self, Request request) except -1:
        self.sink.done(request)
        for waiter in self.waiters:
            waiter()
        return 0
