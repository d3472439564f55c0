"""Changes of the topology in a simulated cluster (cluster.py), at the product's pace."""

from contextlib import contextmanager
from unittest.mock import patch

from cluster.repair.moves import BUSY_PAUSE_MS, PAUSE_MS
from tests.sim.changes import Change
from tests.sim.costs.cluster import CountedNode, SimulatedCluster, simulated
from tests.sim.shipping import use_full_size_tables

LOOK_MS = 250


@contextmanager
def changing(dcs, *, joining=0, by_tables=True, **options):
    """Like `simulated`, but the last `joining` nodes wait for `join`."""
    class MovingNode(CountedNode):
        def build(self):
            super().build()
            self.whole.moves.pauses_ms = PAUSE_MS, BUSY_PAUSE_MS
            if by_tables:
                use_full_size_tables(self)

    joins = tuple(Change("join", number) for number in range(len(dcs) - joining, len(dcs)))
    with patch.object(SimulatedCluster, "node_class", MovingNode), simulated(
            dcs, changes=joins, changes_from_ms=1 << 30, drop_delay_ms=60_000, **options) as cluster:
        yield cluster


def join(cluster):
    """Start the waiting machines in turn, since the simulator needs them to get their own numbers."""
    for machine in cluster.machines[cluster.options.founders:]:
        machine.in_service = True
        machine.start()
        cluster.wait_until(lambda machine=machine: machine.number in cluster.epochs.newest.present)


def address_of(cluster, node):
    return f"{cluster.members[node].ip}:{cluster.members[node].port}"


def change(cluster, node, function, *arguments):
    """Have a function of cluster/topology/changes.py decided, as a command does. Return how long it took."""
    began_ms = cluster.loop.now_ms
    ended = cluster.epochs.want(cluster.machines[node], lambda document: function(document, *arguments))
    cluster.wait_until(lambda: ended)
    assert ended == [""], ended
    return cluster.loop.now_ms - began_ms


def is_settled(cluster):
    document = cluster.epochs.newest
    return document.is_at_rest and not document.unsettled and not document.dead


def settle(cluster, limit_ms, step=None):
    """Run until all is in place, and return the longest time without a document. `step()` lets time pass."""
    began_ms = changed_ms = cluster.loop.now_ms
    longest_ms = 0
    while not is_settled(cluster):
        assert cluster.loop.now_ms < began_ms + limit_ms, obstacles(cluster)
        epoch = cluster.epochs.newest.epoch
        step() if step else cluster.wait_ms(LOOK_MS)
        longest_ms = max(longest_ms, cluster.loop.now_ms - changed_ms)
        if cluster.epochs.newest.epoch != epoch:
            changed_ms = cluster.loop.now_ms
    return longest_ms


def obstacles(cluster):
    """Return what the running nodes say in INFO about moves that stand still."""
    return " ".join(line.partition(":")[2] for machine in cluster.machines if machine.running
                    for line in text_of(cluster.connect(machine.number).call("INFO", "cluster")).splitlines()
                    if line.startswith("moves_obstacle:")).strip()


def text_of(reply):
    return reply.decode() if isinstance(reply, bytes) else reply
