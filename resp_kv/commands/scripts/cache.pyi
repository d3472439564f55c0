from collections.abc import Callable

EVALUATED: int
LOADED: int
SCRIPTS_MAX: int

class Script:
    text: bytes
    sha: bytes
    origin: int
    function: object

class ScriptCache:
    on_evicted: Callable[[Script], None] | None
    bytes_max: int
    bytes_used: int
    pin_counts: dict[bytes, int]
    def __init__(self, stats: object, bytes_max: int) -> None: ...
    def __len__(self) -> int: ...
    def clear(self) -> None: ...
    def resize(self, bytes_max: int) -> None: ...
    def in_order(self) -> list[Script]: ...
    def peek(self, sha: bytes) -> Script | None: ...
    def add(self, text: bytes, origin: int) -> Script: ...
