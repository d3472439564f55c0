from collections.abc import Callable
from typing import Any

def read_fingerprints(coordinator: Any, keys: list[bytes], levels: Any,
                      then: Callable[[list[tuple[int, int] | None]], None]) -> None: ...
