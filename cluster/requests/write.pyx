"""A write at the node that is responsible for it, and its states.

    STAMPED          it has its stamp, and nothing is stored                               blind.pyx
    AT_COORDINATOR   the first replica coordinates it, or stores it as one of a pair       blind.pyx
    AT_DELEGATE      the same, and that node may stamp it again                            blind.pyx
    PROBING          the coordinator is slow or lost, so this node reads the key           takeover.pyx
    IN_DOUBT         the key has something newer, which may have been built on the write   takeover.pyx
    STORING          this node has sent it to the replicas, and counts their answers       writes.pyx
    BLOCKED          this node's replica waits for its disk, or for a staged command       writes.pyx
    IN_LOG           it was overtaken, and the leader decides whether to write it anew     logged_writes.pyx

`Write.enter` alone changes the state, and halts the node at any transition but these:

    STAMPED --------+--> STORING          this node coordinates it
                    +--> AT_COORDINATOR   another node does
                    +--> AT_DELEGATE      its client's previous write of the key is there
    AT_COORDINATOR -+--> STORING          it is paired, or taken over
                    +--> PROBING          that node is slow or lost, or the write is overtaken again and again
                    +--> IN_LOG           a command has missed it, or may have seen it
                    +--> AT_DELEGATE      it is overtaken, and no log takes it
    AT_DELEGATE ----+--> AT_COORDINATOR   it has yielded there, so this node decides again
                    +--> STORING          that node cannot be reached
                    +--> PROBING          the same, for a hedged write that nobody has stored
    PROBING --------+--> IN_DOUBT         the read has failed, or has found something newer
                    +--> AT_COORDINATOR   the probe is over, and the write goes on or ends at once
    IN_DOUBT -------+--> AT_COORDINATOR   the same
    STORING --------+--> BLOCKED          this node's replica cannot answer yet
                    +--> IN_LOG           a command has missed it, or may have seen it
                    +--> AT_DELEGATE      a command has missed it, and no log takes it
    BLOCKED --------+--> STORING          the wait is over
                    +--> IN_LOG           as from STORING, if a new plan has begun a round during the wait
                    +--> AT_DELEGATE      the same
    IN_LOG ---------+--> STORING          the log has refused it

overtaking.pyx decides where a write goes that has met something newer. One that is AT_DELEGATE waits for
that node however slow it is, and its outcome is unknown if that node is lost.

Only a plain write takes all of these. A bundle, or an entry of a commit log once it is chosen, is STORING or
BLOCKED from the start. In every state but IN_LOG a time-out tells the client that the outcome is unknown, and
the write is not stamped again afterwards. It begins again instead while a replica is busy, or while only a
lease holder or a leader has yet to hear of the write (pending.pyx). IN_LOG it is a job, which ends by the
same Deadline.

In every state, `exposure` says whether a replica, or a fallback, may have the write:

    UNSENT           no: nobody was sent it, or all who were have refused it
    TURNED_DOWN      its coordinator has not taken it. That node may still have merged it into a causal
                     version, so only that node can say that nothing was done
    RESTAMPED        only under an earlier stamp
    PERHAPS_STORED   under its current stamp, which may be too low
    FINAL            the same, but enough replicas had nothing newer after the write began

An *attempt* is one round to the replicas, or one frame to a coordinator. A refusal speaks only for its own
attempt, so it never takes back what an earlier one may have stored. Until an entry of a commit log is chosen
or has failed, its leader keeps that account (`Entry.exposed`).
"""

cimport cython
from cluster.bus.results cimport NO_QUORUM
from cluster.bus.wire cimport ONCE

from cluster.quorum.levels import SERIAL

cdef uint32_t[8] NEXT_STATES               # a bit for each WriteState
NEXT_STATES[<int>STAMPED] = 1 << STORING | 1 << AT_COORDINATOR | 1 << AT_DELEGATE
NEXT_STATES[<int>AT_COORDINATOR] = 1 << STORING | 1 << PROBING | 1 << IN_LOG | 1 << AT_DELEGATE
NEXT_STATES[<int>AT_DELEGATE] = 1 << AT_COORDINATOR | 1 << STORING | 1 << PROBING
NEXT_STATES[<int>PROBING] = 1 << IN_DOUBT | 1 << AT_COORDINATOR
NEXT_STATES[<int>IN_DOUBT] = 1 << AT_COORDINATOR
NEXT_STATES[<int>STORING] = 1 << BLOCKED | 1 << IN_LOG | 1 << AT_DELEGATE
NEXT_STATES[<int>BLOCKED] = 1 << STORING | 1 << IN_LOG | 1 << AT_DELEGATE
NEXT_STATES[<int>IN_LOG] = 1 << STORING


@cython.no_gc
cdef class StampedRequest(Request):
    """A request that changes replicas: a Write, or a Sweep (sweeps.pyx)."""

    @property
    def client_level(self):
        return SERIAL if self.flags & ONCE else self.level

    @property
    def may_take_effect(self):
        return self.exposure != UNSENT

    @property
    def not_begun(self):
        """Whether it ended before anybody was asked, since too few replicas live: nothing was done."""
        return self.result == NO_QUORUM and self.exposure == UNSENT and not self.tally.refused

    cpdef int expose(self, Exposure exposure) noexcept:
        """Raise the exposure to at least this one, which no refusal takes back."""
        self.exposure = max(self.exposure, exposure)
        self.exposure_if_refused = max(self.exposure_if_refused, exposure)
        return 0

    cpdef int begin_attempt(self) noexcept:
        self.exposure_if_refused = self.exposure
        self.recipients = 0
        return 0

    cpdef int note_sent(self, uint32_t positions) noexcept:
        """Note that these replicas, or their fallbacks, were sent the current attempt."""
        if positions:
            self.recipients |= positions
            self.exposure = max(self.exposure, PERHAPS_STORED)
        return 0

    cpdef int note_refused(self, uint32_t positions) noexcept:
        """Note that these replicas, or their fallbacks, have stored nothing of the current attempt."""
        if self.recipients == positions:
            self.exposure = self.exposure_if_refused
        self.recipients &= ~positions
        return 0


@cython.no_gc
cdef class Write(StampedRequest):
    cpdef int enter(self, WriteState state, Environment env) except -1:
        """Go to a state, or stay in it. Halts the node if the table has no such transition."""
        if state != self.state and not NEXT_STATES[<int>self.state] >> state & 1:
            refuse_transition(env, self.state, state)
        self.state = state
        return 0

    cpdef int note_forwarded(self) noexcept:
        """Begin an attempt at another node, which coordinates it."""
        self.begin_attempt()
        self.exposure = max(self.exposure, PERHAPS_STORED)
        self.was_forwarded = True
        return 0

    cpdef int note_outcome(self, bint may_be_stored) noexcept:
        """Take what that node says of its attempt."""
        self.exposure = self.exposure_if_refused
        return self.expose(PERHAPS_STORED if may_be_stored else TURNED_DOWN)

    cpdef int give_up_stamp(self) noexcept:
        """Forget what is known of the current stamp, since the write is about to get another."""
        self.exposure = min(self.exposure, RESTAMPED)
        self.was_newest = self.is_at_holder = False
        self.taken_by = 0
        return self.begin_attempt()

    cdef bint is_blocked(self) noexcept:
        return self.state == BLOCKED

    cdef int unblock(self, Environment env) except -1:
        if self.state == BLOCKED:
            self.enter(STORING, env)
        return 0

    cdef Py_ssize_t value_bytes(self) except -1:
        if self.changes is not None:
            return sum([change.size for change in self.changes])
        return 0 if self.value is None else len(self.value)


cdef class Arbiter:
    """Decides about writes that were overtaken (overtaking.pyx), for the courses in which that shows."""

    cdef bint meet(self, Write write, Conflict conflict, uint64_t newest_hlc) except -1:
        """Return False if the write keeps its stamp and its state. After NEWER_HERE and NEWER_IN_PROBE the
        caller goes on with the new stamp; otherwise the write has ended, or is on its way."""
        raise NotImplementedError

    cdef int leave_to_leader(self, Write write, uint64_t yields_above) except -1:
        """Have a write that no command has seen go on in the log: see `LoggedWrites.take`."""
        raise NotImplementedError


cdef int refuse_transition(Environment env, WriteState source, WriteState target) except -1:
    env.halt(f"a write goes from {WriteState(source).name} to {WriteState(target).name}")
    return 0
