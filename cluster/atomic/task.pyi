
class Levels:
    read: int
    write: int
    read_timeout_ms: int
    write_timeout_ms: int
    flags: int
    def __init__(self, read: int, write: int, read_timeout_ms: int, write_timeout_ms: int,
                 flags: int = 0) -> None: ...
    def same(self, other: Levels) -> bool: ...
