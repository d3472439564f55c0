"""Short ranges of a large memtable bucket, without sorting the bucket for each of them.

All items of a collection share one bucket (memtable.pyx), which may hold a hundred thousand keys. A cursor
sorts the whole bucket, which takes tens of milliseconds. Here the work is kept between reads: the keys are
held in sorted chunks, and neighbouring chunks of equal size are merged, as in a binary counter. A range is
then a binary search in each chunk and a pass over the keys that are in no chunk yet.

One read sorts only a bounded amount, so the first reads after a bulk load pass over more unsorted keys.
Nodes of the newest runs can still move, and never enter a chunk. Only the memtable's writer may use this.
"""

from engine.memory.cursor cimport MemtableCursor
from engine.memory.memtable cimport Memtable
from engine.memory.nodes cimport (
    ADDRESS_BYTES, Node, Reference, Run, address_in, compare_keys, key_of, prefetch, prefix_of,
)
from libc.stdint cimport SIZE_MAX, uint32_t, uint64_t
from libc.stdlib cimport free, malloc, qsort, realloc
from libc.string cimport memcpy

from engine.memory.memtable import MOVABLE_RUNS

cdef enum:
    CHUNK_MIN = 256
    CHUNK_MAX = 32768
    COMPARISONS_MAX = 40_000       # that one read spends on sorting, about two milliseconds
    SORT_COMPARISONS = CHUNK_MIN * 8
    PREFETCH = 8


cdef class MemtableOrder:
    """The sorted chunks of one memtable's large buckets."""

    cdef readonly Memtable memtable
    cdef dict buckets

    def __init__(self, Memtable memtable):
        self.memtable, self.buckets = memtable, {}

    def cursor(self, uint64_t sequence, bytes start, bytes end, size_t enough=0):
        """Return a cursor over start <= key < end, or None if there is no such key. Both bounds must begin
        with the same two bytes. The cursor is good until the next write.

        If the range has more than `enough` keys, the cursor may show any of them, but at least so many."""
        cdef int prefix = prefix_of(start, len(start))
        if self.memtable.heads == NULL or self.memtable.heads[prefix] == 0:
            return None
        cdef RangeCursor cursor = RangeCursor.__new__(RangeCursor)
        cursor.memtable, cursor.sequence, cursor.start, cursor.end = self.memtable, sequence, start, end
        cursor.enough = enough or SIZE_MAX
        cursor.prefix = cursor.last_prefix = prefix
        cdef uint64_t settled = cursor.take_runs(self.memtable.heads[prefix], MOVABLE_RUNS)
        cdef BucketOrder bucket = self.buckets.get(prefix)
        if settled and bucket is None:
            bucket = self.buckets[prefix] = BucketOrder.__new__(BucketOrder)
        if settled:
            bucket.catch_up(settled)
            bucket.sort_some()
            bucket.find(cursor)
        qsort(cursor.sorted, cursor.count, sizeof(Reference), compare_references)
        return cursor if cursor.count else None


cdef class RangeCursor(MemtableCursor):
    """A cursor whose references are only those of one range."""

    cdef bytes start, end
    cdef size_t enough

    cdef uint64_t take_runs(self, uint64_t head, int count) except? 0:
        """Take what is in range of the newest `count` runs, and return the head of the older ones."""
        cdef Run* run
        cdef uint32_t i
        while head and count:
            run = <Run*>(head >> 16)
            for i in range(head & 0xff):
                self.take_if_inside(node_at(run, i))
            head, count = run.older, count - 1
        return head

    cdef inline int take_if_inside(self, Node* node) except -1:
        return self.take(node) if not is_below(node, self.start) and is_below(node, self.end) else 0

    cdef int take(self, Node* node) except -1:
        cdef Reference* larger
        if self.count == self.room:
            larger = <Reference*>realloc(self.sorted, (2 * self.room + 64) * sizeof(Reference))
            if larger == NULL:
                raise MemoryError
            self.sorted, self.room = larger, 2 * self.room + 64
        self.sorted[self.count].node = node
        self.count += 1
        return 0


cdef class BucketOrder:
    """`nodes` are the chunks, which end at `ends`, and behind them the nodes that are not sorted yet."""

    cdef Node** nodes
    cdef size_t count, room
    cdef list ends
    cdef uint64_t known_head       # the runs from this one on are in `nodes`

    def __cinit__(self):
        self.ends = [0]

    def __dealloc__(self):
        free(self.nodes)

    cdef int catch_up(self, uint64_t newest) except -1:
        """Append the nodes of the runs that are new, in the order of their arrival."""
        cdef uint64_t head = newest
        cdef size_t count = self.count, at, i
        cdef Node** larger
        while head != self.known_head:
            count += head & 0xff
            head = (<Run*>(head >> 16)).older
        if count > self.room:
            larger = <Node**>realloc(self.nodes, (count + count // 2) * sizeof(Node*))
            if larger == NULL:
                raise MemoryError
            self.nodes, self.room = larger, count + count // 2
        head, at = newest, count
        while head != self.known_head:
            at -= head & 0xff
            for i in range(head & 0xff):
                self.nodes[at + i] = node_at(<Run*>(head >> 16), i)
            head = (<Run*>(head >> 16)).older
        self.count, self.known_head = count, newest
        return 0

    cdef int sort_some(self) except -1:
        cdef size_t spent = 0, first, middle, end
        while spent < COMPARISONS_MAX:
            end = self.ends[-1]
            if len(self.ends) > 2:
                first, middle = self.ends[-3], self.ends[-2]
                if middle - first == end - middle < CHUNK_MAX:
                    self.merge(first, middle, end)
                    del self.ends[-2]
                    spent += end - first
                    continue
            if self.count - end < CHUNK_MIN:
                break
            qsort(self.nodes + end, CHUNK_MIN, sizeof(Node*), compare_nodes)
            self.ends.append(end + CHUNK_MIN)
            spent += SORT_COMPARISONS
        return 0

    cdef int merge(self, size_t first, size_t middle, size_t end) except -1:
        cdef size_t size = middle - first, left = 0, right = middle, to = first
        if compare_nodes(&self.nodes[middle - 1], &self.nodes[middle]) < 0:
            return 0
        cdef Node** copy = <Node**>malloc(size * sizeof(Node*))
        if copy == NULL:
            raise MemoryError
        memcpy(copy, self.nodes + first, size * sizeof(Node*))
        while left < size:
            if right < end and compare_nodes(&self.nodes[right], &copy[left]) < 0:
                self.nodes[to], right = self.nodes[right], right + 1
            else:
                self.nodes[to], left = copy[left], left + 1
            to += 1
        free(copy)
        return 0

    cdef int find(self, RangeCursor cursor) except -1:
        cdef size_t first = 0, end, at
        for end in self.ends[1:]:
            at = self.place_of(cursor.start, first, end)
            while at < end and cursor.count < cursor.enough and is_below(self.nodes[at], cursor.end):
                cursor.take(self.nodes[at])
                at += 1
            first = end
        for at in range(first, self.count):
            if cursor.count >= cursor.enough:
                break
            if at + PREFETCH < self.count:
                prefetch(self.nodes[at + PREFETCH])
            cursor.take_if_inside(self.nodes[at])
        return 0

    cdef size_t place_of(self, bytes key, size_t low, size_t high) noexcept:
        cdef size_t middle
        while low < high:
            middle = (low + high) >> 1
            if is_below(self.nodes[middle], key):
                low = middle + 1
            else:
                high = middle
        return low


cdef inline Node* node_at(Run* run, size_t place) noexcept:
    cdef uint64_t address = 0
    memcpy(&address, address_in(run, place), ADDRESS_BYTES)
    return <Node*>address


cdef inline bint is_below(Node* node, bytes key) noexcept:
    return compare_keys(key_of(node), node.key_bytes, key, len(key)) < 0


cdef int compare_nodes(const void* left, const void* right) noexcept nogil:
    cdef Node* one = (<Node**>left)[0]
    cdef Node* other = (<Node**>right)[0]
    return compare_keys(key_of(one), one.key_bytes, key_of(other), other.key_bytes)


cdef int compare_references(const void* left, const void* right) noexcept nogil:
    return compare_nodes(&(<Reference*>left).node, &(<Reference*>right).node)
