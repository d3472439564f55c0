from typing import Any

class ReadOptions:
    block_ms: int | None
    count: int
    group: bytes
    consumer: bytes
    without_pending: bool
    keys: list[bytes]
    ids: list[bytes]
    def __init__(self, args: list[bytes], name: str) -> None: ...

def __getattr__(name: str) -> Any: ...  # the body of each command
