"""Random clients and faults, and what is demanded of their history."""

from functools import partial
from math import inf

from tests.model.across import plain
from tests.model.across.checker import has_order
from tests.model.across.node import Node
from tests.model.across.partition import Partition
from tests.model.across.records import ABORTED, CHANGED, PARTITIONS, PURGED, partitions_of
from tests.model.across.resolver import PATIENCE_TICKS, sweep
from tests.model.across.scenarios import SCENARIOS
from tests.model.across.values import KEYS, NIL, Command
from tests.model.across.world import World

NO_ORDER = "no order explains the replies"
TWO_OUTCOMES = "an attempt has two outcomes"
LEFT_OVER = "a mark or an open part stays for ever"
NO_PROGRESS = "a command timed out without a fault"
READER_WROTE = "readers of quiet keys have written"

DEADLINE_GRID_TICKS = 40                # keys that expire together show whether a transaction has one time


class History:
    def __init__(self, scenario, seed, flaw=None):
        self.scenario = SCENARIOS[scenario]
        self.world = World(self.scenario, seed, flaw)
        self.world.partitions = [Partition(self.world, index) for index in range(PARTITIONS)]
        self.random = self.world.random
        self.nodes = [Node(self.world) for _ in range(self.random.choice(self.scenario.nodes))]
        self.keys = KEYS[:self.random.choice(self.scenario.key_counts)]
        self.plain_share = self.random.choice(self.scenario.plain_shares)
        self.watch_share = self.random.choice(self.scenario.watch_shares)
        self.commands = []
        self.has_clients = True

    def play(self):
        """Return the first finding, or None."""
        world = self.world
        has_faults = world.fault_rate > 0
        world.run(self.story())
        # Leaving out an unanswered command that ran nowhere shortens the search, and excuses nothing.
        if not has_order([one for one in self.commands if one.replies or one in world.effective]):
            return NO_ORDER
        if any(len(outcomes) > 1 for outcomes in world.outcomes.values()):
            return TWO_OUTCOMES
        if any(map(has_leftovers, world.partitions)):
            return LEFT_OVER
        if world.counts["commands without a result"] and not has_faults:
            return NO_PROGRESS
        if world.counts["records written"] and self.scenario.read_only_share == 1:
            return READER_WROTE
        return None

    def story(self):
        world = self.world
        for key in self.keys:
            yield from self.send({key: self.random.choice(("set", "del"))}, plain.write_at_once)
        world.counts.clear()
        for partition in world.partitions:
            for process in (sweep, self.purges, self.faults):
                world.spawn(process(partition))
        for key in self.scenario.hot_keys:
            world.spawn(self.hot_writer(key))
        for loop in self.scenario.loops:
            world.spawn(self.looping_client(loop))
        yield {at: self.client(self.nodes[at % len(self.nodes)]) for at in range(self.scenario.clients)}
        self.has_clients = False
        longest_pause = max(self.scenario.pauses) if world.fault_rate else 0
        world.fault_rate = 0
        yield longest_pause + 10 * PATIENCE_TICKS
        for route in (plain.quorum_get, plain.logged):
            yield {key: self.send({key: "get"}, route) for key in KEYS}

    # -- the surroundings

    def purges(self, partition):
        age = self.scenario.purge_age
        while self.has_clients:
            yield self.random.uniform(age, 2 * age)
            partition.purge(self.world.now - age)

    def faults(self, partition):
        world = self.world
        while world.fault_rate:
            yield self.random.uniform(0, 100)
            partition.fail_over()
            if world.fails() and world.now > partition.away_until and self.random.random() < 0.4:
                partition.away_until = world.now + world.pause()
            if world.fails() and partition.parts:
                self.plant_orphan(partition)

    def plant_orphan(self, partition):
        """Bring an old mark back, as a lower level may. It would cost a key its deadline, so spare those."""
        key = self.random.choice(list(partition.records))
        lane = self.random.choice(list(partition.parts))
        record = partition.records[key]
        if not record.mark and record.value.deadline == inf and not partition.is_held(key, lane):
            partition.records[key] = record._replace(mark=lane)

    # -- the clients

    def hot_writer(self, key):
        while self.has_clients:
            yield from self.send({key: "set"}, plain.write_at_once)

    def looping_client(self, loop):
        while self.has_clients:
            for verbs in loop:
                is_get = list(verbs.values()) == ["get"]
                yield from self.send(verbs, plain.quorum_get if is_get else partial(execute, self.nodes[-1]))

    def client(self, node):
        for _ in range(self.scenario.turns):
            keys = self.random.sample(self.keys, len(self.keys))
            spared = [key for key in keys if key in self.scenario.hot_keys][1:]
            keys = [key for key in keys if key not in spared]
            used = keys[:self.random.choice((1, 2, 2, 3))]
            if self.scenario.only_transaction:
                yield from self.send(self.scenario.only_transaction, partial(execute, node))
            elif self.random.random() < self.plain_share:
                yield from self.plain_commands(used)
            else:
                yield from self.transaction(node, used, self.random.choice(keys))

    def plain_commands(self, keys):
        if self.random.random() < 0.02:
            yield from self.send(dict.fromkeys(KEYS, "flush"), plain.write_at_once)
        routes = {"set": plain.leaderless_set, "get": plain.quorum_get, "push": plain.unlogged_update}
        for key in keys:
            (verb,) = self.random.choices(list(routes), (5, 5, 1))
            yield from self.send({key: verb}, routes[verb])

    def transaction(self, node, keys, key_to_watch):
        watch = None
        if self.random.random() < self.watch_share:
            watch = yield from self.send({key_to_watch: "watch"}, plain.watch)
            yield self.random.choice((0, 0, 40))
        verbs = ("get",) if self.random.random() < self.scenario.read_only_share else self.scenario.verbs
        yield from self.send({key: self.random.choice(verbs) for key in keys}, partial(execute, node), watch)

    def send(self, verbs, route, watch=None):
        """Run a command, note its result for the checker, and return the command."""
        world = self.world
        yield self.random.uniform(0.01, 1)
        deadline = (world.now // DEADLINE_GRID_TICKS + self.random.randint(1, 4)) * DEADLINE_GRID_TICKS
        due = world.now + self.scenario.time_out
        command = Command(next(world.numbers), verbs, world.now, due, deadline, watch)
        result = yield from route(world, command)
        world.counts["commands without a result" if result in (None, ABORTED) else "commands answered"] += 1
        world.counts["nils after a change"] += result == CHANGED
        world.counts["nils after a purge"] += result == PURGED
        if result in (ABORTED, PURGED):            # it promises only that nothing was done
            return command
        if result is not None:
            command.ended = world.now
            command.replies = replies_in(result, command)
        self.commands.append(command)
        return command


def execute(node, world, command):
    if len(partitions_of(command.keys)) == 1:
        return plain.logged(world, command)
    if world.has("split_by_slot") and not command.watch:
        return plain.split_by_partition(world, command)
    return node.transact(command)


def replies_in(result, command):
    return NIL if result == CHANGED else {key: result[command.number, key] for key in command.verbs}


def has_leftovers(partition):
    return (any(record.mark for record in partition.records.values())
            or any(part.is_open for part in partition.parts.values()))
