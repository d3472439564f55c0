"""Table transfers in the simulator: `--scenario shipped`, or `--tables` with any other.

A history has a few kilobytes, so here a shipment has a few records, every new record is worth a table, and
any parcel shows that a replica is far behind. Steps take long, so that writes come between them.
"""

from functools import partial

from resp_kv.shell.shipping.tables import EngineTables
from tests.cluster.shipping.carrier import TimedCarrier

BROKEN_SHARE = 0.05            # of the shipments, while the network loses frames


def use_tables(node):
    random = node.world.stream(f"shipping {node.number} generation {node.generation}")
    delay_ms = partial(random.uniform, 0.1, random.choice((2, 10, 40)))
    carrier = TimedCarrier(node, partial(reach, node), delay_ms)
    carrier.tamper = partial(break_some, node, random)
    tables, size = EngineTables(node.store, partial(hurry, node), bool), random.choice((300, 2000, 1 << 20))
    tables.shipment_bytes_max = lambda: size
    shipping = node.whole.shipping
    shipping.use(carrier, tables)
    shipping.table_bytes_min = random.choice((1, 1, 1, 200))
    shipping.behind_bytes_min = shipping.full_parcel_bytes = 1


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
