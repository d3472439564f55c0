"""How long a command may wait, whichever way it takes and however often it is tried.

    accepted ------ attempts may begin, for 2.75 time-outs ------> last ------ one time-out ------> over

A command waits for a leader, for its keys, for reads, for its write, and perhaps for a receipt. Each of these
waits has a time-out, and under a series of faults they would add up. So one Deadline travels with the command
(`Sink.deadline`), and no wait outlasts it. Only work puts it off, since a client of Redis would wait, too:

    a node is busy, or reports progress    `renew`: it begins again
    a long run, or values of megabytes     `extend`: by as long as they may take
    the cluster is overloaded              attempts may begin for ten time-outs
    syncs are slow                         attempts may begin for as much longer as they may take
    a long queue moves at a distance       `renew_in_queue`: it begins again, within those ten time-outs
    this node has stood still              that time does not count

Brief work, such as the fetch of a few items, only lets its own attempt go on (`is_brief_work`). A renewal
would give further attempts to a command that meets faults. Work is brief for half a time-out, and for a whole
one at a distance, where a few round trips look like work.

Leases and the cut-off of a forwarded job (requests/remote.pyx) keep their own time, because safety depends on
them.
"""

cimport cython

from cluster.quorum.failure import Cause
from cluster.timing import timers

ATTEMPTS_MAX = 8
PAUSE_MS = 10                  # before the next attempt, for each that has failed
cdef double SPAN_TIMEOUTS = 2.75           # so that a command is answered within four
cdef enum:
    SPAN_MS_MIN = 2000         # however short the time-out is: its keys may be in use, or move
    OVERLOADED_TIMEOUTS = 10


@cython.final
@cython.no_gc
@cython.freelist(1024)
cdef class Deadline:
    """A `plan` is that of the command's keys, or None if it has none yet."""

    cpdef uint64_t remaining_ms(self, Roster roster) except? 0:
        return max(0, self.last_ms + self.timeout_ms - roster.running_ms())

    cpdef uint32_t wait_ms(self, Roster roster, Plan plan, uint32_t wanted_ms) except 0:
        """Return how long a wait may last that begins now: a millisecond at least."""
        if self.remaining_ms(roster) < wanted_ms:
            self.allow_for_load(roster, plan)
        return <uint32_t>max(1, min(wanted_ms, self.remaining_ms(roster)))

    cpdef bint may_begin(self, Roster roster, Plan plan) except -1:
        """Return whether there is time for an attempt with its whole time-out."""
        if roster.running_ms() > self.last_ms:
            self.allow_for_load(roster, plan)
        return roster.running_ms() <= self.last_ms

    cpdef bint is_over(self, Roster roster, Plan plan) except -1:
        self.allow_for_load(roster, plan)
        return self.remaining_ms(roster) == 0

    def may_retry(self, Roster roster, Plan plan, int level, error, bint has_time):
        """Count an attempt that has failed, and return whether the command is worth going on with. `has_time`
        says that the attempt has ended before its time-out. Only a node that works says TRY_AGAIN, so that is
        worth another attempt even later, unless the client has chosen a short time-out."""
        self.failures += 1
        if has_time or self.failures > ATTEMPTS_MAX:
            return self.failures <= ATTEMPTS_MAX
        if error.cause == Cause.TRY_AGAIN:
            return not roster.defaults.is_short(self.timeout_ms)
        return roster.is_worth_waiting(plan, level, self.timeout_ms)

    def pause_ms(self):
        """Return the time between the last failure and the next attempt."""
        return PAUSE_MS * self.failures

    cpdef int renew(self, Roster roster) except -1:
        return self.extend(roster, self.span_ms)

    cpdef int extend(self, Roster roster, uint64_t work_ms) except -1:
        """Leave room for work that takes so long from now on, and for an attempt after it."""
        self.last_ms = max(self.last_ms, roster.running_ms() + <int64_t>work_ms)
        return 0

    def renew_in_queue(self, Roster roster, uint32_t timeout_ms):
        """The command is in a long queue that moves: that of a distant key (atomic/locks.pyx), or that of a
        link (requests/pending.pyx). Return whether a wait with this time-out may begin again. A client with a
        short time-out keeps that."""
        cdef int64_t now_ms = roster.running_ms()
        cdef int64_t limit_ms = self.began_ms + OVERLOADED_TIMEOUTS * usual_timeout_ms(roster, timeout_ms)
        if roster.defaults.is_short(timeout_ms) or now_ms >= limit_ms:
            return False
        self.last_ms = max(self.last_ms, min(now_ms + self.span_ms, limit_ms))
        return True

    def for_part(self, Roster roster):
        """Return the Deadline for a part of a command that must have one attempt at least: for some of a
        batch that has failed, or for the job that decides about a write in doubt."""
        cdef Deadline part = new_deadline(roster, self.timeout_ms)
        part.span_ms, part.began_ms = self.span_ms, self.began_ms
        part.last_ms = max(self.last_ms, roster.running_ms())
        return part

    cdef int allow_for_load(self, Roster roster, Plan plan) except -1:
        cdef int64_t span_ms = OVERLOADED_TIMEOUTS * usual_timeout_ms(roster, self.timeout_ms)
        if plan is not None and roster.is_patient(plan):
            self.renew(roster)
        elif roster.env.monotonic_ms < roster.overload_ms and not roster.defaults.is_short(self.timeout_ms):
            self.last_ms = max(self.last_ms, min(roster.running_ms(), self.began_ms + span_ms))
        if roster.env.timers.slowest_ms and not roster.defaults.is_short(self.timeout_ms):
            self.last_ms = max(self.last_ms, self.began_ms + self.span_ms + <int64_t>(
                SPAN_TIMEOUTS * roster.env.timers.anywhere(timers.SYNCS)))
        return 0


cpdef Deadline new_deadline(Roster roster, uint32_t timeout_ms, uint32_t read_timeout_ms=0):
    """Return the Deadline of a command that is accepted now. One read with its own time-out always fits."""
    cdef Deadline deadline = Deadline.__new__(Deadline)
    cdef double span_ms = max(SPAN_MS_MIN, read_timeout_ms)
    if not roster.defaults.is_short(timeout_ms):
        span_ms = max(span_ms, SPAN_TIMEOUTS * usual_timeout_ms(roster, timeout_ms))
    deadline.timeout_ms, deadline.span_ms = timeout_ms, <uint32_t>min(span_ms, <double>0xFFFFFFFFU)
    deadline.began_ms = roster.running_ms()
    deadline.waits.noted_ms = roster.env.monotonic_ms
    deadline.last_ms = deadline.began_ms + deadline.span_ms
    return deadline


def is_brief_work(Roster roster, uint64_t worked_ms, uint32_t timeout_ms):
    """Return whether progress after so long is no reason to renew a Deadline."""
    return worked_ms < (timeout_ms if roster.farthest_ms else timeout_ms // 2)


cdef inline int64_t usual_timeout_ms(Roster roster, uint32_t timeout_ms) except -1:
    return max(timeout_ms, roster.defaults.write_timeout_ms)
