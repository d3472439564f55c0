"""A client's node, which owns lanes and joins the transactions that wait there."""

from tests.model.across.coordinator import SPLIT, Coordinator
from tests.model.across.reading import read_twice

READ_TRIES = 2


class Node:
    def __init__(self, world):
        self.world = world
        self.free_lanes = []
        self.running = set()            # the numbers of its attempts
        self.coordinators = []
        self.waiting = []
        self.results = {}               # by command, until its client takes it

    def take_lane(self):
        return self.free_lanes.pop() if self.free_lanes else next(self.world.numbers)

    def transact(self, command):
        """Run a transaction across partitions, and return as `Coordinator.run` does."""
        world = self.world
        if command.is_read_only and not world.has("reader_always_holds"):
            if result := (yield from self.read(command)):
                return result
            world.counts["readers that held their keys"] += 1
        if not command.watch or world.has("watching_transaction_is_joined"):
            if (result := (yield from self.join(command))) != SPLIT:
                return result
            world.counts["transactions that left a joined attempt"] += 1
        return (yield from Coordinator(self, [command]).run())

    def read(self, command):
        tries = 0
        while self.world.now < command.due and (tries < READ_TRIES or self.world.has("reader_never_holds")):
            tries += 1
            if result := (yield from read_twice(self.world, command)):
                return result
        return None

    def join(self, command):
        self.waiting.append(command)
        self.start_waiting()
        while command not in self.results:
            yield 0.5 + (self.world.now - command.began) / 8
        return self.results.pop(command)

    def start_waiting(self):
        taken = {key for coordinator in self.coordinators for key in coordinator.keys}
        if ready := [command for command in self.waiting if taken.isdisjoint(command.keys)]:
            self.waiting = [command for command in self.waiting if command not in ready]
            self.coordinators.append(Coordinator(self, ready))
            self.world.spawn(self.coordinate(self.coordinators[-1]))

    def coordinate(self, coordinator):
        result = yield from coordinator.run()
        self.results.update(dict.fromkeys(coordinator.commands, result))
        self.coordinators.remove(coordinator)
        self.start_waiting()
