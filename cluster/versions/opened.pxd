from cluster.versions.fields cimport Dot, Input
from cluster.versions.head cimport ALL
from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint64_t

cdef enum:
    WRITERS_MAX = 16           # of a clock; more are rare
    PAIR_BYTES = 12            # of a clock: node and hlc

cdef struct Clock:
    Py_ssize_t count
    const uint8_t* text        # its first pair
    uint64_t[WRITERS_MAX] nodes
    uint64_t[WRITERS_MAX] hlcs

cdef struct Opened:            # `items` and `size`: those that were not taken yet
    Dot newest, birth, ttl
    uint64_t deadline_ms, generation, origin_hlc
    uint8_t tag, level
    bint counted
    Clock adds, cover
    Input actors, items
    Py_ssize_t size

cdef struct Item:
    Dot dot
    uint64_t gone, writer      # `writer`: the number of its actor in this head
    Input text                 # all of it
    Input subkey, value, count

cdef bint open_head(const Row* row, Opened* out) except -1 nogil
cdef int take_item(Opened* head, Item* out) except -1 nogil
cdef Row lent(tuple record) except *


cdef inline uint64_t at_node(const Clock* clock, uint64_t node) noexcept nogil:
    cdef Py_ssize_t i
    for i in range(clock.count):
        if clock.nodes[i] == node:
            return clock.hlcs[i]
    return 0


cdef inline bint covers(const Clock* cover, Dot dot) noexcept nogil:
    cdef Py_ssize_t i
    for i in range(cover.count):
        if dot.hlc <= cover.hlcs[i] and (cover.nodes[i] == ALL or cover.nodes[i] == dot.actor >> 32):
            return True
    return False


cdef inline bint is_ripe(const Opened* head, const Item* item, uint64_t line_hlc) noexcept nogil:
    """Whether the line lets it go (joining.ripe_hlc)."""
    if line_hlc and (head.tag == c"l" or item.dot.hlc < line_hlc) and covers(&head.cover, item.dot):
        return True
    return item.gone != 0 and max(item.dot.hlc, item.gone) < line_hlc
