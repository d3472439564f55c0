"""What transactions across slots cost between data centres. Distance alone makes none of them fail."""

import pytest

from resp_kv.routing.across.parts import Step
from resp_kv.routing.across.resolver import Resolver
from tests.resp_kv.routing.across.between_steps import BEFORE, LOOK, ORDER, prepare, stored_bytes
from tests.resp_kv.routing.across.five_nodes import PARTITIONS, five_nodes, multi
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
ROUND_TRIPS_MAX = {"abc": (6, 3), "aaabbb": (10, 4)}       # to write, and to read
LAYOUTS = [("abc", 200), ("aaabbb", 200), ("abc", 70), pytest.param("aaabbb", 70, marks=pytest.mark.long)]


@pytest.fixture
def resolver_aborts(monkeypatch):
    """The partitions in which a resolver has ended a held part by ABORT."""
    def new_round(*arguments):
        rounds.append(usual(*arguments))
        return rounds[-1]

    rounds, usual = [], Resolver.new_round
    monkeypatch.setattr(Resolver, "new_round", new_round)
    return lambda: [answer.partition for one in rounds if one.step == Step.ABORT
                    for answer in one.answers.values() if answer not in one.objections and answer.shares]


@pytest.mark.parametrize(("dcs", "round_trip_ms"), LAYOUTS)
def test_round_trips(dcs, round_trip_ms, resolver_aborts):
    with simulated(dcs, round_trip_ms, partitions=PARTITIONS) as cluster:
        for node in 0, len(dcs) - 1:
            client = prepare(cluster, node)
            client.pipeline(*ORDER)        # which elects the leaders
            for commands, round_trips_max in zip((ORDER, LOOK), ROUND_TRIPS_MAX[dcs], strict=True):
                client.pipeline(*commands)
                assert client.round_trips <= round_trips_max
        assert not resolver_aborts()


@pytest.mark.parametrize(("dcs", "round_trip_ms"), LAYOUTS)
def test_fifty_clients_share_a_key(dcs, round_trip_ms, resolver_aborts):
    with simulated(dcs, round_trip_ms, partitions=PARTITIONS, jitter=0.2) as cluster:
        clients = [cluster.connect(number % len(dcs)) for number in range(50)]
        replies = cluster.load(clients, lambda one: multi("INCR shared", f"INCR own{clients.index(one)}"),
                               100 * round_trip_ms)
        assert {str(reply) for reply in replies if isinstance(reply, Exception)} == set()
        assert sorted(shared for shared, _ in replies) == list(range(1, len(replies) + 1))
        assert not resolver_aborts()


@pytest.mark.parametrize("lease_reads", [True, False])
def test_reading_quiet_keys_stores_nothing(lease_reads):
    with five_nodes(lease_reads=lease_reads) as cluster:
        prepare(cluster).pipeline(*LOOK)
        before = stored_bytes(cluster)
        for node in range(20):
            assert cluster.connect(node % 5).pipeline(*LOOK) == BEFORE
        assert stored_bytes(cluster) == before
        cluster.connect(0).pipeline(*ORDER)
        assert stored_bytes(cluster) > before
