"""One busy key in several data centres: histories pass at each level, and fail with a canary."""

from dataclasses import replace
from itertools import count
from unittest.mock import patch

import pytest

from cluster.centre_relay.sender import Sender
from tests.sim.failover.centres import LAYOUTS, centres
from tests.sim.history import OK
from tests.sim.run import world_of


@pytest.mark.sampled
@pytest.mark.parametrize("level", ["QUORUM", "LOCAL_QUORUM", "EACH_QUORUM"])
@pytest.mark.parametrize("layout", dict.fromkeys(LAYOUTS))
def test_a_history_passes(layout, level):
    options = centres(LAYOUTS.index(layout), layout, level)
    if (layout, level) == ("sets", "EACH_QUORUM"):     # its faults leave its few clients little time
        options.heal_ms += 2000
    world = world_of(options).run()
    assert sum(operation.result == OK for operation in world.operations) > 10


@pytest.mark.slow
def test_a_history_passes_while_relayed_frames_are_lost_doubled_and_reordered():
    drawn = (centres(seed, "sets", "QUORUM") for seed in count())
    options = next(options for options in drawn if options.nodes == 6)
    options = replace(options, relayed_bytes_min=0, ordered=False, loss=0.03, doubles=0.1)
    with patch.object(Sender, "go_around", autospec=True, side_effect=Sender.go_around) as go_around:
        world_of(options).run()
    assert go_around.called


@pytest.mark.slow
def test_a_read_from_before_a_command_arrived_is_caught(search):
    search.catch_alone(lambda seed: centres(seed, "busy", "EACH_QUORUM"), "early-read", "before it arrived")
