from cluster.paging.page cimport Page
from cluster.paging.paged_tree cimport PagedTree
from libc.stdint cimport int64_t


cdef int merge_segments(PagedTree tree, Page branch, int64_t items_max, int64_t bytes_max,
                        list freed) except -1
cdef int merge_branches(PagedTree tree, Page branch, Py_ssize_t children_max, list freed) except -1
