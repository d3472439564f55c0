"""`python -m tests.sim --scenario bystanders`: blocked clients whose own nodes stay healthy.

One node fails again and again, or loses its link to one other node. No client is connected to it, so no
command may fail, and every element is delivered exactly once, in spread databases as in whole ones.
"""

from tests.sim.clock import stream
from tests.sim.faults import Fault
from tests.sim.scenario import PARTITIONS
from tests.sim.waiting.scenario import QUIET_MS, waiting
from tests.sim.waiting.world import WaitingWorld

NODE_FAULTS = ("kill", "pause", "isolate", "mute")
DURATIONS_MS = (20, 300, 1500, 4000)
LONG_CUT_MS = 18_000            # longer than a replica holds a pop
RECOVERY_MS = 2500              # between two faults, so that there is one at a time
ROUND_TRIPS_APART = 20          # pushes wait for no reply, and must not overload their key
DEADLINE_MS = 7500              # of a command (cluster/bus/deadline.pyx)
CLOCK_OFF_MS_MAX = 249          # two clocks that are further apart than max-clock-drift are a second fault


class BystanderWorld(WaitingWorld):
    def __init__(self, options, keep_trace=False):
        super().__init__(options, keep_trace)
        self.delivers_once, self.keeps_quorum = True, not options.ambushes

    def draw_node(self, random):
        return random.choice(self.options.write_at)


class OverloadedWorld(BystanderWorld):
    """Commands may fail, and the key has one Deadline to work off its queue. The other promises hold."""

    def __init__(self, options, keep_trace=False):
        super().__init__(options, keep_trace)
        self.keeps_quorum = False

    def heal(self):
        super().heal()
        self.pass_ms(DEADLINE_MS)


def bystanders(seed, kind=None, **changes):
    random = stream(seed, "bystanders")
    nodes, victim = random.choice((3, 3, 4)), random.choice((0, 0, 0, 1, 2))
    others = tuple(node for node in range(nodes) if node != victim)
    kind = kind or random.choice((*NODE_FAULTS, "link", "link"))
    schedule, at_ms = [], QUIET_MS + random.randint(1, 500)
    while at_ms < 5000:
        duration_ms = random.choice((*DURATIONS_MS, LONG_CUT_MS) if kind == "link" else DURATIONS_MS)
        if kind == "link":
            pair = victim, random.choice(others)
            schedule += [Fault(at_ms, "one way", ends, duration_ms) for ends in (pair, pair[::-1])]
        else:
            schedule.append(Fault(at_ms, kind, (victim,), duration_ms))
        at_ms += duration_ms + RECOVERY_MS + random.randint(0, 500)
    delay_ms = random.choice((0.3, 1, 1, 5))
    think_ms = max(40 if at_ms < LONG_CUT_MS else 120, ROUND_TRIPS_APART * 2 * delay_ms)
    options = waiting(seed, **{
        "scenario": "bystanders", "nodes": nodes, "places": [[0, 1, 2]] * PARTITIONS, "write_at": others,
        "servers": tuple(range(nodes)), "schedule": schedule, "heal_ms": at_ms, "ambushes": (),
        "weather": "calm", "loss": 0.0, "doubles": 0.0, "stragglers": 0.0, "resent": 1, "documents": 0,
        "handovers": 0, "delay_ms": delay_ms, "think_ms": think_ms, "elements_max": random.choice((1, 2)),
        "whole_database": random.random() < 0.3, **changes})
    options.offset_ms = min(options.offset_ms, CLOCK_OFF_MS_MAX - options.drift * options.heal_ms)
    if options.cold_disks:      # then a round trip also waits for a read
        options.think_ms = max(options.think_ms, ROUND_TRIPS_APART * (2 * delay_ms + options.load_ms / 2))
    return options


def overload(seed, **changes):
    """No node fails, but the pace allows only for round trips, and each command waits for a cold disk."""
    options = bystanders(seed, **{
        "nodes": 3, "servers": (0, 1, 2), "write_at": (1, 2), "schedule": [], "heal_ms": 9000, "key_count": 1,
        "delay_ms": 1, "cold_disks": True, "load_ms": 80, "seal_chance": 0.02, "whole_database": False,
        **changes})
    options.think_ms = ROUND_TRIPS_APART * 2 * options.delay_ms
    return options


def outages(seed):
    """All replicas die in the middle of a pop, and stay down until its client's node has given up on it."""
    random = stream(seed, "outages")
    return bystanders(seed, nodes=4, servers=(0, 1, 2, 3), write_at=(3,), schedule=[], heal_ms=15_000,
                      sloppy=False, whole_database=False, modes=(random.choice(("queue", "ranking")),),
                      think_ms=200, ambushes=(("long kill", "replicas", random.choice((0, 0.5, 2))),))
