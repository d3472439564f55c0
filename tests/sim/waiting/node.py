"""A node that clients talk RESP to: the server's own connections, router and blocked clients.

What the driver and the cluster's shell do for these is done here, in the same order.
"""

from cluster.bus.wire import split_frame
from cluster.storage.keyspace import Keyspace
from cluster.storage.shared import Shared
from resp_kv import commands
from resp_kv.commands.index import CommandIndex
from resp_kv.config.config import Config
from resp_kv.dispatch import hot
from resp_kv.dispatch.connection import Connection
from resp_kv.node.node import Node as Front
from resp_kv.routing.blocking.waiters import BlockedClients
from resp_kv.routing.pipeline.batches import depart
from resp_kv.routing.router import Router
from tests.resp_kv.replicated import WAIT_DISK, WAIT_SHARE
from tests.sim.node import Node

BLOCKED_TICK_MS = 100
WAIT_ROOM = 2


class ServingNode(Node):
    def build(self):
        super().build()
        config, table = Config({"sloppy-quorum": "no"}), hot.install(commands.load())
        shared = Shared(self.store, self.clock, self.coordinator.roster.actor, config.get("max-pair-bytes"))
        node_id = self.world.members[self.number].node_id
        self.front = Front(config, [Keyspace(shared, 0)], table, node_id=node_id, run_id=node_id,
                           now_ms=self.clock.now_ms)
        self.front.waiting.call_later = self.call_later
        self.index, self.sockets, self.callers = CommandIndex(table), {}, {}
        router = Router(self.front, self.coordinator, self.locks, siblings_max=100)
        self.blocked = router.blocked = BlockedClients(router)
        self.pops = self.blocked.pending_pops.pops
        self.coordinator.remote.executor = router
        self.front.use_router(router, True)
        self.call_later(BLOCKED_TICK_MS, self.tick_blocked)

    def stop(self):
        super().stop()
        self.front = self.blocked = self.sockets = None

    def read_clock(self):
        super().read_clock()
        self.front.now_ms, self.front.monotonic_ms = self.clock.now_ms, self.monotonic_ms

    # -- other nodes ---------------------------------------------------------------------------

    def tick_blocked(self):
        """A connection that is replaced between two ticks is never missed, as may happen in the shell."""
        self.call_later(BLOCKED_TICK_MS, self.tick_blocked)
        for member in self.members:
            link, before = self.world.network.link(member, self.number), self.callers.get(member)
            self.callers[member] = link
            if link is None and before is not None:
                self.blocked.member_lost(member)
            elif link != before:
                self.blocked.renew_soon()
        self.blocked.tick()

    def frame_arrives(self, member, link, frame):
        if frame[8:9] in b"QSP":
            self.blocked.receive(member, *split_frame(frame)[1:])
        else:
            super().frame_arrives(member, link, frame)

    # -- clients -------------------------------------------------------------------------------

    def request_arrives(self, call):
        """Each comes on a connection of its own."""
        connection = Connection(self.front, self.index, self.front.traffic, call.number)
        self.sockets[call] = self.front.clients[connection.id] = connection
        connection.feed(call.request)

    def close(self, call):
        connection = self.sockets.pop(call, None)
        if connection is not None:
            connection.closed = connection.closing = True
            self.front.leave(connection)
            connection.pipeline.close()

    def end_turn(self):
        traffic = self.front.traffic
        self.blocked.notify_changed()
        self.let_clients_go_on(traffic)
        batches, traffic.departing = traffic.departing, []
        depart(batches, False)
        self.world.holders.watch(self)
        super().end_turn()
        for call, connection in list(self.sockets.items()):
            if (reply := connection.take_output()) or connection.closing:
                call.answered(reply)
                self.close(call)
        if traffic.woken or traffic.told or traffic.departing or self.replica.changed:
            self.deliver(self.nothing)

    def let_clients_go_on(self, traffic):
        while traffic.woken:
            traffic.woken.pop(0).resume_line()
        traffic.told.clear()
        for connection in self.sockets.values():
            if connection.waiting in (WAIT_DISK, WAIT_ROOM, WAIT_SHARE):
                self.store.load()
                connection.resume()
