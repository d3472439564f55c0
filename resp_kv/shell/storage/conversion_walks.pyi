from cluster.storage.store import Store

class KeyCopy:
    copied: int
    stopped_at: bytes | None
    def __init__(self, store: Store, targets: bytes, ranges: list[tuple[bytes, bytes]]) -> None: ...

class LargeHeads:
    keys: list[bytes]
    stopped_at: bytes | None
    def __init__(self, start: bytes, end: bytes) -> None: ...

class RewrittenBytes:
    total: int
    def __init__(self, targets: bytes) -> None: ...
