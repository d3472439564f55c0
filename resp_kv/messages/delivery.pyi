from collections.abc import Collection
from typing import Any

from resp_kv.messages.prefixes import Patterns

def deliver(by_channel: dict[bytes, Any], by_pattern: dict[bytes, Any],
            patterns: Patterns, channel: bytes, message: bytes) -> int: ...
def tell_all(listeners: Collection[Any], parts: tuple[bytes | int, ...]) -> int: ...
