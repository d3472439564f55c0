"""Where Redis would cut a stream into packs (its "nodes"), since trimming with "~" removes whole ones.

Nothing is stored that way here. But the tests of job queues count what is left, so the sizes are worked out
from the entries that may go. A pack names the fields of its first entry once; an entry with other fields has
its own. Ids are differences to the first one, and numbers take less room than their text.

Where the first pack began is not known, since an exact trim may have cut into it: that is estimated.
"""

from cluster.collections.big_endian cimport number_at
from cluster.collections.ids cimport Ids
from cluster.collections.stream cimport LENGTH_BYTES, FirstPack
from libc.stdint cimport int64_t, uint64_t
from libc.string cimport memcmp
from resp_kv.resp.numbers cimport parse_integer

cpdef enum:
    TRIMMED_AT_ONCE = 10_000       # by one command with "~", unless it has a LIMIT

cdef enum:
    PACK_BYTES = 15                # of a pack beside its fields and entries
    ENTRY_BYTES = 4                # of an entry beside its id and words
    COUNT_BYTES = 2                # of the number of its fields
    LOOKED_AHEAD_MAX = 128         # entries, to know where the first pack ends before any of it may go

cdef struct Sizes:
    Py_ssize_t raw, fields, values
    bint has_same_fields


cdef Py_ssize_t trimmed_roughly(Stream stream, Py_ssize_t surplus, int64_t limit, config) except -1:
    """Return how many of the first `surplus` entries "~" removes. `limit` is that of the command, or -1."""
    cdef Py_ssize_t entries_max = config.get("stream-node-max-entries")
    cdef Py_ssize_t most = limit_of(limit, entries_max)
    surplus = min(surplus, most or surplus)
    if not 0 < surplus < stream.entries.tree.size:
        return surplus
    return in_whole_packs(stream, surplus, entries_max, config.get("stream-node-max-bytes"))


cdef Py_ssize_t within_limit(Stream stream, Py_ssize_t surplus, int64_t limit, config) except -1:
    """Return how many of the first `surplus` entries lie in packs that "~" may work on."""
    cdef Py_ssize_t entries_max = config.get("stream-node-max-entries")
    cdef Py_ssize_t most = limit_of(limit, entries_max)
    if not 0 < most < stream.entries.tree.size or 0 < entries_max <= most - surplus:
        return surplus
    return min(surplus, in_whole_packs(stream, most, entries_max, config.get("stream-node-max-bytes")))


cdef Py_ssize_t limit_of(int64_t limit, Py_ssize_t entries_max) noexcept:
    """Return the command's LIMIT, or the default for -1. 0 is none."""
    if limit >= 0:
        return limit
    return 100 * entries_max if 0 < entries_max < TRIMMED_AT_ONCE // 100 else TRIMMED_AT_ONCE


cdef Py_ssize_t in_whole_packs(Stream stream, Py_ssize_t surplus, Py_ssize_t entries_max,
                               uint64_t bytes_max) except -1:
    """How many of the first `surplus` entries, which are not all, fill packs. A bound of 0 is none."""
    cdef uint64_t removed = stream.entries_added - stream.entries.tree.size
    cdef Py_ssize_t gone = removed % entries_max if entries_max else 0, start = 0, end
    cdef FirstPack known = stream.first_pack
    if surplus < known.end and known.removed == removed and (
            known.entries_max == <uint64_t>entries_max and known.bytes_max == bytes_max):
        return 0
    cdef list entries = Ids.slice(stream.entries, 0, max(surplus, min(entries_max, LOOKED_AHEAD_MAX)) + 1)
    end = end_of_pack(entries, 0, gone, entries_max, bytes_max)
    stream.first_pack = FirstPack(end, removed, entries_max, bytes_max)
    while end <= surplus:
        start, end = end, end_of_pack(entries, end, 0, entries_max, bytes_max)
    return start


cdef Py_ssize_t end_of_pack(list entries, Py_ssize_t start, Py_ssize_t gone, Py_ssize_t entries_max,
                            uint64_t bytes_max) except -1:
    """Where the next one begins. This one has lost `gone` entries, if packs of such end by their number."""
    cdef bytes first_id, first, id, text
    cdef Py_ssize_t at, count
    cdef Sizes sizes
    first_id, first = entries[start]
    cdef uint64_t used = 0, head = PACK_BYTES + sizes_of(first, first).fields
    for at in range(start, len(entries)):
        id, text = entries[at]
        sizes, count = sizes_of(text, first), at - start
        if count and (count == entries_max or 0 < bytes_max <= head + used + sizes.raw):
            return at
        if count and count + gone == entries_max and not 0 < bytes_max <= used * entries_max // count:
            return at
        used += ENTRY_BYTES + id_bytes(id, first_id) + sizes.values
        if not sizes.has_same_fields:
            used += COUNT_BYTES + sizes.fields
    return len(entries)


cdef Sizes sizes_of(bytes text, bytes first) noexcept:
    """Of a stored entry in the pack that begins with `first`."""
    cdef Sizes sizes = Sizes(0, 0, 0, True)
    cdef Py_ssize_t at = 0, other = 0, size, other_size
    cdef bint is_field = True
    while (size := word_size(text, at)) >= 0:
        other_size = word_size(first, other)
        at, other = at + LENGTH_BYTES, other + LENGTH_BYTES
        sizes.raw += size
        if is_field:
            sizes.fields += word_bytes(<char*>text + at, size)
            if size != other_size or memcmp(<char*>text + at, <char*>first + other, size):
                sizes.has_same_fields = False
        else:
            sizes.values += word_bytes(<char*>text + at, size)
        at, other, is_field = at + size, other + other_size, not is_field
    sizes.has_same_fields &= other == len(first)
    return sizes


cdef Py_ssize_t word_size(bytes text, Py_ssize_t at) noexcept:
    """-1 where no whole word is."""
    cdef Py_ssize_t size, room = len(text) - at - LENGTH_BYTES
    if room < 0:
        return -1
    size = number_at(<char*>text + at, LENGTH_BYTES)
    return size if size <= room else -1


cdef Py_ssize_t word_bytes(const char* word, Py_ssize_t size) noexcept:
    cdef int64_t number
    if parse_integer(word, size, &number):
        return number_bytes(number)
    size += 1 if size < 64 else 2 if size < 4096 else 5
    return size + (1 if size < 128 else 2)


cdef int id_bytes(const char* id, const char* first) noexcept:
    return (number_bytes(<int64_t>(number_at(id, 8) - number_at(first, 8)))
            + number_bytes(<int64_t>(number_at(id + 8, 8) - number_at(first + 8, 8))))


cdef int number_bytes(int64_t number) noexcept:
    if 0 <= number < 128:
        return 2
    if number < 0:
        number = ~number
    return 10 if number >> 31 else 6 if number >> 23 else 5 if number >> 15 else 4 if number >> 12 else 3
