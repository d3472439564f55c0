from cluster.atomic.opening cimport Opening
from cluster.atomic.view cimport View
from cluster.collections.collection cimport Collection
from cluster.items.index cimport ItemIndex
from cluster.items.working cimport WorkingCopy
from cluster.versions.head cimport Head
from cluster.versions.state cimport State
from libc.stdint cimport uint64_t


cdef class Draft:
    cdef WorkingCopy copy
    cdef dict changes
    cdef set added
    cdef bint is_new
    cdef State state                       # of the head that its last change has written
    cdef list versions                     # of its items, once the run has ended
    cdef uint64_t checksum
    cdef int note(self, dict changes, added) except -1


cdef class LargeCollections:
    cdef View view
    cdef dict drafts                       # by stored key, of the run under way
    cdef list read                         # the indexes that this run has used
    cdef Opening opening
    cdef object copies, claiming           # None until they are needed
    cdef int waits
    cdef public bint has_loaded
    cpdef Collection value(self, bytes stored, Head head)
    cdef Collection read_only(self, bytes stored, Head head)
    cpdef Draft draft(self, bytes stored, Head head)
    cdef Draft add_draft(self, bytes stored, WorkingCopy copy)
    cdef int use(self, ItemIndex index) except -1
    cdef Draft begin_new(self, bytes stored, Head head)
    cpdef write(self, bytes stored, Collection value, dict changes, added)
    cdef Head located(self, bytes stored, Head head)
    cdef int write_head(self, bytes stored, Head head) except -1
    cdef uint64_t line_of(self, bytes stored) except? 0
    cdef int write_out(self, bytes stored, Draft draft, Head head) except -1
