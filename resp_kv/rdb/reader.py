"""The strings and numbers of a DUMP payload, read one after the other.

    string   =  length, bytes
             |  11000000 i8  |  11000001 i16  |  11000010 i32        a small integer
             |  11000011 length of the packed bytes, length, packed bytes (LZF)
    length   =  00xxxxxx  |  01xxxxxx x8  |  10000000 u32 big-endian  |  10000001 u64 big-endian

All other integers are little-endian.
"""

from struct import error as StructError
from struct import pack, unpack_from

from resp_kv.rdb.crc_lzf import lzf_decompressed
from resp_kv.resp.integers import integer_or_none

INTEGERS = {0: ("<b", 1), 1: ("<h", 2), 2: ("<i", 4)}
PACKED = 3
SHORT_LENGTHS = [bytes([count]) for count in range(1 << 6)]
INTEGER_TEXT_BYTES_MAX = 11     # Redis tries the integer forms up to this length
PART_BYTES_MAX = 64 << 20       # of a part of a collection when it is unpacked
LZF_RATIO_MAX = 88              # its longest copy makes 264 bytes of 3


class Reader:
    """Takes one thing after the other; StructError where bytes are missing or make no sense."""

    def __init__(self, text):
        self.text, self.at = text, 0

    def number(self, form, octets):
        (value,) = unpack_from(form, self.text, self.at)
        self.at += octets
        return value

    def octets(self, count):
        if count > len(self.text) - self.at:
            raise StructError
        self.at += count
        return self.text[self.at - count:self.at]

    def length(self):
        """(length, None), or (None, code) of a special string."""
        first = self.number("B", 1)
        if first >> 6 == 0:
            return first, None
        if first >> 6 == 1:
            return (first & 0x3f) << 8 | self.number("B", 1), None
        if first >> 6 == 3:
            return None, first & 0x3f
        if first in (0x80, 0x81):
            return self.number(*((">I", 4) if first == 0x80 else (">Q", 8))), None
        raise StructError

    def count(self):
        """A length that is no string's."""
        count, _ = self.length()
        if count is None:
            raise StructError
        return count

    def string(self, check=None):
        """`check(size)` is asked before a packed one is unpacked."""
        count, code = self.length()
        if count is not None:
            return self.octets(count)
        if code in INTEGERS:
            return b"%d" % self.number(*INTEGERS[code])
        if code != PACKED:
            raise StructError
        packed_bytes, size = self.count(), self.count()
        packed = self.octets(packed_bytes)
        (check or check_part)(size)
        value = lzf_decompressed(packed, size) if size <= LZF_RATIO_MAX * packed_bytes else None
        if value is None:
            raise StructError
        return value

    def skip_string(self):
        """Go past a string without unpacking it: the size that a packed one states, else 0."""
        (count, code), size = self.length(), 0
        if code == PACKED:
            count, size = self.count(), self.count()
        elif code in INTEGERS:
            count = INTEGERS[code][1]
        if count is None or count > len(self.text) - self.at:
            raise StructError
        self.at += count
        return size


def check_part(size):
    if size > PART_BYTES_MAX:
        raise StructError


def written_length(count):
    if count < 1 << 6:
        return SHORT_LENGTHS[count]
    if count < 1 << 14:
        return pack(">H", 0x4000 | count)
    if count < 1 << 32:
        return pack(">BI", 0x80, count)
    return pack(">BQ", 0x81, count)


def written_string(value):
    size = len(value)
    if size <= INTEGER_TEXT_BYTES_MAX and (number := integer_or_none(value)) is not None:
        for code, (form, octets) in INTEGERS.items():
            if -(1 << 8 * octets - 1) <= number < 1 << 8 * octets - 1:
                return bytes([0xc0 | code]) + pack(form, number)
    return (SHORT_LENGTHS[size] if size < 1 << 6 else written_length(size)) + value
