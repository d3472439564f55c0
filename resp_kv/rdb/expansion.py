"""How much a DUMP payload expands, found before anything is built from it.

LZF turns 3 bytes into 264, and a listpack turns 2 bytes into an element, so a payload of a few megabytes can
stand for many gigabytes. Every compressed string states its size, and every packed part the number of its
elements. `skip_value` walks over a value and reads only these numbers; `Expansion` adds them up.

The grammar of the values is in values.py, hashes.py and streams.py.
"""

from collections.abc import Callable
from struct import error as StructError
from struct import unpack_from

from resp_kv.errors import CommandError
from resp_kv.rdb import hashes, streams
from resp_kv.rdb.documents import MODULE
from resp_kv.rdb.packed import count_at, listpack
from resp_kv.rdb.reader import Reader
from resp_kv.rdb.streams import ID_BYTES, PLAIN, STREAMS, WITH_ACTIVITY
from resp_kv.rdb.values import HASH, LIST, PLAIN_NODE, SCORES, SET, SORTED_SET, STRING
from resp_kv.rdb.versions import skip_module_fields

ELEMENT_BYTES = 64               # charged for each element of a compressed part, for its object in memory
TIME_BYTES = SCORE_BYTES = 8
OLD_SORTED_SET, ZIPLIST_NODES, LISTPACK_NODES = 3, 14, 18

Counter = Callable[[bytes], int]


class Expansion:
    """The bytes that a payload expands to. Raises CommandError as soon as they exceed `bytes_max`."""

    def __init__(self, bytes_max: int) -> None:
        self.bytes_max, self.total = bytes_max, 0

    def add(self, size: int) -> None:
        self.total += size
        if self.total > self.bytes_max:
            raise CommandError(f"ERR payload expands to more than {self.bytes_max} bytes "
                               "(directive max-expanded-bytes); nothing was stored")


def skip_value(reader: Reader, kind: int, expansion: Expansion | None = None) -> None:
    """Move `reader` past a value of type `kind`, and add to `expansion` what its compressed strings hold.

    Without an `expansion`, values stay compressed. Raises StructError where the bytes are no such value."""

    def skip_string(count_elements: Counter | None = None) -> None:
        start = reader.at
        size = reader.skip_string()
        if size and expansion is not None:
            expansion.add(size)
            if count_elements is not None:
                reader.at = start
                expansion.add(ELEMENT_BYTES * count_elements(reader.string()))

    if kind == STRING:
        skip_string()
    elif kind == MODULE:
        reader.count()
        skip_module_fields(reader)
    elif kind in ONE_PART:
        skip_string(ONE_PART[kind])
    elif kind in STREAMS:
        _skip_stream(reader, kind, skip_string)
    elif kind in hashes.EXPIRING_READERS:
        _skip_expiring_hash(reader, kind, skip_string)
    elif kind in (hashes.PACKED_WITH_NAMES, hashes.WITH_NAMES):
        _skip_hash_with_names(reader, kind, skip_string)
    elif kind in (LIST, SET, HASH):
        for _ in range(reader.count() * (2 if kind == HASH else 1)):
            skip_string()
    elif kind in (SORTED_SET, OLD_SORTED_SET):
        for _ in range(reader.count()):
            skip_string()
            size = SCORE_BYTES if kind == SORTED_SET else reader.number("B", 1)
            reader.octets(0 if size in SCORES else size)
    elif kind == ZIPLIST_NODES:
        for _ in range(reader.count()):
            skip_string(_ziplist_elements)
    elif kind == LISTPACK_NODES:
        for _ in range(reader.count()):
            skip_string(None if reader.count() == PLAIN_NODE else _listpack_elements)
    else:
        raise StructError


def _skip_stream(reader: Reader, kind: int, skip_string: Callable[[Counter | None], None]) -> None:
    for _ in range(reader.count()):
        skip_string(None)
        skip_string(_stream_node_elements)
    for _ in range(3 if kind == PLAIN else 8):             # the length, ids and counters
        reader.count()
    for _ in range(reader.count()):                        # groups
        skip_string(None)
        for _ in range(2 if kind == PLAIN else 3):
            reader.count()
        for _ in range(reader.count()):                    # pending entries
            reader.octets(ID_BYTES + TIME_BYTES)
            reader.count()
        for _ in range(reader.count()):                    # consumers
            skip_string(None)
            reader.octets(TIME_BYTES * (2 if kind >= WITH_ACTIVITY else 1))
            reader.octets(ID_BYTES * reader.count())
        if kind >= streams.WITH_RELEASED:
            reader.octets(ID_BYTES * reader.count())
    if kind >= streams.WITH_PRODUCERS:
        streams.skip_producers(reader)


def _skip_expiring_hash(reader: Reader, kind: int, skip_string: Callable[[Counter | None], None]) -> None:
    if kind in (hashes.EXPIRING, hashes.PACKED_EXPIRING):
        reader.octets(TIME_BYTES)
    if kind in (hashes.PACKED_EXPIRING, hashes.PACKED_EXPIRING_RC):
        skip_string(_listpack_elements)
        return
    is_valkey = kind == hashes.VALKEY_EXPIRING
    for _ in range(reader.count()):
        if not is_valkey:
            reader.count()
        skip_string(None)
        skip_string(None)
        reader.octets(TIME_BYTES * is_valkey)


def _skip_hash_with_names(reader: Reader, kind: int, skip_string: Callable[[Counter | None], None]) -> None:
    """Packed names are unpacked in any case, since only they tell how many values follow."""
    if reader.count() == hashes.PACKED_NAMES:
        start = reader.at
        skip_string(_listpack_elements)
        reader.at = start
        count = len(listpack(reader.string()))
    else:
        for _ in range(count := reader.count()):
            skip_string(None)
    if kind == hashes.PACKED_WITH_NAMES:
        skip_string(_listpack_elements)
    else:
        for _ in range(count):
            skip_string(None)


def _counted(part: bytes, offset: int) -> int:
    """The most elements that a part can have. Each takes 2 bytes or more."""
    count: int | None = count_at(part, offset)
    return len(part) // 2 if count is None else count


def _listpack_elements(part: bytes) -> int:
    return _counted(part, 4)


def _ziplist_elements(part: bytes) -> int:
    return _counted(part, 8)


def _stream_node_elements(part: bytes) -> int:
    """An entry takes five elements or more of its listpack, and is kept as one."""
    return _listpack_elements(part) // 5


def _zipmap_elements(part: bytes) -> int:
    """A field and its value take 3 bytes or more."""
    return 2 * len(part) // 3


def _intset_elements(part: bytes) -> int:
    count: int = unpack_from("<I", part, 4)[0]
    return count


ONE_PART: dict[int, Counter] = {
    9: _zipmap_elements,
    10: _ziplist_elements, 11: _intset_elements, 12: _ziplist_elements, 13: _ziplist_elements,
    16: _listpack_elements, 17: _listpack_elements, 20: _listpack_elements}
