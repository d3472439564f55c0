from collections.abc import Container
from typing import Any

class Locks:
    held: dict[bytes, Any]
    running: dict[Any, Container[int]]
    waiting: int
    def __init__(self, env: Any, shared_reads: Any = None) -> None: ...
    def runs_commands(self, partition: int) -> bool: ...
