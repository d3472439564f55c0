from collections.abc import Callable

class WriteQuota:
    spent_bytes: int
    limit_bytes: int
    refusal: str
    has_waiters: bool
    on_waiter: Callable[[], None] | None
    def use_databases(self, is_cache: bytes) -> None: ...
