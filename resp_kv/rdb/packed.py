"""How Redis packs small collections into one string: listpacks, ziplists before 7.0, sets of integers.

    listpack   bytes u32, count u16, entries, 0xff      entry = content, its length backwards
    ziplist    bytes u32, last u32, count u16, entries, 0xff      entry = length of the one before, content
    intset     width u32 (2, 4 or 8), count u32, integers
    zipmap     count u8, (size, field, size, unused u8, value, unused bytes)*, 0xff      hashes before 2.6

The count may be 0xffff for "many", so entries are read up to the end mark. All raise StructError for
bytes that are none of it.

Servers disagree about the back length of a listpack entry whose size is 2^14 - 1, 2^21 - 1 or 2^28 - 1. Older
ones put a zero byte in front of it; Redis 8.8 and Valkey 9.1 do not. The RDB version does not tell the form,
but the first byte does, so we read both. No bytes satisfy both kinds of server, and each crashes when it
reads the other's form. We write the new form, and label it with a version that older servers refuse.
"""

from struct import error as StructError
from struct import unpack_from

END = 0xff
MANY = 0xffff
DISPUTED_SIZES = frozenset((1 << bits) - 1 for bits in (14, 21, 28))
DISPUTED_STRING_BYTES = frozenset(size - 5 for size in DISPUTED_SIZES)


def byte_at(text, at):
    if at >= len(text):
        raise StructError
    return text[at]


def piece(text, at, size):
    if at + size > len(text):
        raise StructError
    return text[at:at + size]


def integer_at(text, at, octets):
    return int.from_bytes(piece(text, at, octets), "little", signed=True)


def count_at(text, at):
    """The entries that a header announces; None for "many". A part with more entries is refused."""
    (count,) = unpack_from("<H", text, at)
    return None if count == MANY else count


def listpack(text):
    """The entries: bytes, or int where Redis has packed a number."""
    return list(listpack_entries(text))


def listpack_entries(text):
    """Yield the entries one by one. Each back length is checked, so that an entry is never read from the
    middle of another."""
    if len(text) < 7 or unpack_from("<I", text)[0] != len(text):
        raise StructError
    at, found, count = 6, 0, count_at(text, 4)
    while byte_at(text, at) != END:
        if found == count:
            raise StructError
        value, size = listpack_entry(text, at)
        at = after_back_length(text, at + size, size)
        found += 1
        yield value
    if at != len(text) - 1 or count not in (None, found):
        raise StructError


def after_back_length(text, at, size):
    """Return the offset behind the back length at `at`, which has to state `size` in either form."""
    if size < 128 and byte_at(text, at) == size:
        return at + 1
    expected = back_length(size)
    if size in DISPUTED_SIZES and byte_at(text, at) == 0:
        expected = bytes([0, expected[0] | 0x80]) + expected[1:]
    if not text.startswith(expected, at):
        raise StructError
    return at + len(expected)


def back_length(size):
    """Seven bits in each byte, so that they can be read from the end: all but the first have a mark."""
    if size < 128:
        return bytes([size])
    shifts = range((size.bit_length() - 1) // 7 * 7, -1, -7)
    return bytes([size >> shift & 0x7f | (0x80 if at else 0) for at, shift in enumerate(shifts)])


def listpack_entry(text, at):
    """(value, size of the entry without its length backwards)."""
    first = text[at]
    if first < 0x80:
        return first, 1
    if first < 0xc0:
        return piece(text, at + 1, first & 0x3f), 1 + (first & 0x3f)
    if first < 0xe0:
        number = (first & 0x1f) << 8 | byte_at(text, at + 1)
        return number - (1 << 13 if number >> 12 else 0), 2
    if first < 0xf0:
        size = (first & 0x0f) << 8 | byte_at(text, at + 1)
        return piece(text, at + 2, size), 2 + size
    if first == 0xf0:
        (size,) = unpack_from("<I", text, at + 1)
        return piece(text, at + 5, size), 5 + size
    octets = {0xf1: 2, 0xf2: 3, 0xf3: 4, 0xf4: 8}.get(first)
    if octets is None:
        raise StructError
    return integer_at(text, at + 1, octets), 1 + octets


def ziplist(text):
    """The entries, as those of a listpack."""
    if len(text) < 11 or unpack_from("<I", text)[0] != len(text):
        raise StructError
    at, entries, count = 10, [], count_at(text, 8)
    while byte_at(text, at) != END:
        if len(entries) == count:
            raise StructError
        at += 5 if text[at] == 0xfe else 1
        value, size = ziplist_entry(text, at)
        entries.append(value)
        at += size
    if at != len(text) - 1:
        raise StructError
    return entries


def ziplist_entry(text, at):
    first = byte_at(text, at)
    if first < 0x40:
        return piece(text, at + 1, first), 1 + first
    if first < 0x80:
        size = (first & 0x3f) << 8 | byte_at(text, at + 1)
        return piece(text, at + 2, size), 2 + size
    if first == 0x80:
        (size,) = unpack_from(">I", text, at + 1)
        return piece(text, at + 5, size), 5 + size
    if 0xf1 <= first <= 0xfd:
        return (first & 0x0f) - 1, 1
    octets = {0xc0: 2, 0xd0: 4, 0xe0: 8, 0xf0: 3, 0xfe: 1}.get(first)
    if octets is None:
        raise StructError
    return integer_at(text, at + 1, octets), 1 + octets


def intset(text):
    if len(text) < 8:
        raise StructError
    width, count = unpack_from("<II", text)
    if width not in (2, 4, 8) or len(text) != 8 + width * count:
        raise StructError
    return [integer_at(text, 8 + width * index, width) for index in range(count)]


def zipmap(text):
    """The fields and values, in turns."""
    at, entries = 1, []
    while byte_at(text, at) != END:
        size, at = (unpack_from("<I", text, at + 1)[0], at + 5) if text[at] == 0xfe else (text[at], at + 1)
        unused = 0
        if len(entries) % 2:
            unused, at = byte_at(text, at), at + 1
        entries.append(piece(text, at, size))
        at += size + unused
    if at != len(text) - 1:
        raise StructError
    return entries


def texts(entries):
    """All as bytes."""
    return list(map(text_of, entries))


def text_of(entry):
    return entry if isinstance(entry, bytes) else b"%d" % entry


def grouped(entries, size):
    """Yield tuples of `size` entries. None may be left over."""
    try:
        yield from zip(*[iter(entries)] * size, strict=True)
    except ValueError:
        raise StructError from None
