from collections.abc import Iterable
from typing import Any

class Outline:
    cells: bytes
    stopped_at: bytes | None
    def __init__(self, start: bytes, end: bytes, line_hlc: int, bytes_max: int, cell_bytes: int) -> None: ...

class Export:
    bound: bytes
    differing: bytearray
    stopped_at: bytes | None
    error: Exception | None
    def __init__(self, start: bytes, cells: bytes, line_hlc: int, bytes_max: int, keys: Any,
                 items: Any) -> None: ...
    def cut(self) -> bytes: ...

class Sieve:
    parcel: bytes
    rest: bytes | None
    collections: dict[bytes, int]
    records: int
    new_records: int
    new_bytes: int
    redundant_bytes: int
    newest_hlc: int
    is_stale: bool
    def __init__(self, keys: Any, items: Any, ranges: list[tuple[bytes, bytes]], line_hlc: int,
                 range_deletes: Any, start: bytes | None = None, packs_new: bool = False,
                 writers: Any = None) -> None: ...

def differing_ranges(start: bytes, cells: bytes, differing: bytes,
                     stop: bytes) -> list[tuple[bytes, bytes]]: ...
def bytes_between(tables: Iterable[Any], start: bytes, end: bytes) -> int: ...
def last_key_near(table: Any, offset: int) -> bytes: ...
