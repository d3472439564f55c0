from typing import Any

NX: int
XX: int
CH: int

def add_members(keyspace: Any, key: bytes, options: int, scores: list[float],
                members: list[bytes]) -> int: ...
def pop_members(keyspace: Any, key: bytes, count: int, lowest: bool) -> list[tuple[bytes, float]]: ...
def __getattr__(name: str) -> Any: ...  # the body of each command
