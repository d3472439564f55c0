"""Sorting the keys of a memtable bucket.

The keys lie all over the arena, so each look at one may miss the processor's cache, and those of one
collection share a long prefix. A multikey quicksort therefore copies eight bytes of each key beside its
address, and looks at a key again only when these are equal.
"""

from engine.memory.nodes cimport Node, Reference, compare_keys, key_of, prefetch, word_at
from libc.stdint cimport uint32_t, uint64_t
from libc.stdlib cimport qsort

cdef enum:
    NODES_AHEAD = 16           # that are prefetched
    INSERTION_MAX = 12         # keys that are sorted by insertion
    NEARLY_SORTED_MIN = 256
    DEPTH_MAX = 96             # of the recursion; bad pivots or very long prefixes are left to qsort then


cdef inline void sort_bucket(Reference* references, uint32_t count) noexcept nogil:
    """Sort distinct keys whose first two bytes are equal."""
    if count < NEARLY_SORTED_MIN or not sort_if_nearly_sorted(references, count):
        sort_from(references, count, 2, 0)


cdef inline void sort_from(Reference* references, uint32_t count, uint32_t offset, int depth) noexcept nogil:
    """Sort keys that are equal before an offset."""
    cdef uint32_t i
    if count < 2:
        return
    for i in range(count):
        if i + NODES_AHEAD < count:
            prefetch(references[i + NODES_AHEAD].node)
        references[i].next8 = word_at(key_of(references[i].node), references[i].node.key_bytes, offset)
    sort_words(references, count, offset, depth)


cdef inline void sort_words(Reference* references, uint32_t count, uint32_t offset, int depth) noexcept nogil:
    """The same for References that have their bytes from that offset on."""
    if count <= INSERTION_MAX:
        sort_by_insertion(references, count)
        return
    if depth == DEPTH_MAX:
        qsort(references, count, sizeof(Reference), order_of)
        return
    cdef uint64_t one = references[count >> 2].next8, other = references[count >> 1].next8
    cdef uint64_t pivot = max(min(one, other), min(max(one, other), references[count - (count >> 2)].next8))
    cdef uint32_t end = move_to_front(references, count, pivot)
    cdef uint32_t start = move_to_front(references, end, pivot - 1) if pivot else 0
    sort_words(references, start, offset, depth + 1)
    sort_from(references + start, end - start, offset + 8, depth + 1)
    sort_words(references + end, count - end, offset, depth + 1)


cdef inline uint32_t move_to_front(Reference* references, uint32_t count, uint64_t most) noexcept nogil:
    """Put those first whose word is at most this one, and return their number. The loop has no branch, since
    half of its predictions would be wrong."""
    cdef uint32_t i, moved = 0
    cdef Reference one
    for i in range(count):
        one = references[i]
        references[i] = references[moved]
        references[moved] = one
        moved += one.next8 <= most
    return moved


cdef inline void sort_by_insertion(Reference* references, uint32_t count) noexcept nogil:
    cdef uint32_t i, at
    cdef Reference one
    for i in range(1, count):
        one, at = references[i], i
        while at and order_of(&one, &references[at - 1]) < 0:
            references[at] = references[at - 1]
            at -= 1
        references[at] = one


cdef inline bint sort_if_nearly_sorted(Reference* references, uint32_t count) noexcept nogil:
    """Sort keys that came in their order or its reverse, as those of a stream or a queue do. This insertion
    sort gives up, and returns False, as soon as it has moved more than it has passed."""
    cdef uint32_t i, at
    cdef uint64_t moved = 0
    cdef Node* node
    if order_of_keys(references[count - 1].node, references[0].node) < 0:
        for i in range(count // 2):
            references[i], references[count - 1 - i] = references[count - 1 - i], references[i]
    for i in range(1, count):
        node, at = references[i].node, i
        while at and order_of_keys(node, references[at - 1].node) < 0:
            references[at].node = references[at - 1].node
            at -= 1
        references[at].node = node
        moved += i - at
        if moved > i + NEARLY_SORTED_MIN:
            return False
    return True


cdef inline int order_of(const void* left, const void* right) noexcept nogil:
    cdef Reference* one = <Reference*>left
    cdef Reference* other = <Reference*>right
    if one.next8 != other.next8:
        return 1 if one.next8 > other.next8 else -1
    return order_of_keys(one.node, other.node)


cdef inline int order_of_keys(Node* one, Node* other) noexcept nogil:
    return compare_keys(key_of(one), one.key_bytes, key_of(other), other.key_bytes)
