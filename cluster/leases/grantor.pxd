from cluster.bus.roster cimport Roster
from cluster.bus.silence cimport MEMBERS_MAX
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.leases.gaps cimport Gaps
from cluster.leases.intents cimport WriteIntents
from cluster.leases.renewals cimport Renewals
from cluster.quorum.plan cimport HOLDERS_MAX, Plan
from libc.stdint cimport uint32_t, uint64_t

cdef enum:
    SHARES_MAX = 2             # the replicas of a partition but for this one


cdef struct Round:             # of a write, as the replica knows it that acknowledges it
    int member                 # its coordinator
    int level
    uint64_t plain_hlc         # its stamp if it is plain, else 0
    uint32_t silent            # when it comes again: the positions that were waited for in vain
    uint32_t unheard           # and those that have not answered yet
    bint is_strict             # the fence is never waived for it


cdef struct Share:             # for reading only, beside the holder
    int member
    uint32_t number            # another one for each time that something was counted without it
    uint32_t since             # the epoch of the plan under which it was given last
    uint64_t until_ms          # 0: nobody has it


cdef struct Given:             # by this replica
    int holder                 # a member, or -1
    uint32_t number            # another one for each time that nothing was counted without its holder
    uint32_t since             # the epoch of the plan under which it was given last
    uint64_t until_ms
    uint64_t barred_ms         # until then `barred` gets none
    int barred
    bint ends                  # somebody waits for its end: it is not renewed
    int[2] leaders             # by `is_local` of the log: its leader + 1, UNDECIDED, or 0 for a closed term
    Share[SHARES_MAX] shares
    uint64_t shared_ms         # the latest end of them, 0: there are none


cdef class Grantor:
    cdef Environment env
    cdef Roster roster
    cdef Gaps gaps
    cdef Renewals renewals
    cdef WriteIntents intents
    cdef int partitions
    cdef Given* given
    cdef public object limit               # of what this replica grants (limit.py)
    cdef public object fence               # judges plain writes that a log's leader has not heard of
    cdef uint32_t last_number
    cdef public uint64_t free_ms           # until then it may have promised what it has forgotten; 0: no more
    cdef uint64_t[MEMBERS_MAX] barred_ms   # until then a member gets no lease for reads
    cdef int named(self, int partition, int member, uint32_t silent, uint32_t* left_ms) except -1
    cdef int named_for(self, const char* key, Py_ssize_t key_bytes, Round write, uint32_t* left_ms) except -1
    cdef int open_leader(self, Plan plan, int level) except -1
    cdef int named_with_leader(self, Plan plan, const char* key, Py_ssize_t key_bytes, Round write,
                               int leader, int named, uint32_t* left_ms) except -1
    cdef int named_beside(self, Given* given, int member, int named, uint64_t now_ms,
                          uint32_t* left_ms) noexcept
    cdef int bar(self, Plan plan, uint32_t silent) noexcept
    cdef int receive_request(self, int member, object link, const Frame* frame) except -1
    cdef uint32_t next_number(self) noexcept
    cdef int end(self, Given* given, uint64_t now_ms) noexcept
    cdef uint32_t granted_ms(self, uint32_t wanted_ms) except 0
    cdef bint may_give(self, Plan plan, uint32_t since, int member, uint64_t now_ms) noexcept
    cdef uint32_t grant(self, int partition, uint32_t since, int member, uint64_t now_ms,
                        uint32_t length_ms) except? 0
    cdef uint32_t share(self, int partition, uint32_t since, int member, uint64_t now_ms,
                        uint32_t length_ms) except? 0


cdef inline bint is_shareable(Plan plan) noexcept:
    """Whether writes may wait for all of its replicas: there are few, and none is far."""
    return plan.count == SHARES_MAX + 1 and plan.near == plan.everywhere
