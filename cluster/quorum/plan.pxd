from cluster.quorum.need cimport Need, REPLICAS_MAX
from libc.stdint cimport uint32_t, uint64_t


cdef enum:
    EVERYONE = -1              # the partition of a plan for all who hold anything
    HOLDERS_MAX = 8            # replicas of a partition that may have a holder


cdef class Plan:
    cdef readonly int partition
    cdef readonly uint32_t since                # the epoch in which its replicas changed last, 0: never
    cdef readonly int count                     # replicas
    cdef readonly int readable                  # so many of them answer reads: the first ones
    cdef int[REPLICAS_MAX] members              # in the order of preference
    cdef readonly uint32_t everywhere           # all of them as bits
    cdef readonly int mine                      # this node's position, -1: not a replica
    cdef readonly uint32_t near                 # those in this node's data centre
    cdef readonly uint32_t outlying             # those outside a data centre that has a majority of them
    cdef readonly bint may_lease                # one of them may answer reads alone (leases/leases.pyx)
    cdef int cohort                             # see Roster.use_members
    cdef readonly tuple replicas, places
    cdef object standing_in                     # who may stand in for a replica, or how to find out
    cdef str here
    cdef tuple sets                             # of replicas as bits: a write needs its level in each
    cdef dict read_needs, write_needs
    cdef int last_read_level, last_write_level  # most requests ask for the same
    cdef Need last_read_need, last_write_need
    cdef int use(self, assignment) except -1
    cdef int position(self, int member) noexcept
    cdef bint is_near(self, int member) noexcept
    cdef Need need(self, int level, bint writing)


cdef inline uint32_t readable(Plan plan) noexcept:
    """Positions that may answer reads, as bits."""
    return <uint32_t>((<uint64_t>1 << plan.readable) - 1)
