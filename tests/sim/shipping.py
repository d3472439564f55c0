"""Table transfers in the simulator: `--scenario shipped`, or `--tables` with any other.

A history has a few kilobytes, so here a shipment has a few records, every new record is worth a table, and
any parcel shows that a replica is far behind. Steps take long, so that writes come between them.
"""

from functools import partial

from cluster.versions.state import merge
from resp_kv.shell.shipping.tables import EngineShipment, EngineTables
from tests.cluster.shipping.carrier import TimedCarrier
from tests.sim.checkers import Violation
from tests.sim.stored import record_of, state_of

BROKEN_SHARE = 0.05            # of the shipments, while the network loses frames
TABLES = "#"                   # in place of a frame's letter, for Traffic


class CheckedShipment(EngineShipment):
    """An ingested table hides no version that a merge would keep. Clients seldom notice if it does, because
    another replica brings that version back."""

    def __init__(self, tables, world):
        super().__init__(tables)
        self.world = world

    def ingest(self):
        keys = () if self.world.options.rots else self.world.keys      # a read would give up damaged blocks
        states = [state_of(record_of(self.store, key.stored)) for key in keys]
        super().ingest()
        for key, before in zip(keys, states, strict=True):
            after = state_of(record_of(self.store, key.stored))
            if self.dots_of(merge(before, after)) - self.dots_of(after):
                raise Violation("an ingested table hides a version", key, [], self.world.loop.now_us)

    def dots_of(self, state):
        return {(sibling.hlc, sibling.actor) for sibling in state.siblings if sibling.hlc >= self.line_hlc}


def use_tables(node):
    random = node.world.stream(f"shipping {node.number} generation {node.generation}")
    delay_ms = partial(random.uniform, 0.1, random.choice((2, 10, 40)))
    carrier = TimedCarrier(node, partial(reach, node), delay_ms)
    carrier.tamper = partial(break_some, node, random)
    carrier.cross = partial(cross, node.world.network)
    tables, size = EngineTables(node.store, partial(hurry, node), bool), random.choice((300, 2000, 1 << 20))
    tables.shipment_bytes_max = lambda: size
    if node.world.options.scenario == "shipped":
        tables.receive = partial(CheckedShipment, tables, node.world)
    shipping = node.whole.shipping
    shipping.use(carrier, tables)
    shipping.table_bytes_min = random.choice((1, 1, 1, 200))
    shipping.behind_bytes_min = shipping.full_parcel_bytes = 1


def use_full_size_tables(node):
    """Let a node transfer tables with the product's sizes, and without faults."""
    carrier = TimedCarrier(node, partial(reach, node), lambda: 1)
    carrier.cross = partial(cross, node.world.network)
    node.whole.shipping.use(carrier, EngineTables(node.store, partial(hurry, node), bool))


def cross(network, source, target, size):
    if network.traffic is not None:
        network.traffic.note(source, target, TABLES, size)
    return network.distance_ms(source, target)


def reach(node, member):
    network = node.world.network
    is_cut = network.cut[node.number][member] or network.cut[member][node.number]
    return None if is_cut else node.world.machines[member].node


def break_some(node, random, pieces, answer):
    if node.world.network.lossy and node.world.options.loss and random.random() < BROKEN_SHARE:
        raise OSError("a frame has a wrong tag")
    return pieces, answer


def hurry(node):
    node.begin_sync()
    node.stepped = None
