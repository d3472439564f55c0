cimport cython
from cluster.bus.roster cimport Roster
from cluster.commits.entries cimport EntryHead
from cluster.commits.log cimport ReplicaLog
from cluster.environment cimport Environment
from cluster.quorum.need cimport Need
from cluster.quorum.plan cimport Plan
from cluster.requests.request cimport Course
from cluster.requests.write cimport Write
from cluster.requests.writes cimport Writes
from cluster.settling.settled cimport Settled
from cluster.versions.state cimport State
from cluster.versions.version cimport Version
from libc.stdint cimport uint32_t, uint64_t

cpdef enum Outcome:
    COMMITTED = 0
    UNKNOWN = 1            # the entry may take effect later, or never
    REFUSED = 2            # nothing was done
    DEPOSED = 3            # nothing was done, and the command may run again under the next leader

cdef enum Phase:           # of an entry, in this order
    STAGED = 0             # only the leader has logged it
    SENT = 1
    CHOSEN = 2             # a majority has logged it
    COMPLETE = 3           # a majority has applied it and all before it

cpdef enum:
    ENTRY_BYTES_MAX = 256 << 20
    VERSION_BYTES = 100    # that a version counts beside its key and value: it may have to travel as a frame


cdef class Proposer:
    cdef int decided(self, Leader leader, Outcome result, object error) except -1


@cython.final
cdef class Leader:
    cdef Environment env
    cdef Roster roster
    cdef Writes writes
    cdef Settled settled
    cdef readonly ReplicaLog log
    cdef readonly int level                # QUORUM or LOCAL_QUORUM
    cdef readonly Plan plan                # under which it was elected
    cdef Need need
    cdef uint32_t voters
    cdef readonly uint64_t term            # 0 while this node does not lead
    cdef readonly uint64_t complete        # all entries up to this index are
    cdef readonly uint64_t durable         # and up to this one, a majority has synced their data
    cdef readonly list unsynced            # the entries between these two
    cdef bint awaits_promise               # its own promise of the term is not synced yet
    cdef bint has_hurried                  # it drains, and has asked for the syncs of `unsynced`
    cdef uint64_t lease_ms
    cdef readonly list queue               # the entries in flight, oldest first
    cdef Py_ssize_t queued_bytes
    cdef readonly dict staged              # stored key -> its last Version among them
    cdef Entry flush                       # the one among them that flushes a database, or None
    cdef dict resent                       # position -> the last index that was sent to it again
    cdef uint64_t whole_until_ms           # no patches are sent before, since a follower has fallen behind
    cdef uint64_t whole_outside_until_ms   # the same for the replicas that are no part of a local log
    cdef bint is_draining, is_recovering
    cdef public object election
    cdef public bint is_awaited            # `election.proceed()` has to hear of every change
    cdef dict notices
    cdef bint has_notice                   # its progress is among them
    cdef bint leads(self) noexcept
    cpdef bint is_ready(self) noexcept
    cpdef bint holds_lease(self) except -1
    cdef bint accepts(self, uint64_t term, Py_ssize_t size) noexcept
    cdef State staged_state(self, bytes key)
    cdef bint may_share(self) noexcept
    cdef Entry last_write_of(self, dict keys)
    cdef int stage(self, Entry entry) except -1
    cdef int end_flush(self, Entry entry) except -1
    cdef int advance(self) except -1
    cdef int retire(self, Entry complete) except -1
    cdef int resign_when_done(self) except -1
    cdef int resend_unsynced(self, int position) except -1
    cdef int unstage(self, Entry entry) except -1
    cdef int check_drained(self) except -1
    cdef int fail(self) except -1
    cdef int resend(self, int position, uint64_t index) except -1
    cdef int resend_oldest(self) except -1


cdef class Entry(Course):
    cdef Leader leader
    cdef Write request
    cdef Plan plan
    cdef Need need
    cdef EntryHead head
    cdef list changes                      # its Versions
    cdef Py_ssize_t size                   # of these
    cdef dict patches                      # index among them -> patch, or None (patched_entries.pyx)
    cdef Py_ssize_t staged_count           # the rest are items, which their WorkingCopy shows to commands
    cdef list tied_keys                    # see Leader.tie, or None
    cdef uint64_t began_ms
    cdef uint64_t proposed_hlc             # later entries have only later stamps
    cdef uint64_t granted_ms               # the shortest leader lease among the answers so far, or 0
    cdef Proposer proposer
    cdef bint is_pop                       # it only takes elements away
    cdef int level                         # that the proposer waits for
    cdef bint is_early                     # it may be complete before its data is synced
    cdef bint is_durable                   # a majority has synced its data
    cdef bint wants_heard                  # its first reader waits only for the leader's lease
    cdef list readers                      # proposers that have only read what it staged, or None
    cdef uint32_t voters                   # positions, as are the next six
    cdef uint32_t heard                    # have granted the leader's lease, whatever their disks do
    cdef uint32_t logged                   # have logged it
    cdef uint32_t counted                  # of these: may vote
    cdef uint32_t exposed                  # may have logged it
    cdef uint32_t lacking                  # have answered GAP, and were not sent it since
    cdef uint32_t keeping                  # have only logged it, and were not told to apply it since
    cdef Phase phase
    cdef bint is_abandoned                 # its term has failed; a late answer may still advance its phase
    cdef bint is_over                      # its request has ended
    cdef bint is_resent, met_higher_term
    cdef bint is_in_flight(self) noexcept
    cdef bint is_applying(self) noexcept
    cdef int add_reader(self, Proposer proposer) except -1
    cdef int tell_readers(self, Outcome result) except -1
    cdef bint is_unsent(self) except -1
    cdef int count_own_copy(self) except -1
    cdef int check_durable(self) except -1
    cdef int send_again(self, int position) except -1
    cdef int check_level(self) except -1
    cdef int tell(self, Outcome result, object error) except -1


cdef int send_note(Leader leader, Plan plan, uint64_t request, uint32_t positions, uint32_t urgent) except -1


cdef inline bint overlaps_syncs(Leader leader) noexcept:
    """Return whether entries leave before the leader's copy is synced."""
    return leader.roster.defaults.wait_for_sync and leader.roster.defaults.overlaps_syncs and (
        not leader.awaits_promise)
