"""CLIENT TRACKING with REDIRECT to a client of another node. Its calls (peer_calls.py) are

    REDIRECT id                 :1 if that client exists. The caller will send invalidations for it
    INVALIDATE id key ...       pass an invalidation to that client; without keys, of all keys
    GONE id                     the answer to INVALIDATE if the client has left
"""

from collections.abc import Iterable, Mapping

from resp_kv.member.peer_calls import PeerCalls
from resp_kv.member.protocol import CallHandler, PeerProtocol
from resp_kv.node.node import Node


class RedirectedTracking(PeerProtocol):
    def __init__(self, node: Node, peer_calls: PeerCalls) -> None:
        self.node = node
        self.peer_calls = peer_calls
        self.listeners: dict[int, set[int]] = {}       # member -> clients here that it sends invalidations to
        self.unsent: set[int] = set()                  # clients elsewhere that have missed an invalidation
        self.tracking = node.observers.tracking
        self.tracking.forward = self.invalidate

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {b"REDIRECT": self.on_redirect, b"INVALIDATE": self.on_invalidate, b"GONE": self.on_gone}

    # -- the node of the client that reads ----------------------------------------------------

    def invalidate(self, client_id: int, keys: Iterable[bytes] | None) -> bool:
        """Forward an invalidation. Return False if the id is not that of another member's client."""
        member = self.peer_calls.member_of(client_id)
        if member is None:
            return False
        if not self.peer_calls.notify(member, [b"INVALIDATE", b"%d" % client_id, *(keys or ())]):
            self.unsent.add(client_id)
        return True

    def tick(self) -> None:
        """Invalidate all keys for the clients that have missed an invalidation."""
        unsent, self.unsent = self.unsent, set()
        for client_id in unsent:
            self.invalidate(client_id, None)

    def on_connected(self, member: int) -> None:
        """The last connection may have taken invalidations after the member had noticed its end."""
        self.unsent.update(client_id for client_id in self.tracking.redirecting
                           if self.peer_calls.member_of(client_id) == member)

    def on_gone(self, member: int, args: list[bytes]) -> None:
        [client_id] = map(int, args)
        self.tracking.redirect_gone(client_id)

    # -- the node of the client that listens --------------------------------------------------

    def on_redirect(self, member: int, args: list[bytes]) -> int:
        [client_id] = map(int, args)
        known = self.listeners.setdefault(member, set())
        if client_id in self.node.clients:
            known.add(client_id)
        if len(known) > 2 * len(self.node.clients):
            self.listeners[member] = known & self.node.clients.keys()
        return int(client_id in self.node.clients)

    def on_invalidate(self, member: int, args: list[bytes]) -> None:
        word, *keys = args
        if not self.tracking.redirect(int(word), keys or None):
            self.peer_calls.notify(member, [b"GONE", word])

    def on_link_lost(self, member: int) -> None:
        for client_id in self.listeners.get(member, ()):
            self.tracking.redirect(client_id, None)
