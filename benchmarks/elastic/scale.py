"""What a cluster costs by its size alone: the real code for up to 1,000 simulated nodes.

    python -m benchmarks.elastic.scale                       4 to 1,000 nodes, some minutes
    python -m benchmarks.elastic.scale --nodes 10,100 --markdown

    document      bytes of the topology document, which every node holds and is sent when it changes
    claim         CPU seconds of one node to find the places of all partitions when the last one joins
    moved         replicas that this gives to other nodes, of what the newcomer has to get
    plans         memory of one node for who holds what
    adopt         CPU of each node to read a new document, check it and go by it; its clients wait meanwhile
    gossip        bytes a second that one node sends, and its CPU for gossip, of one core
    false alarms  how often a member that is well was suspected meanwhile
    noticed       from kill -9 until every other node knows that this one is down
    told          from a new document until every node goes by it

Gossip runs on a virtual clock and a network that takes 1 to 20 ms.
"""

import argparse
import gc
import time
import tracemalloc
from random import Random

from cluster.node import plans_of
from cluster.placement.document import found, from_wire
from cluster.placement.steps import check_follows
from cluster.topology.changes import following_of, joined
from tests.cluster.gossip_rig import Network, member_of

NODES = (4, 10, 30, 100, 300, 1000)
PARTITIONS_A_NODE, PARTITIONS_MAX = 32, 16_384
COPIES = 3
SETTLE_MS, MEASURED_MS, PATIENCE_MS = 2000, 6000, 60_000


class Counting(Network):
    """Knows how much was sent."""

    def __init__(self, **options):
        super().__init__(**options)
        self.bytes = 0

    def deliver_later(self, source, target, payload, sender):
        self.bytes += len(payload)
        super().deliver_later(source, target, payload, sender)


def main(arguments=None):
    parser = argparse.ArgumentParser(prog="benchmarks.elastic.scale", description=__doc__.split("\n")[0])
    parser.add_argument("--nodes", default=",".join(map(str, NODES)), help="sizes, one after the other")
    parser.add_argument("--markdown", action="store_true", help="a table for the documentation")
    options = parser.parse_args(arguments)
    gc.disable()               # it would walk the tables of all nodes, a million rows, again and again
    rows = []
    for count in map(int, options.nodes.split(",")):
        row = measured(count)
        rows.append(row)
        print("   ".join(f"{name} {value}" for name, value in row.items()), flush=True)
    if options.markdown:
        print(f"\n| {' | '.join(rows[0])} |\n|{' ---: |' * len(rows[0])}")
        for row in rows:
            print(f"| {' | '.join(map(str, row.values()))} |")


def measured(count):
    partitions = partitions_for(count)
    narrower = found([member_at(number) for number in range(count - 1)], partitions, COPIES)
    began = time.process_time()
    wider = joined(narrower, member_at(count - 1), 0, 0)
    claim_s = time.process_time() - began
    document = found(wider.members, partitions, COPIES)
    tracemalloc.start()
    plans = plans_of(document, 0)
    plans_mb = tracemalloc.get_traced_memory()[0] / 1e6
    tracemalloc.stop()
    moved = count_moves(wider) / (partitions * COPIES / count)
    return {"nodes": count, "partitions": partitions, "document": size(len(document.json)),
            "claim": f"{claim_s:.2f} s", "moved": f"{moved:.2f}", "plans": f"{plans_mb:.1f} MB",
            "adopt": f"{adoption_s(document, plans) * 1000:.0f} ms", **gossip(document)}


def count_moves(document):
    return sum(len(set(target) - set(where.old))
               for where, target in zip(document.assignments, document.target))


def adoption_s(document, plans):
    text, began = following_of(document).json, time.process_time()
    newer = from_wire(text)
    assert newer.version > document.version
    check_follows(newer, document)
    plans_of(newer, 0, document, plans)
    return time.process_time() - began


def partitions_for(count):
    """A power of two, so that each node holds enough of them to be given an even share."""
    return min(PARTITIONS_MAX, max(256, 1 << (PARTITIONS_A_NODE * count - 1).bit_length()))


def member_at(number):
    return member_of(number, node_id=f"{number * 7919 + 1:08x}{0:032x}", rack=f"rack{number % 10}",
                     ip=f"10.0.{number // 250}.{number % 250 + 1}")


def gossip(document):
    """How the memberships of all nodes get on with each other."""
    network = Counting(seed=1)
    for member in document.members:
        network.add(member, document=document)
    network.run(SETTLE_MS)
    network.bytes, began = 0, time.process_time()
    network.run(MEASURED_MS)
    spent_s = time.process_time() - began
    nodes = list(network.nodes.values())
    sent = network.bytes / len(nodes) / (MEASURED_MS / 1000)
    load = spent_s / len(nodes) / (MEASURED_MS / 1000)
    suspected = sum(len(node.events.changes) for node in nodes)
    lost = Random(1).choice(nodes)
    network.kill(lost)
    others = [node for node in nodes if node is not lost]
    noticed_ms = network.run_until(lambda: not any(node.alive[lost.index] for node in others), PATIENCE_MS)
    newer = following_of(document)
    others[0].change_document(newer)
    told_ms = network.run_until(
        lambda: all(node.document.epoch == newer.epoch for node in others), PATIENCE_MS)
    return {"gossip": f"{size(sent)}/s, {load:.1%}", "false alarms": suspected,
            "noticed": seconds(noticed_ms), "told": seconds(told_ms)}


def size(count):
    return f"{count:.0f} B" if count < 10_000 else f"{count / 1000:.0f} kB"


def seconds(ms):
    return "never" if ms is None else f"{ms / 1000:.1f} s"


if __name__ == "__main__":
    main()
