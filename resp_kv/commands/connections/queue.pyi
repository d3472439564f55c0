from typing import Any

class Transaction:
    queued: list[tuple[Any, Any]]
    count: int
    broken: bool
    writes: bool
    @property
    def bytes(self) -> int: ...
    def queue(self, client: Any, row: Any, args: Any) -> int: ...
