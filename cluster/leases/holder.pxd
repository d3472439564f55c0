from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.leases.gaps cimport Gaps
from cluster.leases.grantor cimport Grantor
from cluster.leases.marks cimport Marks
from cluster.leases.renewals cimport Renewals
from cluster.quorum.plan cimport HOLDERS_MAX, Plan
from cluster.storage.replica cimport Replica
from libc.stdint cimport uint32_t, uint64_t

cdef enum:
    UNASKED_READS_MAX = 32     # cost about as much as one round of requests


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
    uint64_t refused_hlc       # when this node has last refused a write, or 0
    Promises alone             # as the holder
    Promises beside            # for reading only, beside the holder
    bint shares                # that is what it asks for
    uint32_t length_ms         # of the leases and intents that it asks for (lengths.py); 0: LEASE_MS
    uint32_t reads, writes     # since the last renewal: what was read here, and stored for other nodes
    uint32_t earlier_reads     # they fade within a second
    float debt                 # see demand.pyx
    bint is_mostly_written     # the debt has been at its limit, and not been paid since


cdef class Holder:
    cdef Environment env
    cdef Roster roster
    cdef Replica replica
    cdef Grantor grantor
    cdef Gaps gaps
    cdef Renewals renewals
    cdef readonly object lengths
    cdef public bint wanted                # directive lease-reads
    cdef bint given_back                   # this node stops, and goes by no lease any more
    cdef int partitions
    cdef Held* held
    cdef Marks marks
    cdef readonly uint32_t beat
    cdef uint32_t dropped_beat             # when this node last failed to store a write
    cdef set doubted                       # keys of which others have shown something that was not known here
    cdef uint64_t renew_ms
    cdef uint32_t period_ms                # from the last renewal to the next
    cdef readonly uint64_t distant_ms      # until then it asks for all leases that need distant replicas
    cdef uint32_t unasked_reads            # since the last renewal: those that a new request would serve
    cdef int uses_marks                    # for so many more renewals, marks are worth prefetching
    cdef uint32_t own_breadth              # the partitions in use of late that this node coordinates
    cdef uint32_t other_breadth            # and the other ones that were read here
    cdef public float reads_a_write        # so many reads pay for a write that waits for a shared lease
    cdef public uint32_t reads_min         # within a second, for one partition to be shared by itself
    cdef readonly uint64_t reads, marked
    cdef bint covers(self, Plan plan, const char* key, Py_ssize_t key_bytes, uint64_t now_ms) except -1
    cdef bint suffice(self, Promises* promises, Plan plan, const char* key, Py_ssize_t key_bytes,
                      uint64_t now_ms) noexcept
    cdef bint reaches_back(self, Promises* promises, int partition, int position) noexcept
    cdef bint shares_with(self, Plan plan, int member) noexcept
    cdef bint holds(self, Plan plan) noexcept
    cdef bint is_proved(self, Plan plan) noexcept
    cdef int mark(self, Plan plan, bytes key, uint32_t replicas, uint32_t beat) except -1
    cdef int mark_written(self, Plan plan, const Frame* frame) except -1
    cdef int next_beat(self) noexcept
    cdef int drop(self, int partition) noexcept
    cdef int note_refusal(self, int partition) noexcept
    cdef int begin_anew(self, Promises* promises) noexcept
    cdef int doubt(self, list changes) except -1
    cdef int tick(self) except -1
    cdef int begin_renewal(self, uint64_t now_ms) except -1
    cdef int grant_own(self, Plan plan, uint64_t now_ms) except -1
    cdef int receive_grants(self, int member, const Frame* frame) except -1
    cdef int take(self, Promises* promises, int position, uint32_t number, uint64_t until_ms,
                  uint64_t hlc) noexcept


cdef inline void count_write(Holder holder, int partition, int coordinator) noexcept:
    """This replica acknowledges a write. One of another node is a reason not to share the lease."""
    holder.held[partition].writes += coordinator != holder.roster.me
