from cluster.leases.grantor cimport Grantor
from cluster.quorum.tally cimport Tally
from cluster.requests.write cimport Write
from libc.stdint cimport uint32_t, uint64_t


cdef class LeaseWaits:
    cdef Grantor grantor
    cdef list waiting                      # requests that count when a lease is over
    cdef uint64_t asked_again              # how often a write has waited, and asked its replicas again
    cdef int hold_own_ack(self, Write request, uint32_t silent, uint32_t unheard) except -1
    cdef int await_lease_end(self, Write request) except -1


cdef void hold_ack(Write request, int position, int named, uint32_t left_ms) noexcept
cdef uint32_t awaited_by(Write request) noexcept
cdef void release_acks(Write request) noexcept


cdef inline uint32_t heard_by(Tally tally) noexcept:
    """Return the replicas that have heard of a write, whatever their answer was."""
    return tally.acks | tally.refused | tally.older | tally.beside | tally.heard
