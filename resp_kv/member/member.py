"""This node as a member of a cluster: all that stands between its clients' commands and its ClusterNode.

    ticks, frames, connections, documents ──▶ LocalMember ──▶ each PeerProtocol (protocol.py)
                                                  │                    ▲
                Node ── ClusterDispatcher ──▶  router ──▶ ClusterNode  │
                  └──── OtherMembers ──────────────────────────────────┘

The server, the simulator and the rigs of the tests all run this class (decision 0070). It has no socket,
thread, file or clock: those are behind the ClusterNode's Environment, the Node's Host and the MemberHost.
"""

from collections.abc import Callable, Mapping
from typing import TypeVar

from cluster.node import ClusterNode
from cluster.placement.document import Document
from resp_kv.commands.scripts.shelf import shelf_of
from resp_kv.dispatch.replicated import ClusterDispatcher
from resp_kv.member.across import OpenTransactions
from resp_kv.member.adapters import Blocking, Claims, SharedChoices, SharedCode
from resp_kv.member.caching import Caching
from resp_kv.member.eviction import SharedEviction
from resp_kv.member.expiry_votes import ExpiryVotes
from resp_kv.member.heartbeats import Heartbeats
from resp_kv.member.host import MemberHost
from resp_kv.member.hot_keys import HotKeyCalls
from resp_kv.member.interest.registrations import Registrations
from resp_kv.member.interest.registry import Registry
from resp_kv.member.log_use import LogUse
from resp_kv.member.migration_turns import MigrationTurns
from resp_kv.member.other_members import OtherMembers
from resp_kv.member.peer_calls import CLIENT_IDS_A_MEMBER, PeerCalls
from resp_kv.member.pressure import SharedPressure
from resp_kv.member.protocol import FrameHandler, Header, PeerProtocol
from resp_kv.member.redirected_tracking import RedirectedTracking
from resp_kv.member.relay import Relay
from resp_kv.member.retirement import Retirement
from resp_kv.member.returns import Returns
from resp_kv.member.tls_ports import SharedTlsPorts
from resp_kv.member.users.comparison import UserComparison
from resp_kv.member.users.sharing import UserSharing
from resp_kv.node.cluster_view import LiveView
from resp_kv.node.node import Node
from resp_kv.routing.blocking.waiters import BlockedClients
from resp_kv.routing.pipeline.faults import Watchdog
from resp_kv.routing.router import Router
from resp_kv.routing.unformed import Unformed

TICK_MS = 100

Registered = TypeVar("Registered", bound=PeerProtocol)
Name = TypeVar("Name")
Handler = TypeVar("Handler")


class LocalMember:
    """Commands with keys are refused until the first `on_document`, which the owner also calls for a document
    that the ClusterNode has from its start. `why_unformed()` is the reason that they get. Raises OSError."""

    def __init__(self, node: Node, cluster_node: ClusterNode, host: MemberHost,
                 why_unformed: Callable[[], str] | None = None) -> None:
        self.node = node
        self.cluster_node = cluster_node
        self.host = host
        self.why_unformed: Callable[[], str] = why_unformed or cluster_node.status
        self.env = cluster_node.env
        self.membership = cluster_node.membership
        self.coordinator = cluster_node.coordinator
        self.send: Callable[[int, bytes], bool] = self.env.send_to     # False: no connection takes the frame
        self.outgoing: dict[int, object] = {}                          # member -> the connection to it
        self.protocols: list[PeerProtocol] = []
        self.ticked: list[PeerProtocol] = []                           # those that have regular work
        self.handlers: dict[str, FrameHandler] = {}
        self.build_router()
        self.build_protocols()
        node.traffic.replicated = True
        self.use_router(Unformed(self.why_unformed))

    def use_router(self, router: Router | Unformed) -> None:
        dispatcher = self.node.dispatcher = ClusterDispatcher(router)
        for client in list(self.node.clients.values()):
            client.use_dispatcher(dispatcher)

    def build_router(self) -> None:
        config = self.node.config
        self.router = Router(self.node, self.coordinator, self.cluster_node.locks,
                             siblings_max=config.get("siblings-max"))
        self.blocked = self.router.blocked = BlockedClients(self.router)
        self.coordinator.remote.executor = self.router
        self.watchdog = Watchdog(self.router)
        self.router.redirects.use_mode(config.get("cluster-redirect"))
        config.subscribe("cluster-redirect", self.router.redirects.use_mode)
        config.subscribe("siblings-max", self.use_siblings_max)

    def use_siblings_max(self, count: int) -> None:
        self.router.siblings_max = count

    def build_protocols(self) -> None:
        node, coordinator = self.node, self.coordinator
        relay = self.relay = Relay(self)
        self.calls = PeerCalls(node, relay, coordinator.roster.is_alive, self.env.timers)
        node.others = OtherMembers(self)
        self.register(relay)
        self.register(relay.outbox)
        self.register(relay.counts)
        self.registry = self.register(Registry(self))
        self.registrations = self.register(Registrations(self))
        self.register(SharedCode(relay, shelf_of(node)))
        self.register(SharedChoices(relay, node.observers))
        self.caching = self.register(Caching(relay, node.observers, coordinator, self.registry))
        self.expiry_votes = self.register(ExpiryVotes(relay, node.observers, coordinator, self.registry))
        self.register(self.calls)
        self.register(RedirectedTracking(node, self.calls))
        self.register(Claims(self.router.redirects.masters))
        self.returns = self.register(Returns(node, self.cluster_node))
        self.register(HotKeyCalls(node))
        self.router.migration_turns = self.register(MigrationTurns(self))
        self.tls_ports = self.register(SharedTlsPorts(node, self.calls))
        self.pressure = self.register(SharedPressure(self))
        self.heartbeats = self.register(Heartbeats(self))
        self.retirement = self.register(Retirement(self))
        self.log_use = self.register(LogUse(self))
        self.register(Blocking(self.blocked))
        self.open_transactions = self.register(OpenTransactions(self))
        self.user_sharing = self.register(UserSharing(self))
        self.user_comparison = self.register(UserComparison(self.user_sharing))
        self.eviction = self.register(SharedEviction(self))

    def register(self, protocol: Registered) -> Registered:
        """Give a protocol its messages and all later events. Protocols hear of an event in this order."""
        add_handlers(self.handlers, protocol.frames())
        add_handlers(self.relay.handlers, protocol.messages())
        add_handlers(self.calls.handlers, protocol.calls())
        add_handlers(self.router.services, protocol.services())
        self.protocols.append(protocol)
        if type(protocol).tick is not PeerProtocol.tick:
            self.ticked.append(protocol)
        return protocol

    def unregister(self, protocol: PeerProtocol) -> None:
        """Undo `register` for a protocol whose only messages are calls."""
        for name in protocol.calls():
            del self.calls.handlers[name]
        self.protocols = [each for each in self.protocols if each is not protocol]
        self.ticked = [each for each in self.ticked if each is not protocol]

    def others(self) -> list[int]:
        """Return the members beside this one."""
        document, me = self.membership.document, self.membership.index
        return [] if document is None else [member for member in document.present if member != me]

    def counted_others(self) -> list[int]:
        """Return the others that count for a majority: all but those that were declared dead and are down."""
        dead = () if self.membership.document is None else self.membership.document.dead
        return [member for member in self.others()
                if member not in dead or self.coordinator.roster.is_alive(member)]

    def is_connected(self, member: int) -> bool:
        return member in self.outgoing

    # -- time and frames ----------------------------------------------------------------------

    def tick(self) -> None:
        """Call this in a turn, every TICK_MS unless the node is at rest."""
        for protocol in self.ticked:
            protocol.tick()

    def receive(self, member: int, letter: str, header: Header, key: bytes, body: bytes) -> None:
        """Take a frame whose letter is in `handlers`. Raises BadFrame, ValueError."""
        self.handlers[letter](member, letter, header, key, body)

    # -- what the ClusterNode tells -----------------------------------------------------------

    def on_document(self, document: Document) -> None:
        self.node.client_id_base = (self.membership.index + 1) * CLIENT_IDS_A_MEMBER
        self.outgoing = {member: link for member, link in self.outgoing.items() if member in document.present}
        if self.node.cluster is None:
            self.join()
        else:
            for member in list(self.outgoing):
                self.greet(member)
            self.refresh_masters()
        for protocol in self.protocols:
            protocol.on_document(document)

    def join(self) -> None:
        self.view = self.node.cluster = LiveView(self.cluster_node, self.router.shared, self.host.peers)
        self.view.tls_ports = self.tls_ports.ports
        self.router.masters_changed()
        self.use_router(self.router)
        for protocol in self.protocols:
            protocol.on_joined()

    def on_change(self, member: int, state: str) -> None:
        for protocol in self.protocols:
            protocol.on_change(member, state)
        self.refresh_masters()

    def refresh_masters(self) -> None:
        before = self.view.masters
        self.view.refresh()
        if self.view.masters != before:
            self.router.masters_changed()

    def on_clock_changed(self) -> None:
        """The time is agreed on or was corrected, so this node may serve from now on. After a suspend or
        a step, its clients wait until it knows the time."""
        self.node.now_ms = self.env.clock.now_ms           # commands may follow in the same turn
        self.node.await_time(self.cluster_node.clock_jumps.is_in_doubt)
        self.heartbeats.update_soon()

    def on_halt(self) -> None:
        """Let this node look to its clients as if it had crashed."""
        for client in list(self.node.clients.values()):
            self.node.host.close_client(client)
        self.heartbeats.update_soon()

    # -- connections --------------------------------------------------------------------------

    def on_outgoing_up(self, member: int, link: object) -> None:
        """Frames to a member leave over this connection. It may be known already."""
        if self.outgoing.get(member) == link:
            return
        self.outgoing[member] = link
        for protocol in self.protocols:
            protocol.on_connected(member)
        self.greet(member)

    def greet(self, member: int) -> None:
        for protocol in self.protocols:
            protocol.greet(member)

    def on_outgoing_down(self, member: int) -> None:
        self.outgoing.pop(member, None)
        for protocol in self.protocols:
            protocol.on_disconnected(member)

    def on_incoming_up(self, member: int, *, is_only: bool = True) -> None:
        """A member has connected. If it has an earlier connection, that may have broken unnoticed."""
        self.blocked.renew_soon()
        if not is_only:
            self.on_incoming_down(member, was_last=False)

    def on_incoming_down(self, member: int, *, was_last: bool = True) -> None:
        """A connection from a member has ended. What a newer one has brought still holds."""
        for protocol in self.protocols:
            if was_last:
                protocol.on_member_lost(member)
            protocol.on_link_lost(member)


def add_handlers(table: dict[Name, Handler], handlers: Mapping[Name, Handler]) -> None:
    assert not table.keys() & handlers.keys(), f"two protocols register {table.keys() & handlers.keys()}"
    table.update(handlers)
