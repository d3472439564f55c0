"""What a replica remembers of the writes that may be acknowledged before the lease holder has them.

A write below a majority *bypasses* the holder, unless that coordinates it. If its clock is ahead and it
arrives late, it looks there as if it had followed a SET that in fact began after its acknowledgement. Only
the replicas that took it know its level, so they tell the holder when they turn that SET down.

Invariant: a replica that has counted for a bypassing write says so for each stamp of the key that is not
above that write's. Where the two levels overlap, the SET cannot succeed without one such replica.

Keys share the entries of a fixed table. That can only add a report, and the holder then treats the answer as
a coordinator without the lease does. See docs/decisions/0061-plain-writes.md.
"""

from cluster.bus.roster cimport has_local_log
from cluster.quorum.plan cimport Plan
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR
from cluster.versions.version cimport Version
from libc.stdint cimport uint8_t
from libc.stdlib cimport calloc, free

from cluster.quorum import levels

cdef int QUORUM = levels.QUORUM, LOCAL_ONE = levels.LOCAL_ONE, ANY = levels.ANY
cdef enum:
    ENTRIES = 1 << 14


cdef struct Entry:
    uint64_t hlc               # the greatest stamp of a write below a majority
    int member                 # which has coordinated that write
    uint64_t others_hlc        # no such write of another coordinator has a greater stamp


cdef class LeasesWithBypasses(Leases):
    """The Leases that the functions of this module take."""

    cdef Entry* entries
    cdef uint64_t any_key_hlc              # up to this stamp, a write of any key may have bypassed the holder

    def __cinit__(self):
        self.entries = <Entry*>calloc(ENTRIES, sizeof(Entry))
        if self.entries == NULL:
            raise MemoryError

    def __dealloc__(self):
        free(self.entries)

    def note_unknown_levels(self):
        """Note that this replica may have writes of an earlier process, or of a former replica."""
        self.any_key_hlc = max(self.any_key_hlc, self.env.clock.last)


cdef bint may_have_bypassed(Leases leases, const char* key, uint64_t hlc, int member) except -1:
    """Return whether a write of a stored key, with at least this stamp, may have been acknowledged with the
    help of this replica before `member` had it, even if that holds the lease."""
    cdef Entry* entry = entry_of(leases, key)
    return hlc <= max(entry.others_hlc if entry.member == member else entry.hlc,
                      (<LeasesWithBypasses>leases).any_key_hlc)


cdef int note_write(Leases leases, const char* key, uint64_t hlc, uint64_t actor, int level,
                    int member) except -1:
    """Note a version of a stored key for which its coordinator `member` may count this replica. The level is
    0 if it is unknown, and is ignored for the version of a logged command."""
    if actor & LOG_ACTOR or not (actor & LOCAL_LOG_ACTOR or may_be_minority(leases, key, level)):
        return 0
    cdef Entry* entry = entry_of(leases, key)
    if member != entry.member:
        entry.others_hlc = max(entry.others_hlc, min(hlc, entry.hlc))
    if hlc > entry.hlc:
        entry.hlc, entry.member = hlc, member
    return 0


cdef int note_versions(Leases leases, list versions, int level, int member) except -1:
    cdef Version version
    for version in versions:
        note_write(leases, version.key, version.hlc, version.actor, level, member)
    return 0


cdef inline bint may_be_minority(Leases leases, const char* key, int level) except -1:
    if level == QUORUM:
        return False
    cdef Plan plan = leases.roster.plan_of(key)
    return level <= plan.count // 2 or level == LOCAL_ONE or level == ANY or has_local_log(plan, level)


cdef inline Entry* entry_of(LeasesWithBypasses leases, const char* key) noexcept:
    """Choose by the slot and the bucket of a stored key."""
    return &leases.entries[((<uint8_t>key[0] << 8 | <uint8_t>key[1]) ^ <uint8_t>key[2] << 6) & (ENTRIES - 1)]
