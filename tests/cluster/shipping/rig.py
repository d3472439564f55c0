"""The replicas of repair/replicas.py, with table transfers. By default there is one partition."""

import random
from functools import partial

from resp_kv.shell.shipping.tables import EngineTables
from tests.cluster.repair.replicas import RepairingNode, Replicas
from tests.cluster.shipping.carrier import TimedCarrier

SHIPMENT_BYTES = 64 << 10
VALUE_BYTES = 200


class ShippingNode(RepairingNode):
    def __init__(self, cluster, *arguments):
        super().__init__(cluster, *arguments)
        self.carrier = TimedCarrier(
            self, lambda member: None if member in cluster.stopped else cluster[member], lambda: 10)
        self.tables = EngineTables(self.store, partial(hurry, self.engine), bool)
        self.tables.shipment_bytes_max = lambda: SHIPMENT_BYTES
        self.shipping = self.whole.shipping
        self.shipping.use(self.carrier, self.tables)
        self.shipping.table_bytes_min = 4 << 10


class ShippingCluster(Replicas):
    node_class = ShippingNode

    def __init__(self, folder, partitions=1, **options):
        super().__init__(folder, partitions=partitions, **options)

    def fill(self, numbers, keys, version=0):
        for key in keys:
            self.store(numbers, b"key:%d" % key, random.Random(key + version).randbytes(VALUE_BYTES))

    def refill(self, number):
        self.run_until(lambda: not self.nodes[number].replica.refilling_count, 60_000)

    def prove(self):
        """Move the line past all that has been written."""
        for _ in range(2):
            self.run_for(4000)
            self.repair()

    def are_equal(self):
        first, *others = [self.contents(node.number) for node in self]
        return all(other == first for other in others)


def hurry(engine):
    engine.sync()
    engine.run_steps()


def ingested(node):
    return node.engine.stats()["ingested_bytes"]
