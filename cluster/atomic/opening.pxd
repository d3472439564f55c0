from cluster.atomic.view cimport View
from cluster.items.index cimport ItemIndex
from cluster.items.replica cimport IndexedReplica
from cluster.items.working cimport WorkingCopy
from cluster.quorum.plan cimport Plan
from cluster.versions.state cimport State
from libc.stdint cimport uint32_t, uint64_t


cdef class Opening:
    cdef View view
    cdef object work                       # yields (ms to wait, None or what may end that by its `wake`)
    cdef dict asked                        # stored key -> (replicas that have given their items, vouched)
    cdef dict copies                       # stored key -> (name of the head, items), of other partitions
    cdef dict tries
    cdef WorkingCopy current_copy(self, bytes stored)
    cdef WorkingCopy copy_of(self, bytes stored)
    cdef ItemIndex matching_index(self, bytes stored)
    cdef dict fetched(self, bytes stored)
    cdef int note_new(self, bytes stored, WorkingCopy copy) except -1
    cdef State read_state(self, bytes stored)
    cdef int count_try(self, bytes stored) except -1
    cdef uint32_t to_ask(self, Plan plan) except? 0
    cdef IndexedReplica replica(self)


cdef tuple name_of(State state, uint64_t now_ms)
