"""A simulated cluster that a test talks RESP to, and whose round trips, frames and bytes it counts.

    with simulated("aaabbb", round_trip_ms=70) as cluster:       3+3, and each node has a copy
        client = cluster.connect(0)
        with cluster.counting() as traffic:
            client.call("SET", "k", b"x" * 10_000)
        traffic.byte_count(far=True), client.round_trips

It has the product's placement, time-outs and gossip. Database 0 is spread, and database 1 is whole. Nothing
fails unless the test does it, through `machines` and `network`.
"""

from contextlib import contextmanager, nullcontext
from dataclasses import replace
from unittest.mock import patch

from cluster.placement.databases import numbers_of
from cluster.placement.document import found
from cluster.placement.keys import stored_key
from cluster.storage.keyspace import Keyspace
from resp_kv.commands.messages import report
from tests.invariants import no_broken_invariant
from tests.resp_kv.replicated import WAIT_TURN
from tests.resp_kv.rig import ReplyError
from tests.sim.call_world import CallWorld
from tests.sim.listeners.connection import Connection
from tests.sim.listeners.node import ExpiringNode
from tests.sim.logged import no_logged_exception
from tests.sim.machine import ENGINE
from tests.sim.scenario import Options
from tests.sim.serving import ServingNode
from tests.sim.traffic import Traffic

START_MS = 3000                # by then the nodes have met, and wait for no lease of an earlier life
PATIENCE_MS = 60_000


class CountedNode(ExpiringNode):
    send_frame, watch = ServingNode.send_frame, ServingNode.watch

    def let_clients_go_on(self, traffic):
        """Commands that poll, such as WAIT, do so in every turn."""
        super().let_clients_go_on(traffic)
        for connection in list(self.sockets.values()):
            if connection.waiting == WAIT_TURN:
                connection.resume()

    def keyspaces(self, shared):
        return [Keyspace(shared, number) for number in self.world.databases[:2]]

    def tick_parts(self):
        """Commands that pause for some milliseconds, as WAIT does, go on with the next tick."""
        super().tick_parts()
        for connection in [one for one in self.sockets.values() if one.waiting == WAIT_TURN]:
            connection.resume()

    def settings(self):
        return super().settings() | self.world.settings


class Client(Connection):
    """`messages` has what it was sent without asking. `took_ms` is the latency of its last call."""

    def __init__(self, world, machine):
        self.messages, self.took_ms = [], 0
        super().__init__(world, machine, self.messages.append)

    def call(self, *words):
        return self.pipeline(words)

    def pipeline(self, *commands):
        """Send commands together, and return the last reply. Raise it if it is an error."""
        replies, began_us = [], self.world.loop.now_us
        self.ask(commands, replies.append)
        self.world.wait_until(lambda: replies)
        self.took_ms = (self.world.loop.now_us - began_us) / 1000
        if isinstance(replies[0], ReplyError):
            raise replies[0]
        return replies[0]

    @property
    def round_trips(self):
        """How many round trips between centres its last call took, to the nearest half."""
        return round(self.took_ms / self.world.options.distance_ms) / 2


class SimulatedCluster(CallWorld):
    node_class = CountedNode
    engine_options = replace(ENGINE, memtable_bytes=1 << 20, block_bytes=4096, table_bytes_max=1 << 20,
                             level_bytes_base=4 << 20)
    watching = nullcontext

    def __init__(self, options, replication, partitions, settings, keep_trace):
        self.replication, self.partitions, self.settings = replication, partitions, settings
        self.calls, self.databases = [], numbers_of((1,), partitions)
        super().__init__(options, keep_trace)
        self.keys = [self.key_named(0, "any", "plain")]        # a Violation names one

    def first_document(self):
        return found(self.members[:self.options.founders], self.partitions, self.replication,
                     databases=self.databases, cluster_version=self.options.first_version)

    def connect(self, node, database=0):
        client = Client(self, self.machines[node])
        client.call("SELECT", database)
        return client

    def partition_of(self, key, database=0):
        slot = int.from_bytes(stored_key(self.databases[database], key.encode())[:2], "big")
        return slot * self.partitions >> 14

    def replicas_of(self, key, database=0):
        """Return the nodes that hold a key, in their order of preference."""
        return self.epochs.readable(self.partition_of(key, database))

    def load(self, clients, commands_of, duration_ms, pause_ms=0):
        """Let each client send `commands_of(client)` whenever it has its replies. Return the last ones."""
        def send(client):
            if self.loop.now_ms < end_ms and client.node is not None:
                client.ask(commands_of(client), lambda reply: take(client, reply))
            else:
                busy.remove(client)

        def take(client, reply):
            replies.append(reply)
            self.loop.call_later(pause_ms, send, client)

        replies, busy, end_ms = [], list(clients), self.loop.now_ms + duration_ms
        for client in clients:
            send(client)
        self.loop.run(end_ms)
        self.wait_until(lambda: not busy)
        return replies

    @contextmanager
    def counting(self):
        self.network.traffic = Traffic(self.options.dcs)
        yield self.network.traffic
        self.network.traffic = None

    def wait_ms(self, ms):
        self.loop.run(self.loop.now_us / 1000 + ms)

    def wait_until(self, condition):
        self.loop.run(self.loop.now_ms + PATIENCE_MS, condition)
        assert condition(), "the test waits in vain"


@contextmanager
def simulated(dcs, round_trip_ms=0, replication=None, partitions=4, settings=None, seed=1, keep_trace=False,
              **changes):
    """Run a cluster with a node for each letter of `dcs`. Without a `replication`, each has a copy.
    `settings` are directives, and `changes` are Options of the simulator. An older `first_version` stays
    until the test calls `upgrade.ask()`."""
    options = Options(seed, **{
        "nodes": len(dcs), "dcs": tuple(dcs), "distance_ms": round_trip_ms / 2, "replicas": 1, "clients": 0,
        "key_count": 0, "offset_ms": 0, "drift": 0, "delay_ms": 0.1, "slow_syncs": 0, "seal_chance": 0,
        "resent": 1, "gossip": True, "gossip_ms": 1000, "write_ms": 2000, "sloppy": True,
        "log_bytes": 4 << 20, "repair_interval_ms": 600_000, "heal_ms": 1 << 30, "first_ms": 1 << 29,
        "markers": True, **changes})
    with no_broken_invariant(), no_logged_exception(), patch.object(report, "REPORTS_TIMES", False):
        cluster = SimulatedCluster(options, replication or options.founders, partitions, settings or {},
                                   keep_trace)
        try:
            for machine in cluster.machines:
                machine.start()
            cluster.wait_ms(START_MS)
            yield cluster
        finally:
            cluster.close()
