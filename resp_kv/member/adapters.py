"""Makes protocols of the parts that talk to other nodes but live in lower packages, with their formats."""

from collections.abc import Mapping
from dataclasses import dataclass

from cluster.placement.document import Document
from resp_kv.commands.scripts.shelf import Shelf
from resp_kv.member.peer_calls import ABSTAINS
from resp_kv.member.protocol import CallHandler, FrameHandler, MessageHandler, PeerProtocol
from resp_kv.member.relay import Relay
from resp_kv.messages.channels import CLAIM_KIND, CODE_KIND, EVENTS_KIND
from resp_kv.messages.observers import MONITORED, Observers
from resp_kv.routing.blocking.waiters import BlockedClients
from resp_kv.routing.masters import Masters

LIBRARY_VOTE = b"LIBRARIES"


@dataclass
class SharedCode(PeerProtocol):
    """The libraries and scripts that all nodes have.

    The call LIBRARY_VOTE is a barrier whose answer says whether the callee counts for the majority of a
    change (commands/library_quorum.py). Release 0.6.0 answers with an error, and so always counts."""

    relay: Relay
    shelf: Shelf

    def messages(self) -> Mapping[int, MessageHandler]:
        return {CODE_KIND: lambda _member, key, body: self.shelf.heard(key, body)}

    def calls(self) -> Mapping[bytes, CallHandler]:
        start = self.relay.local.cluster_node.suspect_start
        return {LIBRARY_VOTE: lambda _member, _words: ABSTAINS if start.may_have_forgotten() else 1}

    def kinds_wanted(self) -> int:
        return CODE_KIND

    def inform(self, member: int, kinds: int) -> None:
        if kinds & CODE_KIND:
            for key, body in self.shelf.everything():
                self.relay.send_one(member, CODE_KIND, key, body)


@dataclass
class SharedChoices(PeerProtocol):
    """Which events of keys each node wants, and whether it has monitors."""

    relay: Relay
    observers: Observers

    def messages(self) -> Mapping[int, MessageHandler]:
        return {EVENTS_KIND: self.receive}

    def receive(self, member: int, key: bytes, body: bytes) -> None:
        self.observers.others_choose(member, body.decode("ascii"), key == MONITORED)

    def kinds_wanted(self) -> int:
        return EVENTS_KIND

    def inform(self, member: int, kinds: int) -> None:
        if kinds & EVENTS_KIND:
            self.relay.send_one(member, EVENTS_KIND, *self.observers.choices)

    def on_member_lost(self, member: int) -> None:
        self.observers.member_is_away(member)

    def on_document(self, document: Document) -> None:
        self.observers.away_for_expiry.intersection_update(document.present)
        self.observers.update()


@dataclass
class Claims(PeerProtocol):
    """The partitions of which each node takes itself for the master."""

    masters: Masters

    def messages(self) -> Mapping[int, MessageHandler]:
        return {CLAIM_KIND: lambda member, _key, body: self.masters.heard(member, body)}

    def repeat(self, member: int) -> None:
        self.masters.tell(member)

    def on_member_lost(self, member: int) -> None:
        self.masters.forget(member)


@dataclass
class Blocking(PeerProtocol):
    """The clients that wait for keys of other nodes."""

    blocked: BlockedClients

    def frames(self) -> Mapping[str, FrameHandler]:
        return dict.fromkeys("QS", self.blocked.receive)

    def tick(self) -> None:
        self.blocked.tick()

    def on_connected(self, member: int) -> None:
        self.blocked.renew_soon()

    def on_member_lost(self, member: int) -> None:
        self.blocked.member_lost(member)
