from cluster.bus.defaults cimport Defaults
from cluster.bus.silence cimport MEMBERS_MAX, Silence
from cluster.bus.work cimport Work
from cluster.environment cimport Environment
from cluster.placement.keys cimport SLOTS
from cluster.quorum.need cimport Need
from cluster.quorum.plan cimport Plan
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t


cdef class Roster:
    cdef Environment env
    cdef readonly Defaults defaults
    cdef readonly int me
    cdef readonly uint64_t actor             # of blind writes; with bit 0 set: of causal ones
    cdef readonly list plans, members
    cdef readonly list servers, dcs          # of all members
    cdef int slot_shift                      # slot >> slot_shift is the partition
    cdef readonly uint32_t since             # the epoch in which any partition changed last
    cdef uint8_t[MEMBERS_MAX] alive          # requests can be sent there
    cdef uint8_t[MEMBERS_MAX] gone           # known to be down, not merely not met yet
    cdef uint64_t[MEMBERS_MAX] retires_ms    # until then it is about to stop, as it has said
    cdef int last_origin                     # the member whose command this node has got last
    cdef public int favoured                 # coordinates all its partitions (affinity.py), or -1
    cdef public uint64_t handover_ms         # until then the coordinator before that may hold read leases
    cdef public uint64_t overload_ms         # until then some member may be overloaded (slowness.py)
    cdef uint64_t paused_ms                  # for which this node has stood still, in all
    cdef uint64_t commands, logged_commands  # these four are the Counts of consolidation.py
    cdef uint64_t stray_commands, ordered_commands
    cdef bint reads_all                      # this node has a readable copy of each partition
    cdef Silence silence
    cdef readonly uint32_t farthest_ms       # the greatest distance of a member; 0: all are near
    cdef readonly Work work                  # of this node
    cdef uint32_t[SLOTS] demoted             # by partition: the positions that rank last
    cdef readonly uint64_t demotions         # how often those have changed
    cdef public object centre_relay          # passes long frames on within other data centres
    cdef public object on_whole_write        # see `note_write`
    cdef uint64_t[256][2] noted_until_ms     # by physical database, and by whether the level is local
    cdef uint64_t[256] local_until_ms        # by physical database: see `has_local_writers`
    cdef dict standing                       # partition -> who stands in for replicas that are down
    cdef int scope_of(self, bytes stored) except -1
    cdef int wide_scope_of(self, bytes stored, int level) except? -1
    cdef Plan plan_of(self, const char* key)
    cdef int count_logged(self, const char* key, bint is_ordered) except -1
    cdef void count_steps(self, uint64_t steps) noexcept
    cdef int ranked(self, Plan plan, int rank) noexcept
    cpdef int preferred(self, Plan plan, int level, bint as_placed=*)
    cpdef int responsive(self, Plan plan, int level)
    cpdef bint is_responsive(self, int member) except -1
    cpdef bint is_busy(self, int member) except -1
    cpdef bint is_busy_with(self, int member, int partition) except -1
    cpdef bint is_patient(self, Plan plan) except -1
    cdef uint64_t patience_ms(self, int member) noexcept
    cdef bint has_one_log(self, Plan plan, int level) except -1
    cpdef int64_t running_ms(self) except? -1
    cpdef bint has_one_order(self, int database, int read_level, int write_level, uint8_t flags) except -1
    cdef int note_write(self, const char* key, int level) except -1
    cpdef bint has_local_writers(self, uint8_t database) noexcept
    cpdef bint needs_fallbacks(self, Plan plan, int database, uint8_t flags) except -1
    cpdef bint ask(self, int member, bytes frame, bint may_wait=*) except -1
    cpdef int quickest(self, Plan plan, int level)
    cpdef int next_answering(self, Plan plan, int level)
    cpdef uint32_t distance_of(self, Plan plan, uint32_t positions) noexcept
    cpdef uint32_t quorum_distance(self, Plan plan, Need need) noexcept
    cpdef uint32_t distance_at(self, Plan plan, int level) noexcept
    cdef uint32_t living(self, Plan plan) noexcept
    cdef uint32_t expected(self, Plan plan) noexcept
    cdef bint is_sloppy(self, Plan plan, int database, int level, uint8_t flags) except -1
    cpdef bint needs_replicas(self, Plan plan, int database, int level, uint8_t flags) except -1
    cdef uint8_t flags_to_send(self, Plan plan, int database, int read, int write, uint8_t flags) except? 0
    cdef bint reaches(self, Plan plan, Need need, int level, bint sloppy) except -1
    cdef uint32_t asked_last(self, Plan plan, uint32_t* silent) noexcept


cdef bint is_logged_level(Plan plan, int level) except -1
cdef bint has_local_log(Plan plan, int level) noexcept
cdef const char* key_of_database(int database) noexcept
