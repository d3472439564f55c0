from cluster.versions.expiry cimport Expiry, has_expiry
from cluster.versions.fields cimport Dot, Input, same, u64_at
from cluster.versions.head cimport ALL
from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint64_t
from libc.string cimport memcmp

cdef extern from * nogil:
    int __builtin_ctzll(unsigned long long number)

cdef enum:
    WRITERS_MAX = 16           # of a clock; more are rare
    PAIR_BYTES = 12            # of a clock: node and hlc

cdef struct Clock:
    Py_ssize_t count
    uint64_t[WRITERS_MAX] nodes
    uint64_t[WRITERS_MAX] hlcs

cdef struct Opened:            # `items` and `size`: those that were not taken yet
    Dot newest, birth, ttl, ttl_birth
    Expiry expiry
    uint64_t generation, origin_hlc, witness, checksum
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
cdef bint open_any_head(const Row* row, Opened* out) except -1 nogil
cdef int take_any_item(Opened* head, Item* out) except -1 nogil
cdef bint advance(Clock* clock, uint64_t node, uint64_t hlc) noexcept nogil
cdef Row lent(tuple record) except *


cdef inline int take_item(Opened* head, Item* out) except -1 nogil:
    """Take the next item, while `head.size` says that there is one. Raises Malformed."""
    return 0 if take_usual_item(head, out) else take_any_item(head, out)


cdef inline bint take_usual_item(Opened* head, Item* out) noexcept nogil:
    """`take_any_item` without a call, since every write walks through all items on each replica. Return
    False, and leave the head as it is, if the item has a very long number or is malformed."""
    cdef const uint8_t* at = head.items.at
    cdef const uint8_t* end = head.items.end
    cdef uint64_t first, age
    if end - at < 3 or at[0] >= 0x80:
        return False
    first, age, out.text.at = at[0], at[1], at
    at = at + 2 if age < 0x80 else pass_long_number(at + 1, end, &age)
    out.writer = first >> (1 + head.counted)
    if at == NULL or out.writer > <uint64_t>(head.actors.end - head.actors.at) >> 3:
        return False
    out.dot.hlc = head.birth.hlc - (age >> 1) if age & 1 else head.birth.hlc + (age >> 1)
    out.dot.actor = u64_at(head.actors.at + 8 * (out.writer - 1)) if out.writer else head.birth.actor
    out.gone = 0
    if first & 1:
        if end - at < 8:
            return False
        out.gone = u64_at(at)
        at += 8
    at = pass_short_text(at, end, &out.subkey)
    out.value.at = out.value.end = out.count.at = out.count.end = at
    if at != NULL and not out.gone:
        at = pass_short_text(at, end, &out.value)
    if at != NULL and head.counted and first & 2:
        at = pass_short_text(at, end, &out.count)
    if at == NULL:
        return False
    out.text.end = head.items.at = at
    head.size -= 1
    return True


cdef inline const uint8_t* pass_long_number(const uint8_t* at, const uint8_t* end,
                                            uint64_t* out) noexcept nogil:
    """Read a number of two to eight bytes without a loop. Return what follows it, or NULL."""
    if end - at < 8:
        return NULL
    cdef uint64_t word = u64_at(at), stops = ~word & <uint64_t>0x8080808080808080
    if stops == 0:
        return NULL
    at += __builtin_ctzll(stops) >> 3
    word &= stops ^ (stops - 1)
    word = (word & <uint64_t>0x007F007F007F007F) | (word & <uint64_t>0x7F007F007F007F00) >> 1
    word = (word & <uint64_t>0x00003FFF00003FFF) | (word & <uint64_t>0x3FFF00003FFF0000) >> 2
    out[0] = (word & <uint64_t>0x000000000FFFFFFF) | (word & <uint64_t>0x0FFFFFFF00000000) >> 4
    return at + 1 if at[0] else NULL


cdef inline const uint8_t* pass_short_text(const uint8_t* at, const uint8_t* end, Input* out) noexcept nogil:
    """Read a text of less than 16 KB. Return what follows it, or NULL."""
    if at == end:
        return NULL
    cdef Py_ssize_t size = at[0]
    at += 1
    if size >= 0x80:
        if at == end or not 0 < at[0] < 0x80:
            return NULL
        size += (at[0] - 1) << 7
        at += 1
    if size > end - at:
        return NULL
    out.at, out.end = at, at + size
    return at + size


cdef inline bint is_named(const Item* item, const char* subkey, Py_ssize_t size) noexcept nogil:
    """Return whether an item has this subkey. Names often share a prefix, so the last byte comes first."""
    return item.subkey.end - item.subkey.at == size and (size == 0 or (
        item.subkey.end[-1] == <uint8_t>subkey[size - 1] and memcmp(item.subkey.at, subkey, size) == 0))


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


cdef inline bint is_live(const Opened* head, const Item* item) noexcept nogil:
    return not item.gone and not covers(&head.cover, item.dot)


cdef inline bint is_timed(const Opened* head, bint has_live_item) noexcept nogil:
    """Return whether the deadline of a small collection counts (head.is_timed)."""
    return has_expiry(head.expiry) and (not covers(&head.cover, head.ttl_birth) or (
        has_live_item and head.tag == c"l" and same(head.ttl_birth, head.birth)))


cdef inline bint is_ripe(const Opened* head, const Item* item, uint64_t line_hlc) noexcept nogil:
    """Whether the line lets it go (joining.ripe_hlc)."""
    if line_hlc and (head.tag == c"l" or item.dot.hlc < line_hlc) and covers(&head.cover, item.dot):
        return True
    return item.gone != 0 and max(item.dot.hlc, item.gone) < line_hlc
