from cluster.bus.roster cimport Roster
from cluster.bus.silence cimport MEMBERS_MAX
from cluster.leases.grantor cimport Grantor
from cluster.quorum.plan cimport Plan
from cluster.requests.write cimport Write
from libc.stdint cimport uint32_t, uint64_t


cdef class Spares:
    cdef Roster roster
    cdef Grantor grantor
    cdef uint64_t written_ms                   # of the last write that was counted
    cdef uint64_t credit_ms                    # rises while writes come often, and falls with time
    cdef uint64_t[MEMBERS_MAX] late_until_ms   # until then a member is urgent only if the others are late too
    cdef bint are_possible(self) noexcept
    cdef bint count_write(self) noexcept
    cdef uint32_t readers(self, Plan plan) noexcept
    cdef uint32_t candidates(self, Plan plan, uint32_t positions) noexcept
    cdef uint32_t next_urgent(self, Plan plan, uint32_t candidates) noexcept
    cdef uint32_t of_write(self, Write request, uint32_t positions) noexcept
    cdef void note_answer(self, Write request) noexcept
