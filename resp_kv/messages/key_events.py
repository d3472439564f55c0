"""Who hears an event of a key on a cluster.

A plain client hears all events at any node. A cluster client subscribes at every master, so on
cluster-client-port a node passes on only the events of its own slots. The node where an event arises names
the master, so that it is told once even while nodes disagree about the map.

A client has no subscription at a node that was down. Until somebody subscribes to the same name there, the
node that stood in for it goes on telling its events.

    B   with KEY_EVENT_KIND (member/relay.py), key: the channel, body: slot:u16 master:u16 message
"""

from functools import partial
from struct import Struct
from typing import Any

from cluster.placement.keys import KEY_BYTES_MAX, SLOTS, stored_key
from resp_kv.messages.channels import KEY_EVENT_KIND, PLAIN, PLAIN_KIND, Channels

HEADER = Struct("<HH")


class KeyEvents:
    def __init__(self, node: Any, channels: Channels) -> None:
        self.node, self.channels = node, channels

    def publish(self, channel: bytes, message: bytes, db: int, key: bytes) -> None:
        """Tell the listeners of all nodes."""
        if self.channels.held is not None:
            self.channels.hold(KEY_EVENT_KIND, channel, message, self.slot_of(db, key))
        elif not self.node.others.is_cluster:
            self.publish_here(channel, message, db, key)
        else:
            self.send(channel, message, self.slot_of(db, key))

    def send(self, channel: bytes, message: bytes, slot: int) -> int:
        """The same for an event of a slot that is held no longer. Return the members that get it, as bits."""
        view = self.node.cluster
        receivers: int = self.node.others.send_to_listeners(
            ((PLAIN, channel),), KEY_EVENT_KIND, channel, partial(self.body_for, slot, message),
            len(channel) + len(message))
        if view is None:
            self.channels.publish(channel, message)
        elif self.channels.kinds_wanted & PLAIN_KIND:
            self.deliver(channel, message, slot, view.event_master(slot, view.membership.index))
        return receivers

    def body_for(self, slot: int, message: bytes, member: int) -> bytes:
        view = self.node.cluster
        return HEADER.pack(slot, member if view is None else view.event_master(slot, member)) + message

    def publish_here(self, channel: bytes, message: bytes, db: int, key: bytes) -> None:
        """Tell the listeners of this node."""
        view = self.node.cluster
        if view is None:
            self.channels.publish(channel, message)
        elif self.channels.kinds_wanted & PLAIN_KIND:
            slot = self.slot_of(db, key)
            self.deliver(channel, message, slot, view.event_master(slot, view.membership.index))

    def heard(self, channel: bytes, body: bytes) -> None:
        """Take the event of another node. Raises ValueError if it is damaged."""
        slot, master = HEADER.unpack_from(body) if len(body) >= HEADER.size else (SLOTS, 0)
        if slot >= SLOTS:
            raise ValueError("a damaged event of a key")
        if self.node.cluster is None:
            self.channels.publish(channel, body[HEADER.size:])
        else:
            self.deliver(channel, body[HEADER.size:], slot, master)

    def deliver(self, channel: bytes, message: bytes, slot: int, master: int) -> None:
        view, elsewhere = self.node.cluster, self.channels.elsewhere
        me = view.membership.index

        def hears(client: Any, kind: str, name: bytes) -> bool:
            return not client.on_cluster_port or (
                master in client.subscriptions.absent and not elsewhere.count_at(master, kind, name)
                and view.event_master(slot, me, besides=master) == me)

        if master == me:
            self.channels.publish(channel, message)
        else:
            self.channels.publish_to_some(channel, message, hears)

    def slot_of(self, db: int, key: bytes) -> int:
        """Return the slot that places a key. In a whole database that is not the key's own."""
        return int.from_bytes(stored_key(self.node.keyspaces[db].database, key[:KEY_BYTES_MAX])[:2], "big")
