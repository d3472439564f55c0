from collections.abc import Collection, Iterable
from typing import Any

class Probe:
    def __init__(self, version: Any = None, memtables: Iterable[Any] = (), range_deletes: Any = None,
                 sequence: int = ..., without: Collection[int] = ..., outlines: bool = False) -> None: ...
