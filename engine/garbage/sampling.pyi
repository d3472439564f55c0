from typing import Any

from engine.garbage.filter import Filter

def dropped_share(table: Any, filter: Filter, blocks: int = ...) -> float: ...
def live_bytes(memtable: Any, sequence: int, range_deletes: Any, filter: Filter | None,
               now_ms: int) -> int: ...
