"""A read for a client shows only a settled version (cluster/settling/settled.pyx).

When it has met its level, the newest version that it has found is settled if this node or a replica that has
it knows so. Of a plain write it otherwise asks the writer, and waits for a moment. If that does not help, the
read ends as `is_unsettled`, and its command is repeated in the commit log, which commits what it shows.

Whatever was shown before the read began was settled, so the read has found that version or a later one. It
therefore need not look again after its wait.

That does not hold for a key that has expired, since a command from before the deadline may still bring it
back. Its leader was elected by a majority, so one replica of any other majority knows of that term. Such a
key is therefore shown only by a read that has begun when all renewals were known to have ended. A read that
finds this out only from its answers is repeated once.
"""

cimport cython
from cluster.bus.results cimport OPEN
from cluster.bus.wire cimport Frame
from cluster.leases.holder cimport Holder
from cluster.quorum.plan cimport Plan
from cluster.requests.pending cimport Requests
from cluster.requests.reads cimport ASKING, SHOWS_ANY, UNDER_LEASE, Read, conclude, is_step_of_write, lend
from cluster.requests.request cimport Request
from cluster.settling.own_stamps cimport Listener
from cluster.settling.settled cimport Settled, is_ordered, is_plain_write, needs_settling
from cluster.versions.expiry cimport deadline_or_never
from cluster.versions.row cimport Row, is_held
from libc.stdint cimport uint64_t

from cluster.branches import reached
from cluster.quorum import levels, outcome

cdef int SERIAL = levels.SERIAL


cdef class SettlingReads(Reads):
    def __init__(self, Requests requests, Holder holder, Reports reports):
        Reads.__init__(self, requests, holder, reports.settled)
        self.reports, self.waiting = reports, Waiting(self)

    cdef int end_read(self, Read request) except -1:
        cdef Row row
        cdef WriteWait wait
        if request.stale:
            self.repair(request)
        if not needs_settling(request.key) or request.flags & SHOWS_ANY or is_step_of_write(
                request) or request.tally.acks & request.stood_in:
            return conclude(self, request)
        self.take_back(request)
        if request.level == SERIAL and not (
                request.state == UNDER_LEASE and self.settled.is_log_quiet(request.plan, request.key)):
            return end_unsettled(self, request)
        if not request.found:
            return conclude(self, request)
        lend(request, &row)
        if may_be_renewed(self, request, &row):
            return end_expired(self, request, &row)
        if is_held(&row) or is_allowed(self.settled, request, &row):
            return conclude(self, request)
        wait = WriteWait.__new__(WriteWait)
        wait.reads, wait.number = self, request.id
        if not is_plain_write(&row) or not self.reports.ask(
                request.plan, request.level, request.key, row.hlc, row.actor, wait):
            return end_unsettled(self, request)
        request.course = self.waiting
        request.tally.open = request.loading = 0
        return 0


cdef bint is_allowed(Settled settled, Read request, const Row* row) except -1:
    """A replica that learns from another one can answer alone next time."""
    cdef Plan plan = request.plan
    if settled.allows(plan, request.level, request.key, len(request.key), row):
        return True
    if not request.equal & request.vouching:
        return False
    if plan.mine >= 0 and is_plain_write(row):
        settled.confirm(request.key, len(request.key), row.hlc, row.actor)
    return True


cdef inline bint may_be_renewed(Reads reads, Read request, const Row* row) except -1:
    """Return whether a record has expired, and the answers of a read may lack its renewal."""
    if not request.renewed_until_ms < deadline_or_never(row.expiry) <= reads.clock.now_ms:
        return False
    return is_ordered(request.plan, request.level)


cdef int end_expired(Reads reads, Read request, const Row* row) except -1:
    """Go on with a read whose record `may_be_renewed`."""
    cdef Settled settled = reads.settled
    cdef Plan plan = request.plan
    if request.state == UNDER_LEASE and not request.is_repeated and request.level != SERIAL:
        reads.ask_others(request)
        return reads.judge(request)
    if request.state == ASKING and request.tally.need.met(
            request.unled | (1 << plan.mine if plan.mine >= 0 else 0)):
        settled.unled_ms[plan.partition] = request.asked_ms
    if request.is_repeated or (settled.is_expiry_open(plan, request.level, request.key, row)
                               and not request.equal & request.vouching):
        return end_unsettled(reads, request)
    request.is_repeated, request.renewed_until_ms = True, deadline_or_never(row.expiry)
    reads.requests.renumber(request)
    return reads.requests.begin_again(request)


cdef int end_unsettled(Reads reads, Read request) except -1:
    reached("a read leaves a version to the log")
    request.is_unsettled = True
    return conclude(reads, request)


@cython.final
cdef class WriteWait(Listener):
    cdef Reads reads
    cdef uint64_t number

    cdef int hear(self, bint is_settled) except -1:
        cdef Read request = self.reads.requests.find(self.number)
        cdef Row row
        if request is None or request.result != OPEN:
            return 0
        request.course = self.reads
        self.reads.take_back(request)
        lend(request, &row)
        if is_settled and not may_be_renewed(self.reads, request, &row) and (
                self.reads.settled.allows_ended(request.plan, request.level, request.key, &row)):
            return conclude(self.reads, request)
        return end_unsettled(self.reads, request)


cdef class Waiting(Course):
    """The course of reads that wait for a write. Their result stands, whatever else replicas answer."""

    cdef Reads reads

    def __init__(self, Reads reads):
        self.reads = reads

    cdef int receive(self, Request request, int position, const Frame* frame) except -1:
        return 0

    cdef int judge(self, Request request) except -1:
        return 0

    cdef int begin_again(self, Request request) except -1:
        return 0

    cdef int ended(self, Request request) except -1:
        return self.reads.ended(request)

    cdef object give_up(self, Request request):
        return outcome.write_unfinished(self.reads.roster, request)
