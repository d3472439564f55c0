"""Walking through the items of a head (head.pyx) in its bytes, without making an object of any.

It knows the usual heads: few writers, and the items of its own type first. Whoever has taken all of those and
finds bytes left has met items of another type. Bytes that break the grammar raise Malformed.
"""

from cluster.versions.fields cimport (
    pass_text, raise_malformed, take_byte, take_count, take_dot, take_number, take_u64, u64_at)
from cluster.versions.head cimport (
    CHECKED, COUNTED, FRESH, HAS_TTL, HEAD_VERSION, LEVEL_AT, LEVELS_MAX, ORIGIN_BIT, SPREAD)
from cluster.versions.summary cimport is_summarized
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint32_t
from libc.string cimport memset


cdef bint open_head(const Row* row, Opened* out) except -1 nogil:
    """False: it is one for others to judge."""
    return not (row.value_bytes > 1 and is_summarized(row)) and open_any_head(row, out)


cdef bint open_any_head(const Row* row, Opened* out) except -1 nogil:
    """`open_head` that also opens a hash with field deadlines. Its summaries follow its items."""
    cdef Input source
    cdef uint8_t flags
    cdef Py_ssize_t actors_bytes
    cdef Dot renamed
    cdef Input home
    cdef Clock inherited
    source.at = <const uint8_t*>row.value
    source.end = source.at + row.value_bytes
    if take_byte(&source) != HEAD_VERSION:
        return False
    flags, out.tag = take_byte(&source), take_byte(&source)
    out.level = (flags >> LEVEL_AT & LEVELS_MAX - 1) + 1 if flags & SPREAD else 0
    out.newest, out.counted = Dot(row.hlc, row.actor), flags & COUNTED != 0
    take_dot(&source, &out.birth)
    if not take_clock(&source, &out.adds):
        return False
    if flags & FRESH:
        out.cover.count, out.cover.nodes[0], out.cover.hlcs[0] = 1, ALL, out.birth.hlc - 1
    elif not take_clock(&source, &out.cover):
        return False
    out.ttl = out.ttl_birth = Dot(0, 0)
    out.expiry.word = 0
    if flags & HAS_TTL:
        take_dot(&source, &out.ttl)
        take_dot(&source, &out.ttl_birth)
        out.expiry.word = take_u64(&source)
    out.generation = out.origin_hlc = out.witness = out.checksum = 0
    if flags & CHECKED:
        if not flags & SPREAD:
            return False
        out.generation = take_number(&source)
        out.witness = take_number(&source)
        out.checksum = take_u64(&source)
        if out.witness >> ORIGIN_BIT:
            pass_text(&source, &home)
            take_dot(&source, &renamed)
            out.origin_hlc = renamed.hlc
            if not take_clock(&source, &inherited):
                return False
    actors_bytes = 8 * take_count(&source, 8)
    out.actors.at = source.at
    out.actors.end = source.at = source.at + actors_bytes
    if source.at == source.end or take_byte(&source) != out.tag:       # a large head may have no part
        return False
    out.size = take_count(&source, 3)
    out.items = source
    return True


cdef bint take_clock(Input* source, Clock* out) except -1 nogil:
    cdef Py_ssize_t i
    out.count = take_count(source, PAIR_BYTES)
    if out.count > WRITERS_MAX:
        return False
    for i in range(out.count):
        out.nodes[i], out.hlcs[i] = <uint32_t>u64_at(source.at), u64_at(source.at + 4)
        source.at += PAIR_BYTES
    return True


cdef bint advance(Clock* clock, uint64_t node, uint64_t hlc) noexcept nogil:
    """Raise a node's entry to `hlc`, unless it is later. Return False if the clock has no room for it."""
    cdef Py_ssize_t at = 0, i
    while at < clock.count and clock.nodes[at] < node:
        at += 1
    if at < clock.count and clock.nodes[at] == node:
        clock.hlcs[at] = max(clock.hlcs[at], hlc)
    elif hlc:
        if clock.count == WRITERS_MAX:
            return False
        for i in range(clock.count, at, -1):
            clock.nodes[i], clock.hlcs[i] = clock.nodes[i - 1], clock.hlcs[i - 1]
        clock.nodes[at], clock.hlcs[at] = node, hlc
        clock.count += 1
    return True


cdef int take_any_item(Opened* head, Item* out) except -1 nogil:
    """The next one, while `head.size` says that there is any."""
    cdef Input* source = &head.items
    out.text.at = source.at
    cdef uint64_t first = take_number(source), age = take_number(source)
    out.writer = first >> (1 + head.counted)
    if out.writer > <uint64_t>(head.actors.end - head.actors.at) >> 3:
        raise_malformed(b"an item of an unknown actor")
    out.dot.hlc = head.birth.hlc - (age >> 1) if age & 1 else head.birth.hlc + (age >> 1)
    out.dot.actor = u64_at(head.actors.at + 8 * (out.writer - 1)) if out.writer else head.birth.actor
    out.gone = take_u64(source) if first & 1 else 0
    pass_text(source, &out.subkey)
    out.value.at = out.value.end = out.count.at = out.count.end = source.at
    if not out.gone:
        pass_text(source, &out.value)
    if head.counted and first & 2:
        pass_text(source, &out.count)
    out.text.end = source.at
    head.size -= 1
    return 0


cdef Row lent(tuple record) except *:
    """The Row of (hlc, actor, ..., value), which borrows the value."""
    cdef Row row
    cdef bytes value = record[-1]
    memset(&row, 0, sizeof(row))
    row.hlc, row.actor, row.value, row.value_bytes = (
        record[0], record[1], PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value))
    return row
