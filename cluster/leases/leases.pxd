from cluster.bus.roster cimport Roster
from cluster.bus.silence cimport MEMBERS_MAX
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.leases.bypasses cimport Bypasses
from cluster.leases.gaps cimport Gaps
from cluster.leases.intents cimport WriteIntents
from cluster.leases.marks cimport Marks
from cluster.quorum.plan cimport HOLDERS_MAX, Plan
from cluster.storage.replica cimport Replica
from libc.stdint cimport uint32_t, uint64_t

cdef enum:
    UNASKED_READS_MAX = 32     # cost about as much as one round of requests
    SHARES_MAX = 2             # the replicas of a partition but for this one


cdef struct Round:             # of a write, as the replica knows it that acknowledges it
    int member                 # its coordinator
    int level
    uint64_t plain_hlc         # its stamp if it is plain, else 0
    uint32_t silent            # when it comes again: the positions that were waited for in vain
    uint32_t unheard           # and those that have not answered yet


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


cdef struct Promises:          # of each replica of a partition
    uint32_t[HOLDERS_MAX] numbers
    uint32_t[HOLDERS_MAX] beats          # when they began, unbroken since
    uint64_t[HOLDERS_MAX] until_ms
    uint64_t[HOLDERS_MAX] began_hlc      # later than all that was acknowledged without this node before


cdef struct Held:              # by this node, of one partition, from each of its replicas
    uint32_t since             # the epoch of the plan under which they were given
    bint used                  # by a command since the last request
    uint64_t wanted_ms         # until then it is asked for
    uint64_t asked_ms          # when it was asked for last
    Promises alone             # as the holder
    Promises beside            # for reading only, beside the holder
    bint shares                # that is what it asks for
    uint32_t length_ms         # of the leases and intents that it asks for (lengths.py); 0: LEASE_MS
    uint32_t reads, writes     # since the last renewal: what was read here, and stored for other nodes
    uint32_t earlier_reads     # they fade within a second
    float debt                 # see demand.pyx
    bint is_mostly_written     # the debt has been at its limit, and not been paid since


cdef class Leases:
    cdef Environment env
    cdef Roster roster
    cdef Replica replica
    cdef public bint wanted                # directive lease-reads
    cdef bint given_back                   # this node stops, and goes by no lease any more
    cdef int partitions
    cdef Given* given
    cdef Held* held
    cdef Marks marks
    cdef readonly Bypasses bypasses
    cdef WriteIntents intents
    cdef readonly Gaps gaps
    cdef public object limit               # of what this replica grants (limit.py)
    cdef readonly object lengths, renewals
    cdef public object fence               # judges plain writes that a log's leader has not heard of
    cdef readonly uint32_t beat
    cdef uint32_t dropped_beat             # when this node last failed to store a write
    cdef uint32_t last_number
    cdef public uint64_t free_ms           # until then it may have promised what it has forgotten; 0: no more
    cdef uint64_t renew_ms
    cdef uint32_t period_ms                # from the last renewal to the next
    cdef readonly uint64_t distant_ms      # until then it asks for all leases that need distant replicas
    cdef uint32_t unasked_reads            # since the last renewal: those that a new request would serve
    cdef int uses_marks                    # for so many more renewals, marks are worth prefetching
    cdef uint64_t written_ms               # the last renewal before which another node had written here
    cdef uint32_t own_breadth              # the partitions in use of late that this node coordinates
    cdef uint32_t other_breadth            # and the other ones that were read here
    cdef uint64_t[MEMBERS_MAX] barred_ms   # until then a member gets no lease for reads
    cdef public float reads_a_write        # so many reads pay for a write that waits for a shared lease
    cdef public uint32_t reads_min         # within a second, for one partition to be shared by itself
    cdef readonly uint64_t reads, marked
    cdef public uint64_t waits
    cdef set doubted                       # keys of which others have shown something that was not known here
    cdef int doubt(self, list changes) except -1
    cdef int named(self, int partition, int member, uint32_t silent, uint32_t* left_ms) except -1
    cdef int named_for(self, const char* key, Py_ssize_t key_bytes, Round write, uint32_t* left_ms) except -1
    cdef int open_leader(self, Plan plan, int level) except -1
    cdef int named_with_leader(self, Plan plan, const char* key, Py_ssize_t key_bytes, Round write,
                               int leader, int named, uint32_t* left_ms) except -1
    cdef int named_beside(self, Given* given, int member, int named, uint64_t now_ms,
                          uint32_t* left_ms) noexcept
    cdef uint32_t granted_ms(self, uint32_t wanted_ms) except 0
    cdef bint may_give(self, Plan plan, uint32_t since, int member, uint64_t now_ms) noexcept
    cdef uint32_t grant(self, int partition, uint32_t since, int member, uint64_t now_ms,
                        uint32_t length_ms) except? 0
    cdef uint32_t share(self, int partition, uint32_t since, int member, uint64_t now_ms,
                        uint32_t length_ms) except? 0
    cdef uint32_t next_number(self) noexcept
    cdef int end(self, Given* given, uint64_t now_ms) noexcept
    cdef int next_beat(self) noexcept
    cdef bint covers(self, Plan plan, const char* key, Py_ssize_t key_bytes, uint64_t now_ms) except -1
    cdef bint suffice(self, Promises* promises, Plan plan, const char* key, Py_ssize_t key_bytes,
                      uint64_t now_ms) noexcept
    cdef bint reaches_back(self, Promises* promises, int partition, int position) noexcept
    cdef bint is_shareable(self, Plan plan) noexcept
    cdef bint shares_with(self, Plan plan, int member) noexcept
    cdef bint holds(self, Plan plan) noexcept
    cdef bint is_proved(self, Plan plan) noexcept
    cdef int mark(self, Plan plan, bytes key, uint32_t replicas, uint32_t beat) except -1
    cdef int mark_written(self, Plan plan, const Frame* frame) except -1
    cdef int take(self, Promises* promises, int position, uint32_t number, uint64_t until_ms,
                  uint64_t hlc) noexcept
    cdef int drop(self, int partition) noexcept
    cdef int begin_anew(self, Promises* promises) noexcept
    cdef int bar(self, Plan plan, uint32_t silent) noexcept
    cdef int tick(self) except -1
    cdef int grant_own(self, Plan plan, uint64_t now_ms) except -1
    cdef int receive(self, int member, object link, const Frame* frame) except -1
    cdef int receive_request(self, int member, object link, const Frame* frame) except -1
    cdef int receive_grants(self, int member, const Frame* frame) except -1
