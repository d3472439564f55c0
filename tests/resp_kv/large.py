"""Looking at the large collections of the nodes in replicated.py, and letting repair and compaction run."""

from functools import partial

import pytest

from cluster.atomic import view
from cluster.items.layout import stored_at
from cluster.placement.keys import items_database, stored_key
from resp_kv.shell.storage.cluster_items import ClusterItemFilter


@pytest.fixture(autouse=True)
def small(monkeypatch):
    """Few items are too many for a head."""
    monkeypatch.setattr(view, "PACKED_BYTES_MAX", 200)


def items_start(key, database=0):
    """Return what the keys of all items of a collection begin with, in frames."""
    stored = stored_key(database, key)
    return stored[:3] + bytes([items_database(database)]) + stored[4:]


def items_there(nodes, number, key):
    """Count the records of items that are no tombstones, dead or not, on one node."""
    start = stored_at(items_start(key))
    return sum(1 for _ in nodes[number].engine.scan(start, start + b"\xff"))


def index_records(nodes, number, key):
    start = stored_at(stored_key(0, key))
    return sum(1 for _ in nodes[number].engine.scan(start, start + b"\xff"))


def indexes(nodes, number):
    return nodes[number].coordinator.replica.indexes


def forget(nodes, number):
    """Drop all that a node has in memory of its large collections, as a restart does."""
    nodes[number].store.commit()
    indexes(nodes, number).close_where(lambda _: True)


def repair(nodes, rounds=1):
    """After two rounds the line is above all that was written before."""
    repairer = nodes[0].whole.repairer
    for _ in range(rounds):
        nodes.pass_ms(10_000)
        repairer.repair()
        for _ in range(1000):
            for node in nodes:
                node.whole.repairer.tick()
            nodes.pass_ms(100)
            if not repairer.parts[0].asked:
                break


def make_filter(partitions, probe, now_ms):
    return ClusterItemFilter(probe, partitions)


def purge(nodes, *, items=True):
    """Compact everything. Without `items`, only tombstones and expired records go."""
    for node in nodes:
        node.engine.schedule.make_filter = (
            partial(make_filter, len(node.whole.plans)) if items else None)
        node.store.commit()
        node.engine.flush()
        for _ in range(2):
            node.engine.schedule.note_wasteful({table.number for table in node.engine.version.tables()})
            node.engine.run_steps(*node.whole.garbage())
