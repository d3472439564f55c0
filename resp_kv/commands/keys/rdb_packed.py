"""How Redis packs small collections into one string: listpacks, ziplists before 7.0, sets of integers.

    listpack   bytes u32, count u16, entries, 0xff      entry = content, its length backwards
    ziplist    bytes u32, last u32, count u16, entries, 0xff      entry = length of the one before, content
    intset     width u32 (2, 4 or 8), count u32, integers
    zipmap     count u8, (size, field, size, unused u8, value, unused bytes)*, 0xff      hashes before 2.6

The count may be 0xffff for "many", so entries are read up to the end mark. All raise StructError for
bytes that are none of it.
"""

from struct import error as StructError
from struct import unpack_from

END = 0xff
MANY = 0xffff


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
    if len(text) < 7 or unpack_from("<I", text)[0] != len(text):
        raise StructError
    at, entries, count = 6, [], count_at(text, 4)
    while byte_at(text, at) != END:
        if len(entries) == count:
            raise StructError
        value, size = listpack_entry(text, at)
        entries.append(value)
        at += size + backwards_bytes(size)
    if at != len(text) - 1:
        raise StructError
    return entries


def backwards_bytes(size):
    """Of the length that stands behind an entry, seven bits in each."""
    return 1 + (size > 127) + (size >= 16383) + (size >= 2097151) + (size >= 268435455)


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
    return [entry if isinstance(entry, bytes) else b"%d" % entry for entry in entries]
