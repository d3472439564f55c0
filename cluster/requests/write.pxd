from cluster.environment cimport Environment
from cluster.quorum.need cimport REPLICAS_MAX
from cluster.requests.request cimport Request
from cluster.versions.version cimport Version
from libc.stdint cimport uint16_t, uint32_t, uint64_t


cpdef enum WriteState:
    STAMPED
    AT_COORDINATOR
    AT_DELEGATE
    PROBING
    IN_DOUBT
    STORING
    BLOCKED
    IN_LOG


cpdef enum Exposure:           # whether a replica may have it; the order matters (write.pyx)
    UNSENT
    TURNED_DOWN
    RESTAMPED
    PERHAPS_STORED
    FINAL


cpdef enum StampOwner:
    OWN_STAMP                  # this node may replace it, unless it is final
    SENDERS_STAMP              # only the node that has sent the write may
    DELEGATED_STAMP            # that node has left this to the one here
    LOGGED_STAMP               # the write is an entry of a commit log, so it is never replaced or refused


cdef enum Conflict:            # how it has shown that something newer is there
    NEWER_HERE                 # this node's replica has it, or has staged it
    NEWER_AT_REPLICAS          # so many have it that the level cannot be met
    NEWER_AT_COORDINATOR
    NEWER_IN_PROBE             # of a stamp that nobody has been given
    MISSED_AT_REPLICA          # it is a logged command that has not seen the write
    MISSED_AT_COORDINATOR
    REFUSED_BY_LOG             # the leader was to decide, and there is none


cdef enum:
    ROUNDS_MAX = 8


cdef class StampedRequest(Request):
    cdef readonly uint64_t hlc, actor
    cdef readonly uint64_t newest_hlc      # of what it has met
    cdef readonly int rounds               # how often it was overtaken, and went on
    cdef readonly uint64_t heard_until_ms  # answers count until then, though its client has been told
    cdef uint64_t place                    # of its stamp among the open ones (own_stamps.pyx), or 0
    cdef readonly Exposure exposure
    cdef Exposure exposure_if_refused      # by all who were sent the current attempt
    cdef uint32_t recipients               # the replicas of that attempt that have not refused it
    cpdef int expose(self, Exposure exposure) noexcept
    cpdef int begin_attempt(self) noexcept
    cpdef int note_sent(self, uint32_t positions) noexcept
    cpdef int note_refused(self, uint32_t positions) noexcept


cdef class Write(StampedRequest):
    cdef readonly WriteState state
    # what is written: one blind version, or else the Versions of a bundle
    cdef readonly bytes value
    cdef readonly uint64_t deadline_ms     # of the key
    cdef readonly bint tombstone
    cdef readonly list changes
    # its current stamp
    cdef readonly StampOwner owner
    cdef bint was_newest                   # at this node's replica, when the write was forwarded
    cdef bint is_at_holder                 # this node has stored it while it held the read lease
    cdef uint32_t taken_by                 # replicas that took it, whether or not they count now
    # what it has been through
    cdef bint was_forwarded                # so an OUTCOME may come, even after it was taken over
    cdef readonly bint was_hedged
    cdef bint was_missed                   # it is OVERTAKEN by a logged command that has not seen it
    cdef bint was_blocked
    cdef bint is_told_to_yield             # by the node that has sent it: see `yields`
    cdef bint avoids_log                   # it must not go on in the commit log
    cdef object probe                      # while PROBING and IN_DOUBT
    cdef Write successor                   # its client's next blind write of the key
    # its round
    cdef readonly bint sloppy              # hints count for its level
    cdef bint is_counted                   # among the writes that are under way from here
    cdef uint32_t urgent                   # the replica that was chosen to answer first (spares.pyx), or 0
    cdef uint32_t beat                     # of the leases, when its replicas were asked
    cdef uint16_t[REPLICAS_MAX] named      # who has to hear of it, by the replicas that count only then
    cdef uint16_t[REPLICAS_MAX] named_ms   # for so long at most
    cdef uint64_t ask_again_ms             # when these replicas are asked again; 0: they are not
    cpdef int enter(self, WriteState state, Environment env) except -1
    cpdef int note_forwarded(self) noexcept
    cpdef int note_outcome(self, bint may_be_stored) noexcept
    cpdef int give_up_stamp(self) noexcept


cdef class Arbiter:
    cdef readonly uint64_t restamps
    cdef bint meet(self, Write write, Conflict conflict, uint64_t newest_hlc) except -1
    cdef int leave_to_leader(self, Write write, uint64_t yields_above) except -1


cdef inline bint is_stamped_elsewhere(Write write) noexcept:
    return write.owner == SENDERS_STAMP or write.owner == DELEGATED_STAMP


cdef inline bint restampable(Write write) noexcept:
    """Blind writes may be stamped again, by the node that stamped them; a causal state or an
    annotation is what it is."""
    if write.owner != OWN_STAMP or write.exposure == FINAL:
        return False
    cdef Version first
    if write.changes is None:
        return True
    first = write.changes[0]
    return not first.actor & 1 and not first.annotation


cdef inline bint yields(Write write) noexcept:
    """Return whether a delegate must not stamp it past another blind write. A read may have shown it already,
    or it has waited, and its client's next write may have come meanwhile."""
    return write.exposure >= RESTAMPED or write.was_blocked or write.is_told_to_yield


cdef inline bint is_one_blind(Write write) noexcept:
    """Return whether the Versions of a command are a single blind write, which then goes like a plain SET."""
    return len(write.changes) == 1 and restampable(write)


cdef inline bint is_plain(Write write) noexcept:
    """Return whether it travels as one blind version, and not as a bundle."""
    return write.changes is None or is_one_blind(write)


cdef inline bint may_restamp(StampedRequest request) noexcept:
    """Whether one more round may follow."""
    return request.rounds < ROUNDS_MAX
