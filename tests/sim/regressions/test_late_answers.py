"""The waits of a command that meets faults do not add up beyond its Deadline."""

from dataclasses import replace

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from tests.sim.costs.cluster import simulated
from tests.sim.costs.test_shared_reads import connect
from tests.sim.distance import make_distant
from tests.sim.named import SCENARIOS
from tests.sim.rot import mix_in
from tests.sim.run import failure_of, options_of_seed
from tests.sim.search import marks

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("scenario", "seed", "first_version"), [
    pytest.param("tempest", 824002419, NEWEST, id="short queue"),
    pytest.param("growth", 824002630, OLDEST, id="brief work"),
    pytest.param("growth", 923685153, NEWEST, id="brief work after elections")])
def test_a_client_is_answered_within_four_time_outs(scenario, seed, first_version):
    options = replace(SCENARIOS[scenario](seed), first_version=first_version)
    assert failure_of(mix_in(make_distant(options))) is None


def test_a_fetch_of_a_few_items_from_near_replicas_gives_no_further_attempts():
    assert failure_of(options_of_seed("shipped", 88)) is None


def test_a_command_that_has_waited_at_an_interim_leader_gets_a_new_attempt_at_the_next(search):
    search.reach(lambda seed: replace(options_of_seed("centres", seed, is_distant=True), markers=True),
                 marks("a command has waited too long for a relay"), 113568987)


def test_the_shared_read_of_a_later_command_does_not_outlast_the_deadline():
    with simulated("abc", 70, gossip_ms=10_000) as cluster:
        coordinator, far, _ = cluster.replicas_of("k")
        first, second, third = (connect(cluster, coordinator, "ALL", "ONE") for _ in range(3))
        first.call("KV.CONSISTENCY", "TIMEOUT", 5300)
        cluster.machines[far].pause(12_000)
        replies = []
        for client, then, pause_ms in (first, id, 50), (second, replies.append, 4500), (third, id, 3500):
            client.ask([("INCR", "k")], then)
            cluster.wait_ms(pause_ms)
        assert "TIMEOUT" in str(replies)
