"""A run of the scenario `across` in which a test sends the commands and delays the steps.

The keys s0, s1 and n0 lie in partitions that the nodes 0, 1 and 2 lead. The transaction under test comes
through a node without a copy, so its home is that of its first key. The checkers are those of any other run.
"""

from itertools import count

from cluster.bus.wire import split_frame
from cluster.placement.keys import slot_of
from cluster.placement.partitions import partition_of
from resp_kv.routing.across.step_job import STEP_REQUEST
from tests.sim.across.client import Call
from tests.sim.across.scenario import NODES, AcrossOptions
from tests.sim.across.world import AcrossWorld
from tests.sim.scenario import PARTITIONS
from tests.sim.scripted import START_MS

LEADERS = {"s0": 0, "s1": 1, "n0": 2, "n1": 3}
SENDER, BYSTANDER = 4, 3
MOMENT_MS = 20                  # in which all is done that does not wait


class ScriptedWorld(AcrossWorld):
    def __init__(self, script, canary=""):
        super().__init__(AcrossOptions(
            1, nodes=NODES, places=[[0, 1, 2], [1, 2, 0], [2, 0, 1], [3, 0, 1]], key_count=0, clients=0,
            families="sn", last_ms=0, offset_ms=0, drift=0, delay_ms=0.1, slow_syncs=0, seal_chance=0,
            write_ms=2000, repair_interval_ms=60_000, idle_tick_ms=(50, 200), canary=canary))
        self.workload.names = {key: name_in(partition, key) for key, partition in LEADERS.items()}
        self.keys = [self.key_named(0, name, "plain") for name in self.workload.names.values()]
        self.script, self.held, self.stopped = script, [], set()
        self.deliver, self.network.arrive = self.network.arrive, self.arrive

    def live(self):
        for machine in self.machines:
            machine.start()
        self.wait_ms(START_MS)
        self.send("APPEND s0 v1", "APPEND s1 v2", "INCRBY n0 3")
        self.await_replies()
        self.script(self)
        self.stopped.clear()
        self.let_pass()

    def send(self, *texts, node=BYSTANDER):
        """Send requests one after the other. The commands of a transaction are separated by semicolons."""
        Call(self, self.machines[node], self.dialogue(texts))
        self.wait_ms(MOMENT_MS)

    def dialogue(self, texts):
        watch = None
        for text in texts:
            commands = [tuple(command.split()) for command in text.split(";")]
            if len(commands) > 1:
                request = self.workload.transaction(commands, watch=watch)
            else:
                request = self.workload.alone(*commands)
            watch = request if request.is_watch else watch
            yield [request]

    def wait_ms(self, ms):
        self.loop.run(self.loop.now_ms + ms)

    def stop(self, key, *steps):
        """From now on keep back these steps of the SENDER for the leader of a key."""
        self.stopped = {(LEADERS[key], STEP_REQUEST + bytes([step])) for step in steps}

    def let_pass(self):
        """Deliver the steps that have been kept back so far."""
        held, self.held = self.held, []
        for arrival in held:
            self.deliver(*arrival)
        self.wait_ms(MOMENT_MS)

    def arrive(self, link, epoch, back, frame):
        if link.source == SENDER and frame[8:9] == b"X" and (
                (link.target, split_frame(frame)[4][:2]) in self.stopped):
            self.held.append((link, epoch, back, frame))
        else:
            self.deliver(link, epoch, back, frame)


def name_in(partition, key):
    names = (f"{key}:{number}" for number in count())
    return next(name for name in names if partition_of(slot_of(name.encode()), PARTITIONS) == partition)
