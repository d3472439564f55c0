"""The newer forms of hashes: with fields that expire, and with field names that many hashes share.

    24            earliest deadline u64, count, (0 | deadline - earliest + 1, field, value)*
    25            earliest deadline u64, listpack of (field, value, deadline | 0)*
    22, 23        the same from release candidates of Redis 7.4: no earliest deadline, and none is relative
    Valkey's 22   count, (field, value, deadline i64 | -1)*

    29            names, listpack of a template's id and the values       names = 0 listpack | 1 count name*
    31            names, value*
    30            listpack of a template's id and the values              30 and 32 occur only in files, which
    32            a template's id, value*                                 define each template once

Deadlines are Unix times in milliseconds. All readers raise StructError for bytes that are none of this.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from struct import error as StructError

from resp_kv.rdb.packed import grouped, listpack, listpack_entries, text_of, texts
from resp_kv.rdb.reader import Reader
from resp_kv.rdb.versions import VALKEY

EXPIRING_RC, PACKED_EXPIRING_RC, EXPIRING, PACKED_EXPIRING = 22, 23, 24, 25
EXPIRING_VERSION = 12
VALKEY_EXPIRING = VALKEY + 22
PACKED_WITH_NAMES, PACKED_BY_TEMPLATE, WITH_NAMES, BY_TEMPLATE = 29, 30, 31, 32
PACKED_NAMES, PLAIN_NAMES = 0, 1

Field = tuple[bytes, bytes, int]           # name, value, deadline or 0
Templates = Mapping[int, list[bytes]]


def _expiring(reader: Reader, *, has_earliest: bool) -> Iterator[Field]:
    base_ms = reader.number("<q", 8) - 1 if has_earliest else 0
    for _ in range(reader.count()):
        offset_ms = reader.count()
        yield reader.string(), reader.string(), _deadline(base_ms + offset_ms) if offset_ms else 0


def _packed_expiring(reader: Reader, *, has_earliest: bool) -> Iterator[Field]:
    reader.octets(8 * has_earliest)
    for name, value, deadline_ms in grouped(listpack_entries(reader.string()), 3):
        yield text_of(name), text_of(value), 0 if deadline_ms == 0 else _deadline(deadline_ms)


def _valkey_expiring(reader: Reader) -> Iterator[Field]:
    for _ in range(reader.count()):
        name, value, deadline_ms = reader.string(), reader.string(), reader.number("<q", 8)
        yield name, value, 0 if deadline_ms == -1 else _deadline(deadline_ms)


def _deadline(number: object) -> int:
    if not isinstance(number, int) or not 0 <= number < 1 << 63:
        raise StructError
    return max(number, 1)


EXPIRING_READERS: dict[int, Callable[[Reader], Iterator[Field]]] = {
    EXPIRING: partial(_expiring, has_earliest=True),
    EXPIRING_RC: partial(_expiring, has_earliest=False),
    PACKED_EXPIRING: partial(_packed_expiring, has_earliest=True),
    PACKED_EXPIRING_RC: partial(_packed_expiring, has_earliest=False),
    VALKEY_EXPIRING: _valkey_expiring,
}


def words_with_names(reader: Reader, *, is_packed: bool) -> list[bytes]:
    """Return the fields and values, in turns, of a hash that brings its template along."""
    names = read_names(reader)
    values = texts(listpack(reader.string())[1:]) if is_packed else [reader.string() for _ in names]
    return _in_turns(names, values)


def words_by_template(reader: Reader, kind: int, templates: Templates) -> list[bytes]:
    """Return the fields and values, in turns, of a hash that refers to one of a file's `templates`."""
    if kind == BY_TEMPLATE:
        names = templates.get(reader.count(), [])
        return _in_turns(names, [reader.string() for _ in names])
    entries = listpack(reader.string())
    return _in_turns(templates.get(entries[0], []) if entries else [], texts(entries[1:]))


def read_names(reader: Reader) -> list[bytes]:
    form = reader.count()
    if form not in (PACKED_NAMES, PLAIN_NAMES):
        raise StructError
    names: list[bytes] = (texts(listpack(reader.string())) if form == PACKED_NAMES else
                          [reader.string() for _ in range(reader.count())])
    return names


def _in_turns(names: list[bytes], values: list[bytes]) -> list[bytes]:
    if not names or len(names) != len(values):
        raise StructError
    return [word for pair in zip(names, values, strict=True) for word in pair]
