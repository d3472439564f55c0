from cluster.storage.store cimport Store
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint64_t


cdef class Slots:
    cdef Store store
    cdef Clock clock
    cdef list stamps, free
    cdef dict stale                        # free slots whose record still holds an entry
    cdef readonly dict found               # slot -> frame, of the entries that the last process left
    cdef int fill(self, bytes frame) except -1
    cdef int release(self, int slot) except -1
    cdef int write(self, int slot, bytes frame) except -1


cdef class ReplicaLog:
    cdef Slots slots
    cdef readonly int group
    cdef readonly uint64_t promised        # no entry of a lower term is accepted
    cdef readonly uint64_t accepted        # the term of `entries`
    cdef readonly uint64_t last            # the last index accepted in that term
    cdef readonly object entries           # (index, slot, frame) of those that are not known to be complete
    cdef readonly bint may_vote            # False after a lost disk, until the replica has settled
    cdef readonly uint64_t settled_since   # the latest epoch under which it has seen an entry complete
    cdef public int leader                 # the member to which it has granted the leader lease, or -1
    cdef public uint64_t lease_ms          # the end of that lease
    cdef uint64_t first                    # the first index of this term that this process accepted
    cdef uint64_t since                    # the epoch under which `accepted` was elected
    cdef uint64_t stamp
    cdef dict former                       # member -> (term, last index) accepted from it before
    cdef int append(self, uint64_t term, uint64_t index, uint64_t since, bytes frame) except -1
    cpdef int trim(self, uint64_t term, uint64_t complete) except -1
    cdef int retract(self, uint64_t term, uint64_t index) except -1
    cdef bint may_have(self, uint64_t term, uint64_t index) except -1
    cdef int save(self, uint64_t promised, uint64_t accepted, bint may_vote) except -1


cdef inline int member_in(uint64_t term) noexcept:
    """Return the member that was the candidate of a term."""
    return term & 0xFFFF
