from collections.abc import Callable
from typing import Any

def counting_lookups(row: Any, handler: Callable[..., Any]) -> Callable[..., Any]: ...
