"""The sums over all clients that INFO and the metrics show, without a look at the idle ones.

A connection enters `active` before anything about it changes. The server's tick takes it out again
(shell/sockets/upkeep.py). Most connections then hold nothing, and count only by their number. The others,
such as subscribers and blocked clients, are counted once, when somebody next asks.
"""

from collections import Counter
from collections.abc import Hashable, Iterable
from typing import Any, NamedTuple, Self, TypeVar

# What a connection takes without any buffer, as measured by `python -m benchmarks.memory.pools`.
CONNECTION_BYTES, PIPELINE_BYTES, TLS_BYTES = 2200, 1500, 20_000

Key = TypeVar("Key", bound=Hashable)


class Share(NamedTuple):
    """What one client adds to the totals."""

    buffer_bytes: int
    input_bytes: int
    output_bytes: int
    is_blocked: bool
    is_subscriber: bool
    has_timer: bool
    reads_group: bool
    watched_keys: tuple[Hashable, ...]
    awaited_keys: tuple[Hashable, ...]


class ClientTotals:
    """Read the totals from `current()`. Each Counter says how many clients have that size or key."""

    def __init__(self, node: Any) -> None:
        self.node = node
        self.active: dict[Any, None] = {}
        self.uncounted: dict[Any, None] = {}
        self.shares: dict[Any, Share] = {}
        self.with_tls: set[int] = set()
        self.buffer_bytes = self.blocked = self.subscribers = self.watchers = self.with_timers = 0
        self.input_sizes: Counter[int] = Counter()
        self.output_sizes: Counter[int] = Counter()
        self.watched_keys: Counter[Hashable] = Counter()
        self.awaited_keys: Counter[Hashable] = Counter()
        self.awaited_group_keys: Counter[Hashable] = Counter()

    def current(self) -> Self:
        for client in self.active | self.uncounted:
            self.subtract(client)
            if not client.holds_nothing:
                self.shares[client] = self.share_of(client)
                self.add(self.shares[client], 1)
        self.uncounted.clear()
        return self

    @property
    def fixed_bytes(self) -> int:
        """The memory of all connections without their buffers. It is always current."""
        return len(self.node.clients) * self.bytes_of_one(False) + len(self.with_tls) * TLS_BYTES

    def bytes_of_one(self, has_tls: bool) -> int:
        return CONNECTION_BYTES + PIPELINE_BYTES * bool(self.node.others.is_cluster) + TLS_BYTES * has_tls

    def count_later(self, client: Any) -> None:
        """Note that a client which has left `active` has a share, or had one."""
        self.subtract(client)
        self.uncounted[client] = None

    def leave(self, client: Any) -> None:
        self.subtract(client)
        self.active.pop(client, None)
        self.uncounted.pop(client, None)
        self.with_tls.discard(client.id)

    def share_of(self, client: Any) -> Share:
        waiter = self.node.waiting.waiters.get(client)
        return Share(
            buffer_bytes=client.buffer_bytes, input_bytes=client.query_buffer_bytes,
            output_bytes=client.output_bytes, is_blocked=client.blocked,
            is_subscriber=bool(client.subscriptions), watched_keys=tuple(client.watched),
            has_timer=waiter is not None and waiter.timer is not None,
            reads_group=client.last_command == "xreadgroup",
            awaited_keys=() if waiter is None else waiter.keys)

    def subtract(self, client: Any) -> None:
        if client in self.shares:
            self.add(self.shares.pop(client), -1)

    def add(self, share: Share, sign: int) -> None:
        self.buffer_bytes += sign * share.buffer_bytes
        self.blocked += sign * share.is_blocked
        self.subscribers += sign * share.is_subscriber
        self.watchers += sign * bool(share.watched_keys)
        self.with_timers += sign * share.has_timer
        count(self.input_sizes, [share.input_bytes], sign)
        count(self.output_sizes, [share.output_bytes], sign)
        count(self.watched_keys, share.watched_keys, sign)
        count(self.awaited_keys, share.awaited_keys, sign)
        if share.reads_group:
            count(self.awaited_group_keys, share.awaited_keys, sign)


def count(counter: Counter[Key], keys: Iterable[Key], sign: int) -> None:
    for key in keys:
        if total := counter.get(key, 0) + sign:
            counter[key] = total
        else:
            counter.pop(key)
    if not counter:
        counter.clear()                    # frees its table
