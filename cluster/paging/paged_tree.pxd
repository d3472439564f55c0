from cluster.collections.tree cimport Place, Tree
from cluster.paging.cache cimport Cached, PageCache
from cluster.paging.page cimport Page
from libc.stdint cimport int64_t, uint64_t


cdef class Records(Cached):
    cdef PageCache cache
    cdef list changes                      # of the command that runs, not written yet
    cdef uint64_t last_page_id
    cdef bint must_not_wait                # reads go to the disk themselves, and raise no NeedsDisk
    cdef bint keeps_dead                   # dead records may stay for any length of time
    cdef int unchecked_left                # inventories to write before dead records are counted again
    cdef int activate(self) except -1
    cdef bytes read_item(self, char section, uint64_t number, bytes text)
    cdef void prefetch_item(self, char section, uint64_t number, bytes text) noexcept
    cdef list read_range(self, char section, tuple start, tuple end)
    cdef bytes read_page(self, uint64_t id)
    cdef int write_page(self, uint64_t id, bytes text) except -1
    cdef object mismatch(self)


cdef class Change:
    cdef PagedTree tree
    cdef Page segment
    cdef uint64_t number
    cdef bytes text, stored                # `stored` None: the item is gone
    cdef int64_t count, bytes              # what the segment has gained


cdef class PagedTree(Tree):
    cdef Records records
    cdef Page top
    cdef char section
    cdef bint has_scores, is_index
    cdef bint is_read_in_order             # a rank has been asked for, so loaded segments are of use
    cdef Py_ssize_t copied_bytes_max       # of a value that an inventory holds
    cdef Page segment_for(self, uint64_t number, object text, Py_ssize_t* before)
    cdef Page segment_at(self, Py_ssize_t* rank)
    cdef object look_up(self, Page segment, uint64_t number, bytes text)
    cdef int change(self, Page segment, uint64_t number, bytes text, object value, int64_t count,
                    int64_t gained_bytes) except -1
    cdef int adjust(self, uint64_t number, bytes text, object old, object new, Page segment=*) except -1
    cdef int enter(self, Page segment, uint64_t number, bytes text, object value, int64_t count,
                   int64_t gained_bytes) except -1
    cdef int resize(self, Page segment, int64_t count, int64_t gained_bytes) except -1
    cdef int undo(self, Change change) except -1
    cdef int load_branch(self, Page branch) except -1
    cdef int load_segment(self, Page segment) except -1
    cdef object decoded(self, bytes stored)


cdef int64_t item_bytes(bytes text, object value) noexcept
cdef bytes encoded(object value)
cdef tuple bounds_of(Page segment)
