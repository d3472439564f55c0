from cluster.commits.entries cimport EntryHead
from cluster.environment cimport Environment
from cluster.storage.store cimport Store
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint64_t


cdef struct Slot:
    uint64_t stamp
    int uses                               # entries in it that a log still holds
    int next                               # the next free slot, or -1
    int parts                              # the records that hold a long body, or 0
    int generation                         # 0 or 1: which records these are
    bint is_stale                          # it is free, and its record still holds entries

cdef struct Logged:
    uint64_t index
    int slot
    uint64_t oldest_hlc                    # that it may bring to the data; 0 until somebody has asked


cdef class Slots:
    cdef Environment env
    cdef Store store
    cdef Clock clock
    cdef Slot* table
    cdef list bodies                       # by slot
    cdef int capacity, first_free, stale_count
    cdef dict found                        # group -> [(slot, head), ...]: the entries of the last process
    cdef bint has_full_peers               # another member's disk is full (full_disks.py)
    cdef int add(self, uint64_t stamp, bytes body) except -1
    cdef bytes read_parts(self, int slot, bytes record)
    cdef int fill(self, bytes body, Py_ssize_t versions) except -1
    cdef int release(self, int slot) except -1
    cdef int write_parts(self, int slot, bytes body) except -1
    cdef int write(self, int slot, bytes body) except -1


cdef class ReplicaLog:
    cdef Slots slots
    cdef readonly int group, partition
    cdef readonly bint is_local            # it is the log of this data centre
    cdef readonly uint64_t promised        # no entry of a lower term is accepted
    cdef readonly uint64_t accepted        # the term of `entries`
    cdef readonly uint64_t last            # the last index accepted in that term
    cdef Logged* held                      # the entries that are not known to be complete, the oldest first
    cdef readonly int count
    cdef int capacity
    cdef bint is_watched                   # CommitLogs looks whether its leader has gone
    cdef readonly bint may_vote            # False after a lost disk, until the replica has settled
    cdef readonly uint64_t settled_since   # the latest epoch under which it has seen an entry complete
    cdef public int leader                 # the member to which it has granted the leader lease, or -1
    cdef public uint64_t lease_ms          # the end of that lease
    cdef readonly bint is_closed           # the leader of the promised term has resigned and left no entry
    cdef readonly bint is_undecided        # entries of an earlier term may still be chosen
    cdef int* named_leader                 # where acknowledgements find both (leases/leases.pyx), or NULL
    cdef uint64_t first                    # the first index of this term that this process accepted
    cdef uint64_t since                    # the epoch under which `accepted` was elected
    cdef uint64_t stamp
    cdef dict former                       # member -> (term, last index) accepted from it before
    cdef void publish(self) noexcept
    cdef void note_decided(self, uint64_t term) noexcept
    cdef void note_resigned(self, uint64_t term, bint is_closed) noexcept
    cdef int append(self, const EntryHead* head, int slot) except -1
    cdef int link(self, int slot, uint64_t index) except -1
    cdef int drop_through(self, uint64_t index) except -1
    cpdef int trim(self, uint64_t term, uint64_t complete) except -1
    cdef int retract(self, uint64_t term, uint64_t index) except -1
    cdef bint may_have(self, uint64_t term, uint64_t index) except -1
    cdef int save(self, uint64_t promised, uint64_t accepted, bint may_vote) except -1


cdef inline int group_of(int partition, bint is_local) noexcept:
    """Return the number of a partition's log over all replicas, or of that for this data centre."""
    return 2 * partition + is_local


cdef inline int member_in(uint64_t term) noexcept:
    """Return the member that was the candidate of a term."""
    return term & 0xFFFF
