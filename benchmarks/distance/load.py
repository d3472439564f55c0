"""Clients that each send one command at a time, for a while."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import redis

Action = Callable[[Any], object]           # it gets a client


class Outcome(NamedTuple):
    latencies_ms: list[float]              # of the commands that succeeded
    errors: list[str]
    seconds: float

    @property
    def rate(self) -> float:
        return len(self.latencies_ms) / self.seconds


def load(clients: Sequence[Any], action: Action, seconds: float, period_s: float = 0) -> Outcome:
    """Let each client repeat an action, at most once in a period."""
    def repeat(client: Any) -> None:
        while (sent := time.monotonic()) < began + seconds:
            try:
                action(client)
            except redis.RedisError as error:
                errors.append(str(error))
            else:
                latencies_ms.append(1000 * (time.monotonic() - sent))
            time.sleep(max(0, sent + period_s - time.monotonic()))

    latencies_ms: list[float] = []
    errors: list[str] = []
    began = time.monotonic()
    side_by_side(clients, repeat)
    return Outcome(latencies_ms, errors, time.monotonic() - began)


def side_by_side(clients: Sequence[Any], action: Action) -> list[Any]:
    with ThreadPoolExecutor(len(clients)) as pool:
        return list(pool.map(action, clients))
