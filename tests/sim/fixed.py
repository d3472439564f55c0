"""Runs whose options and faults are written down, so that new kinds of fault do not change them.

They stem from the seeds 67000860 and tempest 68000214. A seed decides only delays, losses and what the
clients send, and so whether a run keeps a client waiting, so test_fixed.py tries many.
`python -m tests.sim --fixed NAME` replays one.
"""

from tests.sim.changes import Change
from tests.sim.faults import Fault
from tests.sim.scenario import Options


def late_increment():
    """One node fails four times, over a network that loses frames, while clients increment a counter."""
    return Options(
        67000870, fixed="late-increment", weather="storm", clients=5, operations=25, key_count=1,
        modes=("counter",), think_ms=300, annotating=0.1, always=True, slow_syncs=0, log_bytes=16 << 10,
        sharing=True, loss=0.05, doubles=0.1, stragglers=0.05, straggler_ms=3000, resent=1,
        hint_window_ms=1500, repair_interval_ms=1500, final="repair", heal_ms=14_000,
        schedule=[Fault(3820, "kill", (0,), 971), Fault(3880, "isolate", (0,), 501),
                  Fault(9626, "pause", (0,), 1051), Fault(13_343, "divorce", (2, 0), 363)])


def late_serial_read():
    """A node leaves, and one that joins is cut off twice, while clients read at SERIAL."""
    return Options(
        68000238, fixed="late-serial-read", scenario="tempest", weather="storm", nodes=5, clients=3,
        operations=40, key_count=1, modes=("serial", "single", "plain", "causal", "mixed", "counter", "bag"),
        first_mode="serial", roaming=1.0, think_ms=160, annotating=0.2, last_ms=4500,
        always=True, cold_disks=True, slow_syncs=0, seal_chance=0.02, log_bytes=32 << 10, drift=0,
        delay_ms=0.3, doubles=0.02, stragglers=0.05, straggler_ms=3000, resent=1, break_ms=(200, 600),
        sloppy=True, sharing=True, gossip=True, gossip_ms=1000, handovers=1, trials=True,
        repair_interval_ms=1500, burial=False, heal_ms=4500, idle_tick_ms=(50, 200),
        changes=(Change("leave", 1), Change("weight", 3, 3.0), Change("join", 4), Change("copies", 0, 4)),
        schedule=[Fault(466, "isolate", (4,), 374), Fault(549, "clock", (0,), 2361),
                  Fault(944, "clock", (1,), 526), Fault(1747, "isolate", (4,), 284)])


FIXED = {"late-increment": late_increment, "late-serial-read": late_serial_read}
