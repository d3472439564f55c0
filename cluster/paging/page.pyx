"""The directory of a paged tree: branches, and below them segments.

A *segment* is a range of about 200 neighbouring items. Each item is a record of its own, so the directory
holds only the segment's bounds and size, and loading it is one range read. A *branch* lists up to 32 pages,
and is one record. The sizes make ranks and indexes cost O(log n) without any item being read.

    branch   := children:number child* [dead]        see inventory.pyx for `dead`
    child    := id:number count:number bytes:number low_number:number low_text:text [least:u64 most:u64]

A child with id 0 is a segment. A key belongs to the last child whose lower bound is not above it, or else to
the first. `least` and `most` bound the numbers that a segment holds, so that loading the end of a queue does
not pass the tombstones of all that was popped there.
"""

from cluster.versions.fields cimport (
    put_number, put_text, put_u64, take_count, take_number, take_text, take_u64)
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport UINT64_MAX

cdef enum:
    NUMBER_BYTES_MAX = 10
    CHILD_BYTES_MIN = 5
    CHILD_BYTES_MAX = 5 * NUMBER_BYTES_MAX + 16        # without its text
    PAGE_BYTES = 250               # in memory
    TREE_BYTES = 1700              # of an empty Tree


cdef class Page(Cached):
    """A branch or a segment. It `is_dirty` while its parent's record does not say what it holds, and
    `is_pinned` while it has changes that are not written."""

    cdef int adopt(self, list children) except -1:
        cdef Page child
        self.children = children
        for child in children:
            child.parent = self
        return self.weigh()

    cdef int add_up(self) except -1:
        """Set the size of a branch from its children."""
        cdef Page child
        self.count = self.bytes = 0
        for child in self.children:
            self.count += child.count
            self.bytes += child.bytes
        return 0

    cdef int weigh(self) except -1:
        """Tell the cache what a loaded page takes. A root stays as long as its collection."""
        if not self.is_branch:
            return self.cache.charge(self, TREE_BYTES + self.bytes + self.count * ITEM_OVERHEAD_BYTES)
        return self.cache.charge(self, PAGE_BYTES * (1 + len(self.children))) if self.id else 0

    cdef int unload(self) except -1:
        self.children = self.items = self.overlay = None
        self.is_pinned = False
        return self.cache.release(self)

    def correct_dead(self, int64_t counted):
        """Take in how many dead records a segment has from `least` to `most`. The others that were expected
        lie beyond those, or are gone, so half of them stay in the estimates."""
        counted = max(counted, 0)
        cdef int64_t missing = max(self.dead - counted, 0)
        self.dead = counted
        self.dead_below += missing // 4
        self.dead_above += missing // 4

    cdef bint has_loaded_children(self) except -1:
        cdef Page child
        for child in self.children:
            if child.weight:
                return True
        return False

    cdef bint evict(self, bint between_commands) except -1:
        if self.is_pinned or (
                self.is_branch and (not between_commands or self.is_dirty or self.has_loaded_children())):
            return False
        self.unload()
        return True


cdef Page new_page(PageCache cache, bint is_branch):
    """An empty one, below all keys."""
    cdef Page page = Page.__new__(Page)
    page.cache, page.is_branch, page.low_text, page.least = cache, is_branch, b"", UINT64_MAX
    return page


cdef bytes encode_children(Page branch):
    cdef Page child
    cdef Py_ssize_t room = NUMBER_BYTES_MAX
    for child in branch.children:
        room += CHILD_BYTES_MAX + len(child.low_text)
    cdef bytes text = PyBytes_FromStringAndSize(NULL, room)
    cdef char* at = put_number(PyBytes_AS_STRING(text), len(branch.children))
    for child in branch.children:
        at = put_number(put_number(put_number(at, child.id), child.count), child.bytes)
        at = put_text(put_number(at, child.low_number), child.low_text)
        if not child.is_branch:
            at = put_u64(put_u64(at, child.least), child.most)
    return text[:at - PyBytes_AS_STRING(text)]


cdef list decode_children(PageCache cache, Input* source):
    """Raises Malformed."""
    cdef list children = []
    cdef Page child
    cdef uint64_t id
    cdef Py_ssize_t _i
    for _i in range(take_count(source, CHILD_BYTES_MIN)):
        id = take_number(source)
        child = new_page(cache, id != 0)
        child.id, child.count, child.bytes = id, take_number(source), take_number(source)
        child.low_number, child.low_text = take_number(source), take_text(source)
        if not child.is_branch:
            child.least, child.most = take_u64(source), take_u64(source)
        children.append(child)
    return children
