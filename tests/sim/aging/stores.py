"""One node and three in this process, behind one interface. Their clocks are virtual."""

from contextlib import contextmanager, suppress
from dataclasses import replace
from unittest.mock import patch

from cluster.atomic.receipts import RECEIPT_MS
from cluster.commits.logs import FORGET_SEEN_MS
from cluster.errors import NeedsDisk
from resp_kv.resp.encoding import encoded_commands
from resp_kv.shell.storage.dead_items import DeadItemFilter
from resp_kv.shell.storage.field_purger import FieldPurger
from tests.resp_kv.rig import ReplyError, Rig
from tests.sim.costs.cluster import SimulatedCluster, simulated

SETTINGS = {"slowlog-max-len": "1"}        # so that it is full from the start
PAUSE_MS = 25                  # after each batch; the short TTLs of the rows end in it
PROOF_MS = 4000                # a round of repair proves what is so old


@contextmanager
def opened(setup, folder):
    if setup == "one":
        store = OneNode(folder)
        with store.rig.engine:
            yield store
        return
    options = replace(SimulatedCluster.engine_options, block_cache_bytes=4 << 20)
    # The frames of a spread database vary while its partitions get their leases, one after the other.
    running = simulated("aaa", settings=SETTINGS, markers=True, lease_reads=setup != "spread")
    with patch.object(SimulatedCluster, "engine_options", options), running as cluster, cluster.counting():
        yield ThreeNodes(cluster, int(setup.startswith("whole")), setup.endswith("down"))


def checked(replies):
    assert not [reply for reply in replies if isinstance(reply, ReplyError)][:1]
    return replies[-1]


def purge_fields(purger):
    with suppress(NeedsDisk):
        while purger.step():
            pass
    purger.store.load()


def compact(engine, limits):
    """Rewrite every table, until no record is left that only another dead one has kept."""
    engine.run_steps(*limits)
    engine.seal()
    for _ in range(3):
        engine.run_steps(*limits)
        engine.schedule.note_wasteful(table.number for table in engine.version.tables())
    engine.run_steps(*limits)
    engine.cache.evict_others(set(), 0, 1 << 30)       # as the reclaimer does for the tables that are gone


class OneNode:
    sent_bytes = 0

    def __init__(self, folder):
        self.rig = Rig(folder, memtable_bytes="4mb", max_pair_bytes="1mb", **SETTINGS)
        self.rig.engine.schedule.make_filter = DeadItemFilter
        self.engines, self.purgers = [self.rig.engine], [FieldPurger(self.rig.node)]
        self.connect = self.rig.new_client

    def close(self, client):
        client.connection.closed = True
        self.rig.node.leave(client.connection)

    def send(self, client, commands):
        client.reader.feed(client.raw(encoded_commands(commands)))
        self.rig.advance(PAUSE_MS)
        self.rig.expire_keys()
        purge_fields(self.purgers[0])
        self.rig.run_steps()
        return checked([client.reader.gets() for _ in commands])

    def without_compactions(self):
        return patch.object(self.rig, "run_steps", lambda: None)

    def reclaim(self):
        self.rig.node.watches.end_renewals()
        compact(self.rig.engine, (self.rig.clock.now_ms, self.rig.clock.last + 1))


class ThreeNodes:
    """Clients use a node that does not lead the key `k`, so their commands leave receipts."""

    def __init__(self, cluster, database, has_node_down):
        self.cluster, self.database = cluster, database
        _, self.entry, last = cluster.replicas_of("k", database)
        if has_node_down:
            cluster.machines[last].crash(False)
        self.nodes = [machine.node for machine in cluster.machines if machine.node]
        self.engines = [node.engine for node in self.nodes]
        self.purgers = [FieldPurger(node.front) for node in self.nodes]
        for node in self.nodes:
            node.coordinator.affinity.rate_min = 0         # so that one leader serves the whole history
        cluster.wait_ms(3000)

    @property
    def sent_bytes(self):
        return self.cluster.network.traffic.byte_count()

    def connect(self):
        return self.cluster.connect(self.entry, self.database)

    def close(self, client):
        client.close()
        self.cluster.calls[client.number - 1] = None

    def send(self, client, commands):
        replies = []
        for command in commands:
            client.ask([command], replies.append)
        self.cluster.wait_until(lambda: len(replies) == len(commands))
        self.cluster.wait_ms(PAUSE_MS)
        while self.start_purges():
            self.cluster.wait_until(lambda: not any(purger.jobs for purger in self.purgers))
        return checked(replies)

    def start_purges(self):
        """Return whether any is under way. A node starts only a few at a time."""
        for node, purger in zip(self.nodes, self.purgers):
            node.deliver(purge_fields, purger)
        self.cluster.wait_until(lambda: not any(node.inbox for node in self.nodes))
        return any(purger.jobs for purger in self.purgers)

    def without_compactions(self):
        return patch.object(type(self.nodes[0]), "run_steps", lambda node: None)

    def reclaim(self):
        """Let the receipts expire and repair prove the deletes, if it can, and drop what may go."""
        self.cluster.wait_ms(1000 if self.database else 2 * FORGET_SEEN_MS)
        for node in self.nodes:
            node.machine.offset_ms += RECEIPT_MS + PROOF_MS
            node.read_clock()
            node.whole.timekeeper.correction_ms = 0        # it would undo the jump
        for _ in range(3):
            self.cluster.wait_ms(1000)
            for node in self.nodes:
                for part in node.repairer.parts.values():
                    part.due_ms = 0
        self.cluster.wait_ms(1000)
        for node in self.nodes:
            compact(node.engine, node.whole.garbage())
            node.machine.disk.journal.clear()
