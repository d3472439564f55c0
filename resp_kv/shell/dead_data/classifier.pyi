from collections.abc import Iterable
from typing import Any

from engine.garbage.filter import Filter
from engine.garbage.probe import Probe

class Classifier:
    next_deadline_ms: int
    last_deadline_ms: int
    def __init__(self, probe: Probe, owners: Filter | None, limits: tuple[int, int], now_ms: int,
                 items_hlc: int, caches: bytes = ...) -> None: ...
    def of_blocks(self, table: Any, offsets: Iterable[int]) -> dict[str, float]: ...
    def of_memtable(self, memtable: Any, sequence: int) -> dict[str, float]: ...
