"""The commands of one partition, and flushes. Each route returns as `Coordinator.run` does.

A plain SET is assumed to take effect once for the commands of its log (docs/decisions/0041-failover.md).
A plain GET hides the known cases of docs/decisions/0061-plain-writes.md: it waits until a majority has the
one-partition write that it shows. It also leaves it to the leader to say that something has expired.
It does not wait for the writes of an attempt, which only the marks protect.
"""

from tests.model.across.reading import read
from tests.model.across.records import BUSY, Record, partitions_of
from tests.model.across.values import MISSING, Item, Value
from tests.model.across.watches import objection


def logged(world, command):
    return (yield from ask_leader(world, command, run, world.has("command_ignores_mark")))


def unlogged_update(world, command):
    """An update at ONE, at a replica that is up to date. Elsewhere that level promises no order."""
    return (yield from ask_leader(world, command, run, world.has("unlogged_update_copies_mark")))


def watch(world, command):
    reading = yield from ask_leader(world, command, read)
    if reading is None:
        return None
    command.seen = reading.seen
    return reading.replies


def leaderless_set(world, command):
    (key,) = command.keys
    is_lone = world.random.random() < world.scenario.lone_set_share
    is_done = yield from ask_leader(world, command, store_set, is_lone)
    if is_lone:
        return None
    return {(command.number, key): None} if is_done else (yield from logged(world, command))


def quorum_get(world, command):
    (key,) = command.keys
    partition = partition_of(world, command)
    replicas = world.random.sample(partition.replicas, 2)
    records = yield {at: read_replica(world, replica, key) for at, replica in enumerate(replicas)}
    newest = max(records.values(), key=lambda record: record.dot)
    world.counts["GETs that met a mark"] += bool(newest.mark)
    if (newest.mark and not world.has("get_ignores_mark")) or min(newest.value.deadlines()) <= world.now:
        return (yield from logged(world, command))
    replies = partition.execute([command], key, newest.value, world.now)[1]
    yield newest.shown_at - world.now
    return replies


def write_at_once(world, command):
    """A flush, or a SET of a hot key, which reaches all replicas in the same moment."""
    yield 1
    for partition in world.partitions:
        for key in partition.own(command.keys):
            partition.store_at_once(key, partition.execute([command], key, MISSING, world.now)[0])
    return {(command.number, key): None for key in command.keys}


def split_by_partition(world, command):
    """The flaw of running a transaction as one command in each partition."""
    answers = yield from world.ask_all(
        partitions_of(command.keys), command.due, run, command, False, repeats=False)
    if not all(isinstance(replies, dict) for replies in answers.values()):
        return None
    return {place: reply for replies in answers.values() for place, reply in replies.items()}


def partition_of(world, command):
    (index,) = partitions_of(command.keys)
    return world.partitions[index]


def ask_leader(world, command, step, *arguments):
    index = partition_of(world, command).index
    return (yield from world.ask(index, command.due, step, command, *arguments, repeats=False))


def read_replica(world, replica, key):
    yield world.delay()
    return replica[key]


# -- at the leader

def run(partition, command, ignores_marks):
    """A blind SET passes a mark and removes it. Any other write would copy it, as it does a deadline."""
    world = partition.world
    keys = partition.own(command.keys)
    read_keys = [key for key in keys if command.verbs.get(key) != "set" or key in command.watched]
    if partition.read_marks(read_keys) and not ignores_marks:
        return BUSY
    if reason := objection(partition, command.watched):
        return reason
    replies = {}
    writes = {}
    for key in keys:
        value, reply, is_written = partition.execute([command], key, partition.live(key), world.now)
        replies |= reply
        if is_written:
            writes[key] = Record(value, world.now, mark=partition.mark_of(key) if key in read_keys else 0)
    partition.store(writes, is_awaited=True)
    world.effective.add(command)
    return replies


def store_set(partition, command, is_lone):
    """Return False if the SET is overtaken. One that `is_lone` reaches only the leader, and its node dies."""
    (key,) = command.keys
    partition.log_lone_set(key)
    partition.world.effective.add(command)
    before = partition.records[key]
    if before.stamp > command.began:
        return before.is_blind
    record = Record(Value((Item(command.number),)), command.began, is_blind=True)
    if is_lone:
        partition.put(key, record)
        partition.under_lone_set[key] = before
    else:
        partition.store({key: record}, is_awaited=True)
    return True
