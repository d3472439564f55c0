"""Writes the nodes and ids of a stream, which is most of the cost of encoding it. See streams.py."""

from cluster.collections.big_endian cimport number_at
from libc.stdint cimport uint64_t

from struct import pack

from resp_kv.rdb.packed import DISPUTED_STRING_BYTES, END, MANY, back_length
from resp_kv.rdb.reader import SHORT_LENGTHS, written_length

cdef list SMALL_NUMBERS = [bytes([number]) + back_length(1) for number in range(128)]
cdef list BYTES = [bytes([number]) for number in range(256)]


def written_node(entries):
    """Return the listpack of these (id, words). Differences of ids wrap round, as in Redis."""
    cdef uint64_t first_ms = half_of(entries[0][0], 0), first_count = half_of(entries[0][0], 1)
    cdef list items = [len(entries), 0, 0, 0]          # no common fields
    for id, words in entries:
        items += [0, half_of(id, 0) - first_ms, half_of(id, 1) - first_count, len(words) // 2]
        items += words
        items.append(len(words) + 4)
    return written_listpack(items)


cpdef bytes written_listpack(items):
    body = b"".join([written_item(item) for item in items])
    return b"".join([pack("<IH", len(body) + 7, min(len(items), MANY)), body, BYTES[END]])


def written_item(item):
    cdef Py_ssize_t size
    if isinstance(item, bytes):
        size = len(item)
        if size < 64:
            return BYTES[0x80 | size] + item + BYTES[size + 1]
        text = (pack(">H", 0xe000 | size) if size < 4096 else b"\xf0" + pack("<I", size)) + item
    elif 0 <= item < 128:
        return SMALL_NUMBERS[item]
    else:
        text = b"\xf4" + pack("<q" if item < 0 else "<Q", item)
    return text + back_length(len(text))


def written_id(bytes id):
    return written_half(half_of(id, 0)) + written_half(half_of(id, 1))


def has_disputed_size(entries):
    """Whether a field or value of these (id, words) is packed differently by old and new servers."""
    return not DISPUTED_STRING_BYTES.isdisjoint([len(word) for _, words in entries for word in words])


cdef bytes written_half(uint64_t number):
    return SHORT_LENGTHS[number] if number < 64 else written_length(number)


cdef uint64_t half_of(bytes id, int index) except? 0:
    """Return the milliseconds of an id for 0, and its counter for 1."""
    if len(id) != 16:
        raise ValueError("an id has 16 bytes")
    return number_at(<char*>id + 8 * index, 8)
