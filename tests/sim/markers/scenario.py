"""The options of a run of `markers`: see world.py."""

from dataclasses import dataclass

from tests.sim.clock import stream
from tests.sim.scenario import Options

LAYOUTS = ("absent", "repair", "absent", "clocks", "absent", "trusted", "refilled")


@dataclass(slots=True)
class MarkerOptions(Options):
    layout: str = "absent"


def markers(seed, layout=None):
    random = stream(seed, "markers")
    layout = layout or LAYOUTS[seed % len(LAYOUTS)]
    return MarkerOptions(
        seed, scenario="markers", layout=layout, markers=True, clients=0, key_count=0, replicas=1,
        nodes=random.choice((3, 3, 5)) if layout == "absent" else 3, hints=random.random() < 0.5,
        sloppy=random.random() < 0.5, offset_ms=random.choice((0, 100, 240)), drift=0, resent=0,
        cold_disks=random.random() < 0.3, lease_reads=random.random() < 0.8, seal_chance=0, slow_syncs=0,
        tables=random.random() < 0.5,
        write_ms=2000, log_bytes=4 << 20, repair_interval_ms=600_000, heal_ms=1 << 30, first_ms=1 << 29)
