from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import Any, TypeAlias

from resp_kv.messages.channels import Topic

_Body: TypeAlias = bytes | Callable[[int], bytes]

class Outgoing:
    topics: Sequence[Topic]
    kind: int
    receivers: int
    unsent: int
    at_ms: int
    number: int

class Series:
    at_us: int
    at_ms: int
    number: int

class Sender:
    local: Any
    env: Any
    kept: deque[Outgoing]
    caught_up_ms: int
    stalled_ms: int
    number: int
    kept_bytes: int
    late: dict[int, dict[Topic, tuple[int, int]]]
    unwanted: dict[Topic, Series]
    def __init__(self, local: Any) -> None: ...
    def send(self, topics: Sequence[Topic], kind: int, key: bytes, body: _Body, size: int) -> int: ...
    def receivers_of(self, topics: Sequence[Topic], now_ms: int) -> int: ...
    def send_to(self, members: Iterable[int], message: Outgoing) -> None: ...
    def keep(self, topics: Sequence[Topic], kind: int, key: bytes, body: _Body, size: int, now_ms: int,
             receivers: int) -> Outgoing: ...
    def forget_before(self, at_ms: int) -> None: ...
