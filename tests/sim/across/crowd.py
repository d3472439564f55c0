"""Transactions with hundreds of further keys, which other clients SET for as long as one of them runs.

The commands of those keys are left out of the history. The few keys of workload.py are judged as in any run,
and so they are while they are pinned. Without pins, such a transaction fails nearly every check.
"""

from tests.sim.across.client import Call

SHARE = 0.25                    # of the transactions
PADDED_MAX = 4                  # in a run
SETS_MAX = 250                  # in a run that demands no end
COMMANDS = ("GET",), ("GET",), ("SET", "v"), ("DEL",)


class Crowd:
    def __init__(self, world):
        self.world, self.random, self.options = world, world.stream("crowd"), world.options
        self.keys = [f"crowd:{number}" for number in range(self.options.crowd)]
        self.padded, self.sets = [], []
        self.is_writing = False

    def pad(self, request):
        """Perhaps add a command for each of the keys. A transaction that only reads still does."""
        if len(self.padded) < PADDED_MAX and not self.world.faults.healed and self.random.random() < SHARE:
            name, *value = self.random.choice(COMMANDS if request.writes else COMMANDS[:1])
            request.padding = [(name, key, *value) for key in self.keys]
            self.padded.append(request)
            if not self.is_writing:
                self.is_writing = True
                self.world.loop.call_later(0, self.write)

    def write(self):
        """Several SETs fall into the time between any two steps."""
        world, options = self.world, self.options
        self.is_writing = any(one.end_us is None and one.connection for one in self.padded) and (
            not options.is_stormy or len(self.sets) < SETS_MAX)
        if not self.is_writing:
            return
        machine = world.machines[world.draw_node(self.random)]
        if machine.node is not None:
            self.sets.append(world.workload.alone(("SET", self.random.choice(self.keys), "w")))
            Call(world, machine, iter([self.sets[-1:]]))
        gap_ms = 4 * options.delay_ms * options.slowness ** 0.5 + options.distance_ms / 2
        world.loop.call_later(self.random.uniform(0, gap_ms), self.write)
