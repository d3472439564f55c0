"""The replicas of repair_rig.py, with table transfers. By default there is one partition."""

import random
from functools import partial

from resp_kv.shell.shipping.tables import EngineTables
from tests.cluster.repair_rig import Cluster
from tests.cluster.shipping.carrier import TimedCarrier

SHIPMENT_BYTES = 64 << 10
VALUE_BYTES = 200


class ShippingCluster(Cluster):
    def __init__(self, folder, partitions=1, **options):
        super().__init__(folder, partitions=partitions, **options)

    def make(self, number, wiped=False):
        node = super().make(number, wiped)
        node.carrier = TimedCarrier(node, lambda member: self.nodes[member], lambda: 10)
        node.tables = EngineTables(node.store, partial(hurry, node.engine), bool)
        node.tables.shipment_bytes_max = lambda: SHIPMENT_BYTES
        node.shipping = node.whole.shipping
        node.shipping.use(node.carrier, node.tables)
        node.shipping.table_bytes_min = 4 << 10
        return node

    def fill(self, numbers, keys, version=0):
        for key in keys:
            self.store(numbers, b"key:%d" % key, random.Random(key + version).randbytes(VALUE_BYTES))

    def wipe(self, number):
        self.stop(number)
        self.start(number, wiped=True)
        return self.nodes[number]

    def refill(self, number):
        self.run(lambda: not self.nodes[number].replica.refilling_count, 60_000)

    def prove(self):
        """Move the line past all that has been written."""
        for _ in range(2):
            self.run_for(4000)
            self.repair()

    def are_equal(self):
        first, *others = [self.contents(node.number) for node in self.nodes if node is not None]
        return all(other == first for other in others)


def hurry(engine):
    engine.sync()
    engine.run_steps()


def ingested(node):
    return node.engine.stats()["ingested_bytes"]
