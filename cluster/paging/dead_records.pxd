from cluster.paging.page cimport Page
from cluster.paging.paged_tree cimport PagedTree
from libc.stdint cimport int64_t, uint64_t


cdef int note_dead(PagedTree tree, uint64_t number, bytes text, int64_t count) except -1
cdef int64_t dead_in(Page page) except -1
cdef int pass_on(PagedTree tree, Page branch, Py_ssize_t index, int64_t dead) except -1
cdef int narrow(Page segment) except -1
cdef int review(PagedTree tree, Page segment, list freed) except -1
cdef int drop_inventory(Page segment, list freed) except -1
cdef int write_inventory(PagedTree tree, Page segment) except -1
