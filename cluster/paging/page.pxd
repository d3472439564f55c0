from cluster.collections.tree cimport Tree
from cluster.paging.cache cimport Cached, PageCache
from cluster.versions.fields cimport Input
from libc.stdint cimport int64_t, uint64_t

cdef enum:
    ITEM_OVERHEAD_BYTES = 130      # of an item in memory
    BOUND_BYTES_MAX = 400          # of the text of a lower bound


cdef class Page(Cached):
    cdef PageCache cache
    cdef Page parent
    cdef int64_t count, bytes      # of the items below it
    cdef uint64_t low_number
    cdef bytes low_text
    cdef bint is_branch, is_dirty
    # of a branch
    cdef uint64_t id               # 0: the root
    cdef list children             # None: not loaded
    # of a segment
    cdef uint64_t least, most
    cdef Tree items                # None: not loaded
    cdef dict overlay              # {(number, text): value, or None for gone}, while it is not loaded
    cdef bint is_pinned
    cdef int64_t dead              # an estimate of the dead records from `least` to `most`
    cdef int64_t dead_below, dead_above        # and of those in the rest of its range
    cdef object inventory          # None: it is loaded by a range read

    cdef int adopt(self, list children) except -1
    cdef int add_up(self) except -1
    cdef int weigh(self) except -1
    cdef int unload(self) except -1
    cdef bint has_loaded_children(self) except -1


cdef Page new_page(PageCache cache, bint is_branch)
cdef bytes encode_children(Page branch)
cdef list decode_children(PageCache cache, Input* source)
