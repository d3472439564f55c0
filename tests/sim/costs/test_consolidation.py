"""Plain clients at all of three nodes get one leader while that has the time, which saves most frames."""

import random
from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from cluster.bus.affinity import IDLE_MS, PAUSE_MS, PERIOD_MS
from cluster.bus.consolidation import Consolidation
from tests.sim.costs.cluster import simulated

KEYS = [f"key:{number}" for number in range(2000)]
RATE = 100
DEPTH = 16
CLAIM_MS = 3 * PERIOD_MS


@contextmanager
def loaded(dcs="aaa", rate_min=RATE, database=0, **changes):
    """Yield a cluster, and a client at each node. The nodes know of each other's clients by then."""
    with simulated(dcs, partitions=256, **changes) as cluster:
        clients = [cluster.connect(node, database) for node in range(len(dcs))]
        cluster.load(clients, pipelines("SET", 0), CLAIM_MS, pause_ms=50)
        for machine in cluster.machines:
            machine.node.coordinator.affinity.rate_min = rate_min
        yield cluster, clients


def pipelines(*words, keys_of=lambda _client: KEYS):
    chance = random.Random(1)
    return lambda client: [(words[0], key, *words[1:]) for key in chance.sample(keys_of(client), DEPTH)]


def favoured(cluster):
    (member,) = {machine.node.coordinator.roster.favoured for machine in cluster.machines}
    return member


def use_processor(cluster, node, share):
    """From now on, the node's loop uses this share of a processor."""
    consolidation = cluster.machines[node].node.coordinator.affinity.consolidation

    class Environment:
        steady_ms = consolidation.env.steady_ms
        began_ms, used_ms = cluster.loop.now_ms, consolidation.cpu_ms

        def cpu_ms(self):
            return self.used_ms + round(share * (cluster.loop.now_ms - self.began_ms))

    consolidation.env = Environment()


@pytest.mark.parametrize(("share", "is_consolidated"), [(0.05, False), (0.3, True)])
def test_busy_nodes_need_only_a_part_of_the_rate(share, is_consolidated):
    with loaded(rate_min=10 * RATE) as (cluster, clients):
        for node in range(3):
            use_processor(cluster, node, share)
        cluster.load(clients, pipelines("INCR"), 3 * CLAIM_MS, pause_ms=50)
        assert (favoured(cluster) >= 0) == is_consolidated


def counts_of_a_pipeline(rate_min):
    """Return the jobs that are sent, the frames with entries, and the records that all replicas store."""
    def records():
        return sum(machine.node.coordinator.replica.writes for machine in cluster.machines)

    with loaded(rate_min=rate_min) as (cluster, clients):
        cluster.load(clients, pipelines("INCR"), 2 * CLAIM_MS, pause_ms=50)
        clients[0].pipeline(*[("INCR", key) for key in KEYS])          # each partition elects its leader
        cluster.load(clients, pipelines("INCR"), CLAIM_MS, pause_ms=50)
        before = records()
        with cluster.counting() as traffic:
            count = len(cluster.load(clients, pipelines("INCR"), 500, pause_ms=50))
            cluster.wait_ms(20)
        return (traffic.frame_count(kinds="X") / count, traffic.frame_count(kinds="a") / count,
                (records() - before) / count)


@pytest.mark.slow
def test_a_pipeline_is_one_job_and_one_frame_for_each_follower():
    jobs, appends, records = counts_of_a_pipeline(RATE)
    assert jobs == pytest.approx(2 / 3, abs=0.05) and appends == 2
    assert records <= 3 * DEPTH * (1 + 2 / 3) + 1          # each forwarded entry has a receipt
    jobs, appends, _ = counts_of_a_pipeline(0)
    assert jobs > 1.9 and appends > 5.8


@pytest.mark.parametrize(("layout", "words"), [
    ({}, ("SET", 1)), ({"database": 1}, ("INCR",)), ({"dcs": "aaaaa", "replication": 3}, ("INCR",)),
    ({"dcs": "abc", "round_trip_ms": 20}, ("INCR",))],
    ids=["plain writes", "a whole database", "five nodes", "a distance"])
def test_loads_that_would_gain_nothing_keep_their_leaders(layout, words):
    with loaded(rate_min=RATE // 2, **layout) as (cluster, clients):
        cluster.load(clients, pipelines(*words), 2 * CLAIM_MS, pause_ms=50)
        assert [machine.node.coordinator.affinity.handovers for machine in cluster.machines] == (
            [0] * len(clients))


def test_cluster_clients_end_it_and_prevent_it():
    with loaded() as (cluster, clients):
        own = {client: [key for key in KEYS if cluster.replicas_of(key)[0] == node]
               for node, client in enumerate(clients)}
        cluster.load(clients, pipelines("INCR"), CLAIM_MS, pause_ms=50)
        assert favoured(cluster) >= 0
        cluster.load(clients, pipelines("INCR", keys_of=own.get), PAUSE_MS, pause_ms=50)
        assert favoured(cluster) == -1
        cluster.load(clients, lambda client: pipelines("INCR", keys_of=(
            (lambda _: KEYS) if client is clients[0] else own.get))(client), 2 * PAUSE_MS, pause_ms=50)
        assert favoured(cluster) == -1


def test_it_outlasts_a_pause_and_ends_when_the_cluster_is_idle():
    with loaded() as (cluster, clients):
        cluster.load(clients, pipelines("INCR"), CLAIM_MS, pause_ms=50)
        leader = favoured(cluster)
        cluster.wait_ms(5000)
        cluster.load(clients, pipelines("INCR"), CLAIM_MS, pause_ms=50)
        assert favoured(cluster) == leader >= 0
        cluster.wait_ms(IDLE_MS + 2 * PERIOD_MS)
        assert favoured(cluster) == -1


@pytest.mark.parametrize("cores", [1, 0.5])
def test_a_saturated_leader_ends_it_until_the_load_has_halved(cores):
    with loaded() as (cluster, clients):
        cluster.load(clients, pipelines("INCR"), CLAIM_MS, pause_ms=50)
        leader = favoured(cluster)
        cluster.machines[leader].node.coordinator.affinity.consolidation.cores = cores
        use_processor(cluster, leader, 0.8 * cores)
        cluster.load(clients, pipelines("INCR"), 5000, pause_ms=50)
        assert favoured(cluster) == leader
        use_processor(cluster, leader, cores)
        cluster.load(clients, pipelines("INCR"), 2500, pause_ms=50)
        assert favoured(cluster) == -1
        use_processor(cluster, leader, 0)
        cluster.load(clients, pipelines("INCR"), PAUSE_MS + CLAIM_MS, pause_ms=50)
        assert favoured(cluster) == -1
        for machine in cluster.machines:
            machine.node.coordinator.affinity.rate_min = RATE // 4
        cluster.load(clients, pipelines("INCR"), 5000, pause_ms=150)
        assert favoured(cluster) >= 0


@pytest.mark.parametrize(("host", "machine_cores", "is_saturated"), [
    ("127.0.0.1", 2, False), ("::1", 2, False), ("127.0.0.1", 3, True), ("10.0.0.1", 2, True)])
def test_a_full_core_is_no_reason_to_spread_where_the_others_share_too_few(host, machine_cores, is_saturated):
    roster = SimpleNamespace(plans=[], name_of=lambda member: f"{host}:{7000 + member}")
    consolidation = Consolidation(SimpleNamespace(cpu_ms=int), roster)
    consolidation.use_members([0, 1, 2])
    consolidation.busy_share, consolidation.machine_cores = 1.0, machine_cores
    assert consolidation.is_saturated() == is_saturated
