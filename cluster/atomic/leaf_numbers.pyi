from collections.abc import Iterable

COUNTS: tuple[int, ...]
FIRST: tuple[int, ...]

def by_leaves(items: Iterable[tuple[bytes, bytes]], level: int,
              tag: int) -> dict[int, list[tuple[bytes, bytes]]]: ...
def leaf_of(subkey: bytes, level: int, tag: int) -> int: ...
