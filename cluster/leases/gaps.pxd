from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.quorum.plan cimport HOLDERS_MAX, Plan
from cluster.storage.replica cimport Replica
from libc.stdint cimport int64_t, uint32_t, uint64_t


cdef struct Account:           # of one partition
    uint32_t since             # the epoch of its plan
    uint32_t whole_beat        # this node has every acknowledged write that began before this beat
    uint64_t gap_hlc           # no write that a replica may lack is newer; 0: there is none
    uint64_t began_hlc         # when its newest lease began
    uint64_t again_ms          # not to be asked about before; 0: it has not been, for that lease
    uint32_t[HOLDERS_MAX] beats            # as `whole_beat`, for the writes that each replica answers for


cdef class Gaps:
    cdef Environment env
    cdef Roster roster
    cdef Replica replica
    cdef object writes
    cdef Account* accounts
    cdef list waiting                      # questions, until the writes before them have ended
    cdef public bint is_new                # the first process of a node, begun without data
    cdef int64_t offset_ms                 # wall clock less steady one, the least since gaps were dated
    cdef bint is_dated                     # the time is known
    cdef dict hindering                    # partition -> hlc past which a proof would help readers
    cdef int note(self, int partition) noexcept
    cdef bint is_open(self, int partition) noexcept
    cdef int begin(self, int partition) noexcept
    cdef bint is_due(self, int partition, bint is_read) except -1
    cdef int receive(self, int member, object link, const Frame* frame, uint32_t beat) except -1
    cdef int confirm(self, Plan plan, int position, uint32_t beat) noexcept
