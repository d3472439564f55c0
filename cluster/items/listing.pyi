from typing import Any

class Listing:
    versions: list[Any]
    stopped_at: bytes | None
    error: Exception | None
    def __init__(self, start: bytes, end: bytes, *, leaves: bool = False) -> None: ...
