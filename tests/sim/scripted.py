"""A run in which a test sends the commands and delays the frames, for cases that few seeds have.

It has one key, whose replicas are the nodes 0, 1 and 2 in this order. Node 3 has no copy. The observers and
checkers are those of any other run.
"""

from tests.sim.history import OK, OPEN, Operation
from tests.sim.scenario import PARTITIONS, Options
from tests.sim.world import World

START_MS = 800                 # by then the nodes have met, and wait for no lease of an earlier life


class ScriptedWorld(World):
    """`script(world)` takes the place of the clients and the faults."""

    def __init__(self, script, **changes):
        super().__init__(Options(1, **{
            "nodes": 4, "places": [[0, 1, 2]] * PARTITIONS, "key_count": 1, "modes": ("plain",),
            "operations": 0, "offset_ms": 0, "drift": 0, "delay_ms": 0.1, "slow_syncs": 0, "seal_chance": 0,
            "burial": False, "idle_tick_ms": (50, 200), **changes}))
        self.script, self.held = script, []
        self.deliver, self.network.arrive = self.network.arrive, self.arrive
        self.upgrade.ask_once = lambda: None       # a script keeps its cluster version
        self.hold()

    def live(self):
        for machine in self.machines:
            machine.start()
        self.wait_ms(START_MS)
        self.script(self)
        self.release()

    def begin(self, kind, node, level="QUORUM", **fields):
        """Send a command through a node, and return its Operation."""
        client = next(client for client in self.clients if client.done)
        number = len(self.operations)
        operation = Operation(client.number, number, kind, self.keys[0], level, self.need(level), 1000)
        operation.value = b"v:%d" % number if kind in ("SET", "PUT", "STORE") else b""
        operation.tombstone = kind in ("DEL", "DROP")
        for name, value in fields.items():
            setattr(operation, name, value)
        client.begin(operation, node)
        return operation

    def finish(self, operation, result=OK):
        self.wait_until(lambda: operation.result != OPEN)
        assert operation.result == result, operation
        return operation

    def ask(self, *command, **fields):
        return self.finish(self.begin(*command, **fields))

    def take_leases(self):
        """Let node 0 lead the log, and hold the read lease."""
        self.ask("SET", 0)
        for _ in range(20):
            self.ask("EXPIRE", 0, deadline_ms=60_000)
            self.ask("GET", 0)
            self.wait_ms(10)

    def wait_for_copy(self, write, node):
        self.wait_until(lambda: self.machines[node].node.record(write.key.stored).value == write.value)

    def wait_ms(self, ms):
        self.loop.run(self.loop.now_ms + ms)

    def wait_until(self, condition):
        self.loop.run(self.loop.now_ms + 20_000, condition)
        assert condition(), "the script waits in vain"

    def hold(self, is_held=lambda source, target, kind: False):
        """From now on keep such frames back until `release`."""
        self.is_held = is_held

    def release(self, is_still_held=lambda source, target, kind: False):
        self.hold(is_still_held)
        held, self.held = self.held, []
        for arrival in held:
            self.arrive(*arrival)

    def arrive(self, link, epoch, back, frame):
        ends = (link.target, link.source) if back else (link.source, link.target)
        if self.is_held(*ends, frame[8:9].decode()):
            self.held.append((link, epoch, back, frame))
        else:
            self.deliver(link, epoch, back, frame)
