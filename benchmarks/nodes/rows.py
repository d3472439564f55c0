"""The loads whose frames are counted. Each node has a client, and the commands of a row go to the first."""

import itertools
import random
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any, NamedTuple

from benchmarks.nodes.kinds import background, foreground
from benchmarks.nodes.tap import Tap

KEYS, COPIES = 20, 3
WARM_S, SETTLE_S = 1.0, 0.1


class Row(NamedTuple):
    """`total` and `kinds` are frames a second, or frames for each command."""

    name: str
    total: float
    kinds: dict[str, float]


def row_of(name: str, frames: Counter[str], divisor: float) -> Row:
    kinds = {kind: count / divisor for kind, count in frames.most_common()}
    return Row(name, frames.total() / divisor, kinds)


class Loads:
    """`clients` speak RESP3, and get `rate` commands a second. The background is counted for `seconds`."""

    def __init__(self, clients: list[Any], tap: Tap, rate: int, seconds: float) -> None:
        self.clients, self.tap, self.rate, self.seconds = clients, tap, rate, seconds
        self.random = random.Random(1)
        self.keys = list(itertools.islice(filter(self.is_elsewhere, map(str, itertools.count())), KEYS))

    def rows(self) -> Iterator[Row]:
        yield self.background_row()
        yield self.command_row("SET", "SET", "1")
        yield self.command_row("GET", "GET")
        yield self.command_row("INCR", "INCR")
        for prefix in ("", "S"):
            with ExitStack() as listeners:
                self.listen(listeners, self.clients, f"{prefix}SUBSCRIBE", "another")
                for key in self.keys:
                    self.listen(listeners, self.clients[-1:], f"{prefix}SUBSCRIBE", key)
                yield self.command_row(f"{prefix}PUBLISH, one subscriber", f"{prefix}PUBLISH", "1")
        with ExitStack() as listeners:
            self.listen(listeners, self.clients, "SUBSCRIBE", "another")
            self.set_events("KEA")
            yield self.command_row("SET, unwanted keyspace events", "SET", "1")
            self.set_events("")
        with ExitStack() as listeners:
            self.listen(listeners, self.clients, "CLIENT", "TRACKING", "ON")
            yield self.command_row("SET, an idle tracking client on each node", "SET", "1")

    def background_row(self) -> Row:
        self.repeat(self.send_any, 3 * WARM_S)
        began_s = time.monotonic()
        with self.tap.counting() as frames:
            self.repeat(self.send_any, self.seconds)
        return row_of("background, a second", background(frames), time.monotonic() - began_s)

    def command_row(self, name: str, command: str, *arguments: str) -> Row:
        def send() -> None:
            self.clients[0].execute_command(command, next(keys), *arguments)

        keys = itertools.cycle(self.keys)
        self.repeat(send, WARM_S)
        time.sleep(SETTLE_S)
        with self.tap.counting() as frames:
            count = self.repeat(send, self.seconds / 10)
            time.sleep(SETTLE_S)
        return row_of(name, foreground(frames), count)

    def send_any(self) -> None:
        key = self.random.randrange(100_000)
        words = self.random.choice([("GET", f"s{key}"), ("SET", f"s{key}", "1"), ("INCR", f"n{key}")])
        self.random.choice(self.clients).execute_command(*words)

    def repeat(self, send: Callable[[], None], seconds: float) -> int:
        """Send commands one after the other, at the rate if they are fast enough. Return how many."""
        began_s, count = time.monotonic(), 0
        while not count or time.monotonic() < began_s + seconds:
            send()
            count += 1
            time.sleep(max(0, began_s + count / self.rate - time.monotonic()))
        return count

    def is_elsewhere(self, key: str) -> bool:
        """Return whether the first node has no copy of a key, unless all nodes have one."""
        port = self.clients[0].get_connection_kwargs()["port"]
        replicas = self.clients[0].execute_command("KV.WHERE", key)["replicas"]
        return len(self.clients) <= COPIES or not any(
            each["address"].endswith(f":{port}") for each in replicas)

    def listen(self, listeners: ExitStack, clients: list[Any], *words: str) -> None:
        """Send a command on a new connection to each of these nodes, and leave that open."""
        for client in clients:
            connection = client.connection_pool.make_connection()
            listeners.callback(connection.disconnect)
            connection.send_command(*words)
            connection.read_response(push_request=True)

    def set_events(self, classes: str) -> None:
        for client in self.clients:
            client.config_set("notify-keyspace-events", classes)
