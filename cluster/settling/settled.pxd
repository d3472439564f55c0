cimport cython
from cluster.bus.roster cimport Roster, has_local_log, is_logged_level
from cluster.leases.grantor cimport Grantor
from cluster.placement.keys cimport DATABASE_AT, SLOTS, WHOLE
from cluster.quorum.plan cimport Plan
from cluster.settling.account cimport Account
from cluster.settling.own_stamps cimport OwnStamps
from cluster.storage.replica cimport Replica
from cluster.versions.hlc cimport Clock
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR, Row
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cpdef enum:
    SEEN_MS = 4000             # for so long after its stamp the log may write a plain write anew
    EXTRA_MS = 6000            # and for so much longer with several data centres (commits/seen_window.py)


@cython.final
cdef class Settled:
    cdef Roster roster
    cdef Replica replica
    cdef Grantor grantor
    cdef Clock clock
    cdef readonly OwnStamps own
    cdef dict accounts                     # process -> its Account, in the order of their last reports
    cdef list recent                       # some of these, by a hash of their process
    cdef uint64_t* confirmed               # digests of plain writes that no account tells of
    cdef uint64_t[SLOTS] complete_hlc      # by partition: all that its log has stamped up to then is complete
    cdef uint64_t[SLOTS] unled_ms          # by partition: a majority knew of no leader elsewhere then
    cdef set completed                     # the partitions whose log this node has advanced since its report
    cdef bint allows(self, Plan plan, int level, const char* key, uint32_t size, const Row* row) except -1
    cdef bint allows_ended(self, Plan plan, int level, bytes key, const Row* row) except -1
    cdef bint is_expiry_open(self, Plan plan, int level, bytes key, const Row* row) except -1
    cdef uint64_t renewed_until_ms(self, Plan plan) noexcept
    cdef bint knows_other_leader(self, Plan plan, int member) noexcept
    cdef bint is_log_quiet(self, Plan plan, bytes key) except -1
    cdef bint has_write(self, int partition, const char* key, uint32_t size, uint64_t hlc, uint64_t actor,
                        bint needs_majority) except -1
    cdef int confirm(self, const char* key, uint32_t size, uint64_t hlc, uint64_t actor) except -1
    cdef int note_complete(self, Plan plan, uint64_t hlc, bint is_news) except -1
    cdef Account account_of(self, uint64_t actor)
    cdef Account reporting_account(self, uint64_t actor)


cdef uint64_t process_of(uint64_t actor) noexcept


cdef inline bint is_plain_actor(uint64_t actor) noexcept:
    """Return whether a version with this actor is a blind write that no commit log has stamped."""
    return not actor & (1 | LOG_ACTOR | LOCAL_LOG_ACTOR)


cdef inline bint is_plain_write(const Row* row) noexcept:
    """Return whether a record is such a write, and no command has changed its deadline."""
    return is_plain_actor(row.actor) and not row.annotation


cdef inline bint is_ordered(Plan plan, int level) except -1:
    """Return whether a level promises one order, which is that of the log over all replicas."""
    return is_logged_level(plan, level) and not has_local_log(plan, level)


cdef inline bint needs_settling(const char* key) noexcept:
    """Return whether reads of a stored key insist on settled versions. A whole database has its leader."""
    return <uint8_t>key[DATABASE_AT] < WHOLE
