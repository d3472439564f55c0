"""What each tick does for the clients: it takes back their spare memory, and applies the limits of time.

It looks only at those that were served since the last tick, those with unsent replies, those whose client
has left, and the one that has been idle longest. So an idle connection costs no CPU.
"""

import logging
from collections import OrderedDict
from typing import Any

from resp_kv.resp.buffered import is_room_short
from resp_kv.shell.sockets.rounds import Rounds

log = logging.getLogger("resp_kv.server")

SPOOLED_A_TICK = 100
CLOSED_A_SECOND = 5000


class Upkeep:
    """`close(client)` ends a connection, and calls `forget`. `close_if_long_gone(client)` may do so."""

    def __init__(self, node: Any, close: Any, close_if_long_gone: Any) -> None:
        self.node, self.close, self.close_if_long_gone = node, close, close_if_long_gone
        self.departed: dict[Any, None] = {}                    # connections whose client has left
        self.unsent: dict[int, Any] = {}                       # clients that do not read all, by id
        self.rounds = Rounds(self.unsent)
        self.holders: OrderedDict[Any, None] = OrderedDict()   # those with buffers, the longest idle first
        self.served_ms: OrderedDict[Any, int] | None = None    # in the same order; only with `timeout`

    def tick(self, ticks_a_second: int) -> None:
        """Call it between batches."""
        active = self.node.client_totals.active
        served = list(active)
        active.clear()
        self.trim(served)
        if self.holders:
            self.spool_idle()
        self.close_idle(served, CLOSED_A_SECOND // ticks_a_second)
        for client in list(self.departed):
            self.close_if_long_gone(client)
        if self.unsent:
            self.close_slow_readers(self.rounds.next_clients(ticks_a_second))

    def forget(self, client: Any) -> None:
        self.unsent.pop(client.id, None)
        self.holders.pop(client, None)
        self.departed.pop(client, None)
        if self.served_ms is not None:
            self.served_ms.pop(client, None)

    def trim(self, served: list[Any]) -> None:
        totals = self.node.client_totals
        for client in served:
            client.end_activity()
            if client.holds_nothing and client not in totals.shares:
                continue
            totals.count_later(client)
            if client.output_bytes:
                self.unsent[client.id] = client
            if client.buffer_bytes:
                self.holders[client] = None
                self.holders.move_to_end(client)

    def spool_idle(self) -> None:
        for _ in range(SPOOLED_A_TICK):
            if not self.holders or not is_room_short():
                return
            client, _ = self.holders.popitem(last=False)
            client.spool_buffers()
            self.node.client_totals.count_later(client)

    def close_idle(self, served: list[Any], count_max: int) -> None:
        """A client that is exempt from `timeout` leaves the table until it is served again."""
        now_ms, timeout_ms = self.node.monotonic_ms, self.node.config.get("timeout") * 1000
        if not timeout_ms:
            self.served_ms = None
            return
        if self.served_ms is None:
            clients = sorted(self.node.clients.values(), key=lambda client: client.last_used_ms)
            self.served_ms = OrderedDict((client, client.last_used_ms) for client in clients)
        for client in served:
            self.served_ms[client] = now_ms
            self.served_ms.move_to_end(client)
        for _ in range(count_max):
            if now_ms - next(iter(self.served_ms.values()), now_ms) < timeout_ms:
                return
            client, _ = self.served_ms.popitem(last=False)
            if not (client.is_waiting or client.subscriptions):
                self.close(client)

    def close_slow_readers(self, clients: list[Any]) -> None:
        for client in clients:
            if self.node.host.output_too_large(client):
                log.warning("client %d at %s is too slow for its replies: closed (directive "
                            "client-output-buffer-limit)", client.id, client.addr)
                self.node.stats.client_output_buffer_limit_disconnections += 1
                self.close(client)
            elif not client.output_bytes:
                self.unsent.pop(client.id, None)
