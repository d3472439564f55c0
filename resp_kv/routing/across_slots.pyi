from collections.abc import Callable
from typing import Any

PARTS_MAX: int
PART_BYTES_MAX: int

class ScatteredCommand:
    def __init__(self, router: Any, job: Any, stored: list[bytes],
                 then: Callable[[bytes | None, Any], None]) -> None: ...
    def start(self) -> None: ...
