"""A forwarded blind write whose coordinator is slow or lost: the node that was asked takes it over.

The coordinator may have stored the write, and clients may have read it and replaced it since. To stamp it
again would then make it take effect twice. But a write that was acknowledged before it began may have a later
stamp, from a clock that is ahead, and then it has to be stamped again. A replica that has something newer
cannot tell the two cases apart. So the node first reads the key at the write's level, and stores nothing:

    nothing newer     the stamp is final. The write goes to the replicas, and whatever it meets came after it
    something newer   the write is in doubt, and only its coordinator knows. If that has not stored it, it is
                      stamped again

A write in doubt also succeeds with a later write of its key from this node, which replaces it anyway. If the
coordinator is lost or silent, and its timer is over, the commit log decides (logged_writes.pyx).
Where that cannot take the write, and no later one follows in time, the outcome is unknown.

A write that nobody has stored, and that was overtaken again and again (overtaking.pyx), is stamped after the
read. It goes on from here, or in the log if the key was written there. Over the work of commands without a
log it keeps the right to be stamped again, or they would hide it.

Sources: Attiya, Bar-Noy and Dolev, "Sharing Memory Robustly in Message-Passing Systems", 1995.
"""

from functools import partial

from cluster.bus.results cimport FAILED, NO_QUORUM, OPEN, SUCCESS, TIMED_OUT
from cluster.requests.charging cimport charge_probe
from cluster.requests.reads cimport Read, WritersOwnSink, lend
from cluster.requests.request cimport Request, Sink
from cluster.requests.successors cimport end_with_successor
from cluster.requests.write cimport (
    AT_COORDINATOR, AT_DELEGATE, FINAL, IN_DOUBT, NEWER_IN_PROBE, PROBING, yields)
from cluster.requests.writes cimport Writes
from cluster.versions.row cimport LOG_ACTOR, Row
from cluster.versions.state cimport is_built_on, state_of
from libc.stdint cimport uint8_t, uint32_t, uint64_t

from cluster.branches import reached
from cluster.quorum import levels, outcome
from cluster.timing import timers

LOOK_MS = 20


cdef class HedgedWrites(BlindWrites):
    """`doubted` maps a stored key to the Probes of its writes that are IN_DOUBT."""

    def __init__(self, Writes writes, Reads reads):
        super().__init__(writes)
        self.reads, self.doubted = reads, {}

    cdef int write(self, bytes key, bytes value, uint64_t deadline_ms, bint tombstone, int level,
                   uint32_t timeout_ms, uint8_t flags, Sink sink) except -1:
        cdef Replacing replacing
        if self.writes.logged.followers and sink.follows_id and self.writes.logged.holds_back(sink, partial(
                self.write_later, key, value, deadline_ms, tombstone, level, timeout_ms, flags, sink)):
            return 0
        if not self.doubted or key not in self.doubted:
            return BlindWrites.write(self, key, value, deadline_ms, tombstone, level, timeout_ms, flags, sink)
        replacing = Replacing(sink, self.doubted[key])
        BlindWrites.write(self, key, value, deadline_ms, tombstone, level, timeout_ms, flags, replacing)
        sink.write_id = replacing.write_id
        return 0

    def write_later(self, key, value, deadline_ms, tombstone, level, timeout_ms, flags, Sink sink):
        try:
            self.write(key, value, deadline_ms, tombstone, level, timeout_ms, flags, sink)
        except levels.BadLevel as error:   # the key has other replicas now
            request = self.writes.make(self.roster.plan_of(<bytes>key), sink, level, timeout_ms)
            self.requests.finish(request, FAILED, f"ERR {error}")

    cdef int hedge(self, Request any_request) except -1:
        cdef Write request = <Write>any_request
        if request.state == AT_DELEGATE:
            return 0
        self.requests.hedges += 1
        return self.probe(request, False)

    cdef int target_lost(self, Request any_request) except -1:
        cdef Write request = <Write>any_request
        if request.state == AT_DELEGATE:
            return self.requests.finish(request, TIMED_OUT,
                                        outcome.unknown_fate(self.roster.name_of(request.target)))
        return self.probe(request, True)

    cdef int take_over(self, Write request) except -1:
        self.ended(request)
        return BlindWrites.take_over(self, request)

    cdef int take_back(self, Write request) except -1:
        """A hedged write gets its final stamp before any replica can show it. A delegated one that
        yields may have been shown already."""
        if not request.was_hedged or request.exposure == FINAL or (
                request.state == AT_DELEGATE and yields(request)):
            return self.take_over(request)
        self.ended(request)
        return self.probe_unsent(request)

    cdef int ended(self, Request any_request) except -1:
        cdef Write request = <Write>any_request
        if request.state == IN_DOUBT:
            self.doubted[request.key].remove(request.probe)
            if not self.doubted[request.key]:
                del self.doubted[request.key]
        if request.probe is not None:
            request.enter(AT_COORDINATOR, self.env)
            request.probe = None
        return 0

    cdef int probe(self, Write request, bint is_orphan) except -1:
        """`is_orphan`: the coordinator has nothing more to tell."""
        cdef Probe probe = request.probe
        if request.level == levels.ANY:    # it promises no order
            request.expose(FINAL)
            return self.take_over(request)
        if probe is not None:
            return probe.lose_coordinator(request) if is_orphan else 0
        request.was_hedged = True
        return self.read_key(request, Probe(self, request.id, is_orphan, True))

    cdef int probe_unsent(self, Write request) except -1:
        """Read the key of a write whose stamp nobody has been given."""
        return self.read_key(request, Probe(self, request.id, True, False))

    cdef int read_key(self, Write request, probe) except -1:
        cdef uint64_t read_id = self.requests.next_id + 1
        cdef Read read
        request.enter(PROBING, self.env)
        request.probe = probe
        try:
            self.reads.read(request.key, request.level, request.timeout_ms, probe, request.flags)
        except levels.BadLevel:            # the key has other replicas now
            return (<Probe>probe).doubt(request)
        read = self.requests.find(read_id)
        if read is not None and read.result == OPEN and request.target in [
                member for position, member in enumerate(read.plan.replicas) if read.asked >> position & 1]:
            self.reads.hedge(read)         # it has asked the slow one
        return 0


cdef class Probe(WritersOwnSink):
    """The read of one write's key. `was_sent`: whether the coordinator was given its current stamp."""

    cdef HedgedWrites course
    cdef uint64_t number
    cdef uint64_t newest_hlc               # of what the read has found
    cdef bint is_orphan, was_sent, has_met_newer
    cdef bint has_met_unlogged             # a command outside the log, which leaves no receipt of what it saw

    def __init__(self, HedgedWrites course, uint64_t number, bint is_orphan, bint was_sent):
        self.course, self.number, self.is_orphan, self.was_sent = course, number, is_orphan, was_sent

    cdef Write write(self):
        """Return None if the write has ended, or has gone on without this probe."""
        cdef Write request = self.course.requests.find(self.number)
        return request if request is not None and request.probe is self and request.result == OPEN else None

    cdef int done(self, Request any_request) except -1:
        cdef Read read = <Read>any_request
        cdef Write request = self.write()
        cdef Row row
        if request is None:
            return 0
        charge_probe(self.course.roster, request, read)
        self.has_met_newer = read.result == SUCCESS and read.found and (
            (read.hlc, read.actor) > (request.hlc, request.actor))
        if self.has_met_newer:
            self.newest_hlc = read.hlc
            self.has_met_unlogged = read.actor & 1 and not read.actor & LOG_ACTOR
            lend(read, &row)
            self.has_met_newer = not is_built_on(&row, request.hlc, request.actor)
            if read.actor & 1 and request.hlc in [one.hlc for one in state_of(&row).siblings]:
                reached("a hedged write finds itself as an older sibling")
        if not self.was_sent and request.exposure != FINAL and read.result == SUCCESS and (
                request.successor is None and self.course.clock.believes(read.hlc)):
            if read.found and read.actor & LOG_ACTOR and self.course.writes.logged.accepts(request):
                return self.course.writes.arbiter.leave_to_leader(request, read.hlc)
            if self.has_met_newer:
                self.course.writes.arbiter.meet(request, NEWER_IN_PROBE, read.hlc)
            if not read.actor & 1:
                request.expose(FINAL)
            return self.course.take_over(request)
        if read.result != SUCCESS or self.has_met_newer:
            return self.doubt(request)
        request.expose(FINAL)
        return self.course.take_over(request)

    cdef int doubt(self, Write request) except -1:
        if self.has_met_newer and request.successor is not None:
            return end_with_successor(self.course.requests, request)
        request.enter(IN_DOUBT, self.course.env)
        self.course.doubted.setdefault(request.key, []).append(self)
        if self.has_met_newer:
            self.course.env.call_later(LOOK_MS, self.look_at_coordinator)
        return self.await_end(request) if self.is_orphan else 0

    def look_at_coordinator(self):
        """Ask the log once the coordinator is lost, or is frozen, busy or cut off. Its lease holds up the log
        for as long anyway, and a later write of the key may end the doubt meanwhile."""
        cdef Write request = self.write()
        if request is None:
            return
        cdef uint64_t since_ms = request.began_ms
        cdef uint64_t wait_ms = self.length_ms(timers.COORDINATOR, request)
        if not self.is_orphan:             # one that has answered something else meanwhile gets more time
            since_ms = self.course.roster.silence.since_ms[request.target] or since_ms + wait_ms
        if self.course.env.monotonic_ms < since_ms + wait_ms or not self.ask_log(request):
            self.course.env.call_later(LOOK_MS, self.look_at_coordinator)

    cdef bint ask_log(self, Write request) except -1:
        """Return whether the write has ended, or goes on in the log."""
        if request.successor is not None:
            end_with_successor(self.course.requests, request)
            return True
        if self.has_met_unlogged:
            reached("a write is in doubt behind an unlogged command")
            return False
        if not self.course.writes.logged.accepts(request):
            return False
        self.course.ended(request)
        self.course.writes.logged.take(request, self.newest_hlc, True, self.end_in_doubt)
        return True

    cdef int lose_coordinator(self, Write request) except -1:
        was_orphan, self.is_orphan = self.is_orphan, True
        return self.await_end(request) if request.state == IN_DOUBT and not was_orphan else 0

    cdef int await_end(self, Write request) except -1:
        if self.has_met_newer:
            self.course.env.call_later(self.length_ms(timers.DOUBT, request), self.give_up)
        else:
            self.give_up()
        return 0

    def length_ms(self, timer, Write request):
        return timer.at(self.course.roster.distance_at(request.plan, request.level),
                        self.course.env.timers.sync_ms(request.plan.replicas))

    def give_up(self):
        cdef Write request = self.write()
        if request is not None:
            self.end_in_doubt(request)

    def end_in_doubt(self, Write request):
        self.course.requests.finish(request, NO_QUORUM, outcome.not_alone(request) if self.has_met_newer
                                    else outcome.no_quorum(self.course.roster, request, True))


cdef class Replacing(Sink):
    """Of a write that began after writes of its key that are in doubt."""

    cdef Sink sink
    cdef list probes

    def __init__(self, Sink sink, list probes):
        self.sink, self.follows_id, self.probes = sink, sink.follows_id, list(probes)

    cdef int done(self, Request any_request) except -1:
        cdef Write request = <Write>any_request
        cdef Probe probe
        cdef Write earlier
        for probe in self.probes if request.result == SUCCESS else ():
            earlier = probe.write()
            if earlier is not None and earlier.level == request.level and earlier.flags == request.flags:
                probe.course.requests.finish(earlier, SUCCESS, None)
        return self.sink.done(request)
