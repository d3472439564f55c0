from collections.abc import Iterable
from typing import Any

from resp_kv.messages.channels import Topic

KEY: int
SILENT_KEY: int
DATABASE: int

def encoded_changes(changes: list[tuple[int, int, int, int, bytes]]) -> list[bytes]: ...
def decoded_changes(body: bytes) -> list[tuple[int, int, int, int, bytes]]: ...
def encoded_counts(topics: Iterable[Topic], listeners: dict[str, Any],
                   began_ms: dict[Topic, int]) -> bytes: ...
def decoded_counts(body: bytes) -> list[tuple[str, bytes, int, int]]: ...
