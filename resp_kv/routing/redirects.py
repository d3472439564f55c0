"""MOVED: which connections are sent to the master of a slot.

Every node serves every key, so nobody has to be sent away. But a cluster client goes by its map of slots
until something goes wrong: without MOVED it would never hear of a node that has joined. A plain client takes
MOVED for an error. With `cluster-redirect auto` the port of a connection tells which of them it is:

    cluster-client-port     is redirected, as by a master of Redis Cluster
    an ordinary port        is served

`yes` redirects all connections, and `no` none. Nobody is sent to a master that is down or does not agree
(masters.py), and no command overtakes one that was redirected (redirect_order.py).
"""

from collections.abc import Iterator
from typing import Any

from cluster.placement.keys import slot_of
from resp_kv.commands.cluster.cluster import endpoint_of
from resp_kv.config.addresses import cluster_client_port
from resp_kv.errors import CommandError
from resp_kv.messages.channels import SHARD
from resp_kv.routing.masters import Masters
from resp_kv.routing.pipeline.pipeline import CheckedSlots
from resp_kv.routing.redirect_order import RedirectOrder
from resp_kv.routing.scan.shares import Awareness, Shares


class Redirects:
    """What the connections of a node have in common. `mode` is the value of `cluster-redirect`."""

    def __init__(self, node: Any, coordinator: Any, shares: Shares) -> None:
        self.node, self.coordinator, self.shares, self.mode = node, coordinator, shares, "no"
        self.masters = Masters(node, coordinator, self.end_moved_subscriptions)
        self.map: list[int | None] = []          # the master of each partition
        node.channels.shard_is_shared = self.end_if_moved

    def use_mode(self, mode: str) -> None:
        if mode != self.mode:
            self.mode = mode
            for client in self.clients():
                self.prepare(client, client.pipeline)

    def clients(self) -> Iterator[Any]:
        return (client for client in list(self.node.clients.values()) if client.pipeline is not None)

    def prepare(self, client: Any, pipeline: Any) -> None:
        """Set up a new connection, or an old one for another mode."""
        if pipeline.redirection is None:
            pipeline.redirection, pipeline.own_slots = Redirection(self), self.masters.own_slots
        redirection = pipeline.redirection
        redirection.is_always = self.mode == "yes" or (self.mode == "auto" and client.on_cluster_port)
        redirection.choose_checks(pipeline)

    def note_reader(self, client: Any, *, is_program: bool) -> None:
        """Note that a connection has read the masters; `is_program` if it may do so for other connections."""
        redirection, readers = client.pipeline.redirection, self.shares.readers
        readers.note(client)
        if is_program:
            is_refresh = client.on_cluster_port or client.created_ms < self.shares.newcomers_ms
            readers.note_origin(client, self.shares.masters, is_refresh=is_refresh)
        redirection.awareness = Awareness.INFORMED

    def masters_changed(self) -> None:
        self.map = self.node.cluster.masters
        self.masters.refresh()
        self.node.channels.note_absent(self.node.cluster.down | self.node.cluster.waiting)
        has_newcomers = self.shares.masters_changed()
        for client in self.clients():
            redirection = client.pipeline.redirection
            if has_newcomers:
                redirection.awareness = Awareness.IDLE
            redirection.choose_checks(client.pipeline)

    def end_moved_subscriptions(self) -> None:
        if cluster_client_port(self.node.config.get):
            for name in list(self.node.channels.listeners[SHARD]):
                self.end_if_moved(name)

    def end_if_moved(self, name: bytes) -> None:
        """Unsubscribe cluster clients from a shard channel that has another master now, as Redis does.

        In Redis Cluster no slot moves when a node returns, and not every client subscribes again. So such a
        subscription lasts until somebody subscribes at that node."""
        slot, channels = slot_of(name), self.node.channels
        if self.mode == "no" or not self.map or self.masters.own_slots[slot]:
            return
        master = self.masters.redirect_target(slot)
        for client in list(channels.listeners[SHARD].get(name, ())) if master is not None else ():
            if client.on_cluster_port and (master not in client.subscriptions.absent
                                           or channels.elsewhere.count_at(master, SHARD, name)):
                channels.end_shard_subscription(client, name)


class Redirection:
    """The redirects of one connection. It keeps no reference to that, which is freed as soon as it closes."""

    __slots__ = ("redirects", "is_always", "awareness", "order")

    def __init__(self, redirects: Redirects) -> None:
        self.redirects = redirects
        self.is_always = False                   # it is redirected for every slot of another master
        self.awareness = Awareness.OPENED
        self.order: RedirectOrder | None = None  # while redirected commands may be on their way

    def check(self, client: Any, slot: int, is_write: bool) -> None:
        """Raise CommandError MOVED unless the client's command for this slot is served here."""
        redirects = self.redirects
        if not redirects.node.cluster.unannounced:         # or no MOVED would tell it of that node
            self.awareness = max(self.awareness, Awareness.USED_KEYS)
        member = redirects.masters.redirect_target(slot) if self.may_move(client, is_write) else None
        if member is not None:
            redirects.masters.probe(member)
        else:
            member = self.keep_order(client, slot)
        if member is not None:
            self.refuse(client, slot, member)
        self.choose_checks(client.pipeline)

    def check_order(self, client: Any, slots: set[int]) -> None:
        """The same for a command of several slots, which has no master: it only must not overtake."""
        for slot in slots if self.order is not None else ():
            if (member := self.keep_order(client, slot)) is not None:
                self.refuse(client, slot, member)

    def may_move(self, client: Any, is_write: bool) -> bool:
        return self.is_always and (is_write or client.on_cluster_port or not client.readonly)

    def keep_order(self, client: Any, slot: int) -> int | None:
        """Return where to send a command that would overtake a redirected one if it were served."""
        if self.order is None or self.redirects.mode == "no" or not self.order.must_follow(client, slot):
            return None
        member = self.redirects.masters.redirect_target(slot)
        return self.redirects.coordinator.roster.me if member is None else member

    def refuse(self, client: Any, slot: int, member: int) -> None:
        shares = self.redirects.shares
        if member in shares.newcomers and self.awareness != Awareness.INFORMED:
            self.awareness = Awareness.INFORMED
            if client.on_cluster_port:
                shares.readers.note_origin(client, shares.masters, is_refresh=True)
        if self.order is None:
            self.order = RedirectOrder(self.redirects.coordinator.env, client, self.end_order)
        self.order.note(client, slot)
        self.choose_checks(client.pipeline)
        raise CommandError(f"MOVED {slot} {endpoint_of(client, member)}")

    def end_order(self, client: Any) -> None:
        self.order = None
        self.choose_checks(client.pipeline)

    def choose_checks(self, pipeline: Any) -> None:
        """Tell the compiled path for which slots it has to call `check`."""
        if self.order is not None or (
                self.is_always and self.awareness < Awareness.USED_KEYS and self.redirects.shares.newcomers
                and not self.redirects.node.cluster.unannounced):
            pipeline.checked_slots = CheckedSlots.ALL_SLOTS
        elif self.is_always:
            pipeline.checked_slots = CheckedSlots.OTHER_SLOTS
        else:
            pipeline.checked_slots = CheckedSlots.NO_SLOTS
