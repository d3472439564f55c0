from cluster.bus.headers cimport AckHeader
from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.leases.leases cimport Leases
from cluster.quorum.plan cimport Plan
from cluster.requests.commits cimport Commits
from cluster.requests.fallbacks cimport Fallbacks
from cluster.requests.lease_waits cimport LeaseWaits
from cluster.requests.logged_writes cimport LoggedWrites
from cluster.requests.pending cimport Requests
from cluster.requests.request cimport Course, Request, Sink
from cluster.requests.spares cimport Spares
from cluster.requests.write cimport Arbiter, Write
from cluster.storage.replica cimport Replica
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cdef enum:
    PLACES = 1 << 14


cdef class Writes(Course):
    cdef Requests requests
    cdef Roster roster
    cdef Commits commits
    cdef Leases leases
    cdef LeaseWaits waits
    cdef Spares spares
    cdef int[PLACES] under_way             # how many writes are, by a hash of their keys
    cdef Environment env
    cdef Replica replica
    cdef Clock clock
    cdef Fallbacks fallbacks
    cdef LoggedWrites logged
    cdef public object journal
    cdef Arbiter arbiter
    cdef readonly uint64_t begun
    cdef Write make(self, Plan plan, Sink sink, int level, uint32_t timeout_ms)
    cdef Write write_changes(self, list changes, int level, uint32_t timeout_ms, Sink sink, uint8_t flags)
    cdef int coordinate(self, Write request) except -1
    cdef int take_charge(self, Write request) except -1
    cdef int begin(self, Write request) except -1
    cdef int stamp(self, Write request) except -1
    cdef int send_round(self, Write request) except -1
    cdef bint has_newest_plan(self, Write request) except -1
    cdef int go_on_after(self, Write request, int first, const AckHeader* ack) except -1
    cdef int send_to_rest(self, Write request) except -1
    cdef int send_to(self, Write request, uint32_t positions, uint32_t spares=*) except -1
    cdef int apply_chosen(self, Write request) except -1
    cdef int count(self, Write request, int change) except -1
    cdef int stop_counting(self, Write request) except -1
    cdef bint is_under_way(self, const char* key) except -1
    cdef int succeed(self, Write request) except -1
    cdef int receive_late(self, Write request, const Frame* frame) except -1
    cdef int apply_mine(self, Write request) except -1
    cdef int apply_changes(self, Write request) except -1
    cdef bytes frame_of(self, Write request, uint8_t flags, uint32_t silent=*, uint32_t unheard=*)
    cdef int meet_newer(self, Write request, uint32_t bit, uint64_t newest_hlc) except -1
    cdef bint has_precedence(self, Write request) except -1
    cdef bint is_replaced_here(self, Write request) except -1
    cdef int follow_command(self, Write request, uint64_t newest_hlc) except -1


cdef bint was_seen_here(Writes writes, Write request, uint64_t actor) except -1


cdef inline int place_of(const char* key) noexcept:
    """From the slot and the bucket of a stored key."""
    return ((<uint8_t>key[0] << 8 | <uint8_t>key[1]) ^ <uint8_t>key[2] << 6) & (PLACES - 1)
