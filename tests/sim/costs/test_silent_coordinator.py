"""How long a plain SET waits when the first replica of its key does not answer it.

Its own node takes it over after a read, so it waits for a read lease at most, and for no election or script.
"""

from itertools import count

import pytest

from tests.sim.costs.cluster import SimulatedCluster, simulated
from tests.sim.costs.test_long_scripts import SPREAD
from tests.sim.costs.test_slow_runs import SLOWLY, SlowNode, slow_queue
from tests.sim.costs.test_timers import errors_in

pytestmark = pytest.mark.slow

SILENCE_MS = 2000
LEASE_MS, HEDGE_MS = 400, 100


def longest_set_ms(cluster, fall_silent):
    """Clients at the other replicas write new keys, while `fall_silent(machine)` strikes the first one."""
    def commands_of(client):
        waits_ms.append(cluster.loop.now_ms - sent_ms.get(client, cluster.loop.now_ms))
        sent_ms[client] = cluster.loop.now_ms
        return [("SET", f"{{q}}plain:{next(numbers)}", "v")]

    waits_ms, sent_ms, numbers = [], {}, count()
    first, *others = cluster.replicas_of("q")
    cluster.loop.call_later(500, fall_silent, cluster.machines[first])
    replies = cluster.load([cluster.connect(node) for node in others], commands_of, SILENCE_MS + 1500, 5)
    assert not errors_in(replies)
    print(f"the longest SET took {max(waits_ms)} ms")
    return max(waits_ms)


@pytest.mark.parametrize(("dcs", "round_trip_ms", "lease_reads", "wait_ms_max"), [
    ("aaa", 0, True, LEASE_MS + HEDGE_MS), ("aaa", 0, False, HEDGE_MS),
    ("aabbcc", 70, True, LEASE_MS + HEDGE_MS)])
def test_a_frozen_first_replica(dcs, round_trip_ms, lease_reads, wait_ms_max):
    with simulated(dcs, round_trip_ms, lease_reads=lease_reads) as cluster:
        assert longest_set_ms(cluster, lambda machine: machine.pause(SILENCE_MS)) < wait_ms_max


def test_a_first_replica_that_begins_a_long_script_with_other_keys(monkeypatch):
    def run_script(_machine):
        client.ask([("EVAL", SLOWLY, 1, "{q}wait")], lambda reply: None)

    runs = []
    monkeypatch.setattr(SimulatedCluster, "node_class", SlowNode)
    with slow_queue(runs, SPREAD, rank=0, jobs=1, run_ms=SILENCE_MS) as (cluster, client):
        assert longest_set_ms(cluster, run_script) < LEASE_MS + HEDGE_MS
    assert runs
