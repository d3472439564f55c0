from cluster.paging.page cimport Page
from cluster.paging.paged_tree cimport PagedTree
from libc.stdint cimport int64_t, uint64_t


cdef int clear(PagedTree tree, int64_t dead=*) except -1
cdef Page segment_for_push(PagedTree tree, uint64_t number, bytes text, bint has_ties)
cdef int rebalance(PagedTree tree, list freed) except -1
cdef int write_branches(PagedTree tree) except -1
cdef int rebuild(PagedTree tree, items) except -1
cdef int unload_all(PagedTree tree) except -1
