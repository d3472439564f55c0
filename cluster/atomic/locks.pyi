from typing import Any

WAITERS_MAX: int

class Locks:
    known: Any
    held: dict[bytes, Any]
    running: dict[int, int]
    waiting: int
    def __init__(self, coordinator: Any) -> None: ...
