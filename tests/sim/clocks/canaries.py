"""Wrong ways to treat a jump, each of which breaks one invariant of world.py.

    impatient   a shared step counts at once
    stubborn    a shared step never counts
    gullible    one system clock is enough
    forgetful   a restart forgets a step that does not count yet
    unaware     a suspend is taken for a step
    credulous   a suspend counts before anybody was asked
    dreaming    leases do not run out during a suspend
    selfish     clients see the node's own system clock
    hasty       TTLs are dated as if a step forward would never count
    amnesiac    a start ignores the time on the disks
    stale       a start adds the shift to clocks that were corrected
"""

from contextlib import nullcontext
from functools import partial
from unittest.mock import patch

from cluster.members import clock_jumps
from cluster.members.clock_jumps import ClockJumps
from cluster.members.system_time import SystemTime
from tests.sim.clocks.node import ClockNode


def follow_alone(jumps):
    if jumps.lead_ms > 0 and jumps.steady_ms >= clock_jumps.STEADY_MS:
        jumps.move(jumps.lead_ms, {})


def count_sleep(jumps, by_ms, note_jump=ClockJumps.note_jump):
    note_jump(jumps, by_ms)
    jumps.end_waking(jumps.sleep_ms)
    jumps.on_change()


def never_expect_jump(time, *args, use_offset=SystemTime.use_offset):
    use_offset(time, *args)
    time.own_due_ms, time.clock.due_ms = 0, 1 << 60


CANARIES = {
    "": nullcontext,
    "impatient": partial(patch.object, clock_jumps, "STEADY_MS", 0),
    "stubborn": partial(patch.object, ClockJumps, "follow_step", lambda _: None),
    "gullible": partial(patch.object, ClockJumps, "follow_step", follow_alone),
    "forgetful": partial(patch.object, ClockJumps, "resume", lambda *_: False),
    "unaware": partial(patch.object, ClockNode, "slept_ms", lambda _: 0),
    "credulous": partial(patch.object, ClockJumps, "note_jump", count_sleep),
    "dreaming": partial(patch.object, ClockNode, "steady_ms", lambda node: node.monotonic_ms),
    "selfish": partial(patch.object, SystemTime, "elected_ms", lambda time: -time.lead_ms),
    "hasty": partial(patch.object, SystemTime, "use_offset", never_expect_jump),
    "amnesiac": partial(patch.object, SystemTime, "settle_disks", lambda _: True),
    "stale": partial(patch.object, SystemTime, "settle_stop", lambda _: True),
}
