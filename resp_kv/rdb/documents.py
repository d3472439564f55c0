"""JSON documents in the RDB format, as the modules of Redis and Valkey save them.

    value  =  7  id  field*  0       the id is the name `ReJSON-RL` in 54 bits, and an encoding in 10
    field  =  2 integer | 4 double | 5 string

    encoding  saved by                             fields
    0         RedisJSON 1                          a tree: the code of each value's type, then its content
    2         previews of RedisJSON 2              the text; 0, or 1 and two strings about an index
    3         RedisJSON 2 to Redis 8.6; Valkey     the text
    4         Redis 8.8                            CBOR (RFC 8949), with arrays of numbers packed (RFC 8746)

We write 3, which all since RedisJSON 2 read. Sources: RedisJSON 8.8.0, its library ijson, and valkey-json.
"""

import struct
from collections.abc import Callable
from struct import error as StructError
from typing import Any

from resp_kv.documents.floats import FLOAT_STEPS, PRECISIONS, bfloat
from resp_kv.documents.text import TOO_DEEP, VALUE_BYTES, canonical_document, printed
from resp_kv.documents.values import DEPTH_MAX, Budget
from resp_kv.errors import CommandError
from resp_kv.rdb.reader import Reader, written_length, written_string
from resp_kv.rdb.versions import (
    MODULE_END,
    MODULE_INTEGERS,
    MODULE_STRING,
    skip_module_fields,
)

MODULE, MODULE_DOUBLE = 7, 4
TYPE_ID = 0x45E25238DF912C00
TREE, TEXT_AND_INDEX, TEXT, CBOR = ENCODINGS = 0, 2, 3, 4

NULL, STRING, DOUBLE, INTEGER, BOOLEAN, OBJECT, ARRAY, MEMBER = (1 << bit for bit in range(8))     # in a tree

UNSIGNED, NEGATIVE, BYTES, CBOR_TEXT, CBOR_ARRAY, CBOR_MAP, TAG, SIMPLE = range(8)     # major types of CBOR
CBOR_CONSTANTS = {20: False, 21: True, 22: None}
CBOR_FLOATS = {25: (">e", 2), 26: (">f", 4), 27: (">d", 8)}
CBOR_ARGUMENT_BYTES = {24: 1, 25: 2, 26: 4, 27: 8}
# By their tags: the letter for `struct`, and the precision of floats. The last tag is ijson's own.
PACKED_ARRAYS = {
    64: ("B", None), 69: ("H", None), 70: ("I", None), 71: ("Q", None),
    72: ("b", None), 77: ("h", None), 78: ("i", None), 79: ("q", None),
    84: ("e", b"FP16"), 85: ("f", b"FP32"), 86: ("d", b"FP64"), 0x10000: ("H", b"BF16")}
SIX_BYTE_CONTROLS = bytes(set(range(32)) - set(b"\b\f\n\r\t"))


def written_document(text: bytes) -> bytes:
    """Return the type's byte and the value."""
    return b"".join([bytes([MODULE]), written_length(TYPE_ID | TEXT), bytes([MODULE_STRING]),
                     written_string(text), bytes([MODULE_END])])


def is_document(module_id: int) -> bool:
    return module_id - TYPE_ID in ENCODINGS


def document_in(reader: Reader, budget: Budget, check_size: Callable[[int], None]) -> bytes:
    """Return the canonical text of the value whose id is next. `check_size` is asked before more text is
    built. Raises StructError for what is no document, and CommandError for one that is refused."""
    encoding, decoder = reader.count() - TYPE_ID, Decoder(reader, budget, check_size)
    try:
        if encoding == TREE:
            text = printed(decoder.tree(0))
        elif encoding == CBOR:
            text = printed(decoder.cbor(Reader(decoder.string(budget.check_memory)), 0))
        else:
            text = canonical_document(decoder.string(check_size), budget, check_size)
    except (UnicodeDecodeError, TypeError):        # the latter is orjson's, for too large an integer
        raise StructError from None
    if encoding == TEXT_AND_INDEX:
        skip_module_fields(reader)
    elif reader.count() != MODULE_END:
        raise StructError
    return text


class Decoder:
    """Builds the parsed value of an encoding that is not text, within a Budget and the size of a pair."""

    def __init__(self, reader: Reader, budget: Budget, check_size: Callable[[int], None]) -> None:
        self.reader, self.budget, self.check_size = reader, budget, check_size
        self.values = self.text_bytes = 0

    def count_values(self, count: int) -> None:
        self.values += count
        self.budget.spend(count)
        self.budget.check_memory(self.values * VALUE_BYTES)

    def count_text(self, size: int) -> None:
        self.text_bytes += size
        self.check_size(self.text_bytes)

    def decoded(self, string: bytes) -> str:
        """Return a string that was counted, and count the escapes that it will be printed with."""
        if controls := len(string) - len(string.translate(None, SIX_BYTE_CONTROLS)):
            self.count_text(5 * controls)
        return string.decode()

    def enter(self, depth: int) -> int:
        if depth == DEPTH_MAX:
            raise CommandError(TOO_DEEP)
        return depth + 1

    def expect(self, *tags: int) -> None:
        if self.reader.count() not in tags:
            raise StructError

    def integer(self) -> int:
        self.expect(*MODULE_INTEGERS)
        return int(self.reader.count())

    def string(self, check_size: Callable[[int], object]) -> bytes:
        self.expect(MODULE_STRING)
        return bytes(self.reader.string(check_size))

    def tree(self, depth: int) -> Any:
        self.count_values(1)
        code = self.integer()
        if code == NULL:
            return None
        if code == STRING:
            return self.decoded(self.string(self.count_text))
        if code == BOOLEAN:
            return self.string(self.count_text) == b"1"
        if code == INTEGER:
            return int.from_bytes(self.integer().to_bytes(8), signed=True)
        if code == DOUBLE:
            self.expect(MODULE_DOUBLE)
            return self.reader.number("<d", 8)
        inner = self.enter(depth)
        if code == ARRAY:
            return [self.tree(inner) for _ in range(self.integer())]
        if code == OBJECT:
            return dict(self.member(inner) for _ in range(self.integer()))
        raise StructError

    def member(self, depth: int) -> tuple[str, Any]:
        if self.integer() != MEMBER:
            raise StructError
        return self.decoded(self.string(self.count_text)), self.tree(depth)

    def cbor(self, source: Reader, depth: int) -> Any:
        """Read the part of CBOR that ijson writes, in which every length is stated."""
        self.count_values(1)
        major, minor = divmod(source.number("B", 1), 32)
        if major == SIMPLE and minor in CBOR_CONSTANTS:
            return CBOR_CONSTANTS[minor]
        if major == SIMPLE and minor in CBOR_FLOATS:
            return source.number(*CBOR_FLOATS[minor])
        argument = _argument(source, minor)
        if major in (UNSIGNED, NEGATIVE):
            return argument if major == UNSIGNED else -1 - argument
        if major == CBOR_TEXT:
            self.count_text(min(argument, len(source.text)))
            return self.decoded(source.octets(argument))
        inner = self.enter(depth)
        if major == CBOR_ARRAY:
            return [self.cbor(source, inner) for _ in range(argument)]
        if major == CBOR_MAP:
            return {self.cbor(source, inner): self.cbor(source, inner) for _ in range(argument)}
        if major == TAG and argument in PACKED_ARRAYS:
            return self.packed_array(source, *PACKED_ARRAYS[argument])
        raise StructError

    def packed_array(self, source: Reader, letter: str, precision: bytes | None) -> list[Any]:
        """Floats get the digits that Redis prints for them."""
        major, minor = divmod(source.number("B", 1), 32)
        if major != BYTES:
            raise StructError
        packed = source.octets(_argument(source, minor))
        count = len(packed) // struct.calcsize(f"<{letter}")
        self.count_values(count)
        numbers = struct.unpack(f"<{count}{letter}", packed)
        if precision is None:
            return list(numbers)
        self.budget.spend(FLOAT_STEPS * count)
        return list(map(PRECISIONS[precision].shortest, map(bfloat, numbers) if letter == "H" else numbers))


def _argument(source: Reader, minor: int) -> int:
    if minor < min(CBOR_ARGUMENT_BYTES):
        return minor
    if minor not in CBOR_ARGUMENT_BYTES:
        raise StructError
    return int.from_bytes(source.octets(CBOR_ARGUMENT_BYTES[minor]))
