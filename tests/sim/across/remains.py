"""The marks and parts that replicas have, read from their engines past everything that a node knows."""

from collections import Counter

from engine.errors import DamagedFile, NeedsDisk
from resp_kv.routing.across.parts import LANE_BITS, decoded_part, part_key
from tests.sim.scenario import PARTITIONS

SLOTS = 16384
PAGE_RECORDS = 1000


def remains_in(world, is_repaired):
    """Return the names of the pins, marks and open parts that are left. Until the replicas are repaired, a
    minority of them may not know that one has ended."""
    left = [f"pins at node {machine.number}" for machine in world.machines
            if machine.node and machine.node.router.across.pins.by_part]
    for partition in range(PARTITIONS):
        nodes = [machine.node for machine in world.machines_of(partition, False) if machine.node]
        counts = Counter(name for node in nodes for name in remains_at(world, node, partition))
        left += [name for name, count in counts.items() if is_repaired or 2 * count > len(nodes)]
    return left


def remains_at(world, node, partition):
    slots = range(partition * SLOTS // PARTITIONS, (partition + 1) * SLOTS // PARTITIONS)
    for key in world.keys:
        record = node.record(key.stored) if int.from_bytes(key.stored[:2], "big") in slots else None
        if record is not None and record.deadline_ms >> LANE_BITS:
            yield f"the mark of {key.name}"
    for record in records_between(node.store, part_key(slots[0], 0), part_key(slots[0], 2**64 - 1)):
        part = decoded_part(record.value)
        world.leaders.note_part(part.header, part)
        if not record.deadline_ms:
            yield f"part {partition} of attempt {part.header.lane:x}/{part.header.number}"


def records_between(store, start, end):
    found = []
    with store.engine.schedule.workplace.disk.for_checkers():
        while start is not None:
            try:
                records, start = store.engine.page(start, end, PAGE_RECORDS)
                found += records
            except NeedsDisk:
                store.engine.load_now()
            except DamagedFile as error:
                store.damage.meet(error)
    return found
