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


cdef class Bypasses:

    def __cinit__(self, Roster roster):
        self.roster = roster
        self.entries = <Bypass*>calloc(ENTRIES, sizeof(Bypass))
        if self.entries == NULL:
            raise MemoryError

    def __dealloc__(self):
        free(self.entries)

    def note_unknown_levels(self):
        """Note that this replica may have writes of an earlier process, or of a former replica."""
        self.any_key_hlc = max(self.any_key_hlc, self.roster.env.clock.last)

    cdef bint may_have_bypassed(self, const char* key, uint64_t hlc, int member) noexcept:
        """Return whether a write of a stored key, with at least this stamp, may have been acknowledged with
        the help of this replica before `member` had it, even if that holds the lease."""
        cdef Bypass* entry = &self.entries[index_of(key)]
        return hlc <= max(entry.others_hlc if entry.member == member else entry.hlc, self.any_key_hlc)

    cdef int note_write(self, const char* key, uint64_t hlc, uint64_t actor, int level, int member) except -1:
        """Note a version of a stored key for which its coordinator `member` may count this replica. The level
        is 0 if it is unknown, and is ignored for the version of a logged command."""
        if actor & LOG_ACTOR or not (actor & LOCAL_LOG_ACTOR or may_be_minority(self.roster, key, level)):
            return 0
        cdef Bypass* entry = &self.entries[index_of(key)]
        if member != entry.member:
            entry.others_hlc = max(entry.others_hlc, min(hlc, entry.hlc))
        if hlc > entry.hlc:
            entry.hlc, entry.member = hlc, member
        return 0

    cdef int note_versions(self, list versions, int level, int member) except -1:
        cdef Version version
        for version in versions:
            self.note_write(version.key, version.hlc, version.actor, level, member)
        return 0


cdef inline bint may_be_minority(Roster roster, const char* key, int level) except -1:
    if level == QUORUM:
        return False
    cdef Plan plan = roster.plan_of(key)
    return level <= plan.count // 2 or level == LOCAL_ONE or level == ANY or has_local_log(plan, level)


cdef inline int index_of(const char* key) noexcept:
    """Choose an entry by the slot and the bucket of a stored key."""
    return ((<uint8_t>key[0] << 8 | <uint8_t>key[1]) ^ <uint8_t>key[2] << 6) & (ENTRIES - 1)
