"""The types of collections. A string has no head, and so no tag and no row here.

Whatever turns a tag into a name, or treats some types differently from others, derives that from this table.
Compiled modules do so once, when they are imported. A new type also needs a class in cluster/collections,
and a form in resp_kv/rdb. tests/e2e/round_trips takes each row through all commands and tools that copy it.
"""

from typing import NamedTuple, NoReturn

from cluster.errors import StoreError


class ValueType(NamedTuple):
    name: str                              # as TYPE shows it
    tag: bytes                             # one byte in heads and in the keys of items; it never changes
    has_named_items: bool = False          # found by their names, with no score or position
    stays_packed: bool = False             # in its head, whatever its size
    can_be_awaited: bool = False           # by a blocking command


TYPES = (
    HASH := ValueType("hash", b"h", has_named_items=True),
    SET := ValueType("set", b"s", has_named_items=True),
    SORTED_SET := ValueType("zset", b"z", can_be_awaited=True),
    LIST := ValueType("list", b"l", can_be_awaited=True),
    STREAM := ValueType("stream", b"x", can_be_awaited=True),
    DOCUMENT := ValueType("ReJSON-RL", b"j", has_named_items=True, stays_packed=True),
)


class UnknownType(StoreError):
    def __init__(self, tag: int) -> None:
        text = f"ERR a stored value has the type 0x{tag:02x}, which this version does not know"
        StoreError.__init__(self, text)


class TypeNames(dict[int, str]):
    """The name for each tag. Any other byte raises UnknownType."""

    def __missing__(self, tag: int) -> NoReturn:
        raise UnknownType(tag)


TYPE_NAMES = TypeNames({row.tag[0]: row.name for row in TYPES})
