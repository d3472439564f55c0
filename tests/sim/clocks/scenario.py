"""The options of a run of `clocks`: see world.py."""

from dataclasses import dataclass

from tests.sim.clock import stream
from tests.sim.scenario import Options

LAYOUTS = ("ahead", "undone", "minority", "back", "suspend", "sleeper", "false suspend", "stopped",
           "corrected")
SIZES = {"minority": (3, 5), "false suspend": (2, 3, 5), "sleeper": (3, 5)}


@dataclass(slots=True)
class ClockOptions(Options):
    layout: str = "ahead"
    restarts: str = "none"                 # or "one" or "all", soon after a step
    has_absent: bool = False               # one node is down until the end


def clocks(seed, layout=None, **changes):
    random = stream(seed, "clocks")
    layout = layout or LAYOUTS[seed % len(LAYOUTS)]
    drawn = {"nodes": random.choice(SIZES.get(layout, (1, 2, 3, 3, 5))),
             "restarts": random.choice(("none", "one", "all")), "has_absent": random.random() < 0.3}
    return ClockOptions(
        seed, scenario="clocks", layout=layout, clients=0, key_count=0, replicas=1, gossip=True,
        gossip_ms=1000, offset_ms=random.choice((0, 100)), drift=0, resent=0, seal_chance=0, slow_syncs=0,
        idle_tick_ms=(100, 100), write_ms=2000, log_bytes=4 << 20, repair_interval_ms=600_000,
        heal_ms=1 << 30, first_ms=1 << 29, **drawn | changes)
