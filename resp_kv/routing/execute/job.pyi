from typing import Any

class Job:
    row: Any
    args: list[bytes]
    queued: list[tuple[Any, list[bytes]]] | None
    home: Any
    db: int
    resp: int
    deadline: Any
    levels: Any
    stored: list[bytes]
    watched: dict[tuple[int, bytes], Any]
    taker: tuple[int, int]
    wakeups: Any
    is_transaction: bool
    must_lock: bool
    shows_any: bool
    may_leave_slot: bool
    def __init__(self, row: Any, args: list[bytes], db: int, resp: int, home: Any,
                 job_levels: Any) -> None: ...
    def like(self, args: list[bytes]) -> Job: ...
    def commands(self) -> list[tuple[Any, list[bytes]]]: ...
    def named(self, keyspaces: Any) -> tuple[list[bytes], int, list[list[bytes]]]: ...
    def prepare(self, node: Any) -> None: ...
    def run_for(self, context: Any, view: Any) -> Any: ...
    def flags(self) -> int: ...
    def encoded(self, scripts: Any = None, with_texts: bool = False) -> bytes: ...
