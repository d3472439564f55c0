from cluster.paging.paged_tree cimport PagedTree


cdef int clear(PagedTree tree) except -1
cdef int rebalance(PagedTree tree, list freed) except -1
cdef int write_branches(PagedTree tree) except -1
cdef int rebuild(PagedTree tree, items) except -1
cdef int unload_all(PagedTree tree) except -1
