"""A node that clients talk RESP to: the server's own connections and LocalMember.

What the server's driver does for these is done here, in the same order. A *call* is one
connection of a client: it has a `number`, the bytes of its `request`, and `answered(bytes)`.
"""

from functools import cache, partial

from cluster.bus.wire import split_frame
from cluster.storage.keyspace import Keyspace
from cluster.storage.shared import Shared
from resp_kv import commands
from resp_kv.commands.index import CommandIndex
from resp_kv.config.config import Config
from resp_kv.dispatch.connection import Connection
from resp_kv.member.member import TICK_MS, LocalMember
from resp_kv.node.host import Host
from resp_kv.node.node import Node as ServerNode
from tests.resp_kv.member.host import MemoryHost
from tests.resp_kv.replicated import WAIT_DISK, WAIT_SHARE
from tests.sim.node import Node

WAIT_ROOM, WAIT_PAUSE = 2, 3
RESUMED = (WAIT_DISK, WAIT_ROOM, WAIT_SHARE)


@cache
def command_table():
    table = commands.load()
    return table, CommandIndex(table)


class SimulatedHost(Host):
    def __init__(self, node):
        self.node, self.call_later = node, node.call_later

    def close_client(self, client):
        for call in [call for call, connection in self.node.sockets.items() if connection is client]:
            call.answered(b"")
            self.node.close(call)


class ServingNode(Node):
    __slots__ = ("front", "traffic", "member", "router", "sockets", "member_tick_ms")
    host_class = SimulatedHost

    def build(self):
        with self.world.canary.building():
            super().build()
        config = self.new_config()
        shared = Shared(self.store, self.clock, self.coordinator.roster.actor, config.get("max-pair-bytes"))
        node_id = self.world.members[self.number].node_id
        self.front = ServerNode(config, self.keyspaces(shared), command_table()[0], node_id=node_id,
                                run_id=node_id, now_ms=self.clock.now_ms, monotonic_ms=self.monotonic_ms,
                                host=self.host_class(self))
        self.traffic, self.sockets, self.member_tick_ms = self.front.traffic, {}, 0
        self.member = LocalMember(self.front, self.whole, self.new_host())
        self.router = self.member.router
        if self.whole.document is not None:
            self.member.on_document(self.whole.document)

    def new_config(self):
        """Shared users have a scenario of their own (revoked/), and would only add frames to the others."""
        return Config({"cluster-shared-users": "no"} | self.settings())

    def settings(self):
        """Return the node's directives."""
        return {"cluster-enabled": "yes", "sloppy-quorum": "always" if self.world.options.sloppy else "no"}

    def new_host(self):
        return MemoryHost(self.machine.files, partial(self.world.network.may_connect, self.number))

    def keyspaces(self, shared):
        return [Keyspace(shared, 0)]

    def stop(self):
        super().stop()
        self.front = self.traffic = self.member = self.router = self.sockets = None

    def read_clock(self):
        Node.read_clock(self)
        self.front.now_ms, self.front.monotonic_ms = self.clock.now_ms, self.monotonic_ms

    # -- what the member is told ---------------------------------------------------------------

    def tick_parts(self):
        self.whole.tick()
        now_ms = self.monotonic_ms
        if now_ms >= self.member_tick_ms:
            self.member_tick_ms = now_ms - now_ms % TICK_MS + TICK_MS
            self.member.tick()

    def frame_arrives(self, member, link, frame):
        if chr(frame[8]) not in self.member.handlers:
            super().frame_arrives(member, link, frame)
        elif member in self.members:
            self.member.receive(member, *split_frame(frame)[1:])

    def on_document(self, document):
        self.member.on_document(document)
        super().on_document(document)

    def on_change(self, member, before, now):
        super().on_change(member, before, now)
        self.member.on_change(member, now)

    def on_clock_changed(self):
        self.member.on_clock_changed()

    # -- clients -------------------------------------------------------------------------------

    def request_arrives(self, call):
        client_id = self.front.client_id_base + call.number
        connection = Connection(self.front, command_table()[1], self.traffic, client_id)
        self.sockets[call] = self.front.clients[connection.id] = connection
        connection.feed(call.request)

    def close(self, call):
        connection = self.sockets.pop(call, None)
        if connection is not None:
            connection.closed = connection.closing = True
            self.front.leave(connection)
            if connection.pipeline is not None:
                connection.pipeline.close()

    def end_turn(self):
        traffic, replica = self.traffic, self.coordinator.replica
        if replica.touched:
            self.member.caching.tell()
        if replica.changed:
            self.member.blocked.notify_changed()
        if self.sockets or traffic.woken or traffic.told:
            self.let_clients_go_on(traffic)
        if traffic.departing:
            self.router.depart()
        self.watch()
        Node.end_turn(self)
        if self.sockets:
            self.write_sockets()
        if traffic.woken or traffic.told or traffic.departing or replica.touched or replica.changed:
            self.deliver(self.nothing)

    def let_clients_go_on(self, traffic):
        while traffic.woken:
            traffic.woken.pop(0).resume_line()
        if traffic.told:
            self.send_messages(traffic.told)
        for connection in list(self.sockets.values()):
            if connection.waiting in RESUMED or (connection.waiting == WAIT_PAUSE and not traffic.paused):
                self.store.load()
                connection.resume()

    def send_messages(self, told):
        self.front.observers.end_batch()
        for connection in told:
            connection.told = False
        told.clear()

    def watch(self):
        """All commands of the turn have run, and nothing has left yet."""

    def write_sockets(self):
        for call, connection in list(self.sockets.items()):
            if (reply := connection.take_output()) or connection.closing:
                call.answered(reply)
                self.close(call)
