"""Open parts are found and ended although nobody waits for their keys, and at little cost."""

from collections import Counter
from unittest.mock import patch

import pytest

from resp_kv.routing.across.parts import Step
from resp_kv.routing.across.resolver import Resolver
from resp_kv.shell.preflight import CannotStart
from resp_kv.shell.storage.part_check import check_parts
from tests.resp_kv.routing.across.five_nodes import (
    PARTITIONS,
    begin,
    five_nodes,
    multi,
    stop_before,
)
from tests.sim.costs.cluster import simulated
from tests.sim.costs.moving import changing, join, settle

TRANSFER = multi("DECRBY a 3", "INCRBY b 3")
KEYS = [f"k{number}" for number in range(1500)]
LARGE = multi(*[f"INCR {key}" for key in KEYS])


@pytest.fixture
def sent(monkeypatch):
    """For how many partitions the resolvers have sent each step."""
    def new_round(resolver, step, header, requests):
        counts[step] += len(requests)
        return usual(resolver, step, header, requests)

    counts, usual = Counter(), Resolver.new_round
    monkeypatch.setattr(Resolver, "new_round", new_round)
    return counts


def open_parts(cluster):
    return {key for machine in cluster.machines if machine.node for key in machine.node.replica.open_parts}


@pytest.mark.parametrize(("step", "values"), [(Step.DECIDE, [None, None]), (Step.COMMIT, [b"-3", b"3"])])
def test_parts_are_found_after_all_nodes_have_restarted(step, values):
    with five_nodes() as cluster:
        stop_before(cluster, step, cluster.connect(0), TRANSFER)
        cluster.wait_ms(1000)
        for machine in cluster.machines:
            machine.crash(powerless=False)
        for machine in cluster.machines:
            machine.start()
        found = set()
        cluster.wait_until(lambda: found.update(open_parts(cluster)) or len(found) == 2)
        cluster.wait_until(lambda: not open_parts(cluster))
        assert cluster.connect(1).call("MGET", "a", "b") == values


@pytest.mark.slow
@pytest.mark.parametrize(("step", "value"), [(Step.DECIDE, None), (Step.COMMIT, b"1")])
def test_a_large_attempt_is_left_alone_while_it_runs_and_ended_soon_after(sent, step, value):
    with simulated("aaaaa", replication=3, partitions=256) as cluster:
        stop_before(cluster, step, cluster.connect(0), LARGE)
        cluster.wait_ms(3000)
        assert len(open_parts(cluster)) > 250
        assert sent.keys() == {Step.INSPECT} and sent.total() <= 10
        cluster.machines[0].crash(powerless=False)
        cluster.wait_ms(2000)
        assert not open_parts(cluster)
        assert set(cluster.connect(1).call("MGET", *KEYS)) == {value}


def test_a_home_without_a_majority_is_asked_seldom(sent):
    with five_nodes() as cluster:
        stop, _ = stop_before(cluster, Step.COMMIT, cluster.connect(0), [*LARGE[:100], ["EXEC"]])
        lost = [cluster.machines[node] for node in sorted(cluster.epochs.readable(stop.header.home))[:2]]
        assert cluster.machines[0] in lost
        for machine in lost:
            machine.crash(powerless=False)
        for key in KEYS[:30]:
            begin(cluster.connect(4), [["GET", key]])
        cluster.wait_ms(5000)
        assert sent[Step.ABORT] and sent.total() < 100
        for machine in lost:
            machine.start()
        cluster.wait_until(lambda: not open_parts(cluster))
        assert set(cluster.connect(4).call("MGET", *KEYS[:99])) == {b"1"}


@pytest.mark.parametrize(("step", "values"), [(Step.DECIDE, [None, None]), (Step.COMMIT, [b"-3", b"3"])])
def test_the_only_member_ends_its_parts_but_founds_no_cluster_of_other_partitions(step, values):
    with simulated("a", partitions=PARTITIONS) as cluster:
        (machine,) = cluster.machines
        stop_before(cluster, step, cluster.connect(0), TRANSFER)
        cluster.wait_ms(100)
        check_parts(machine.node.store, PARTITIONS)
        for partitions in (PARTITIONS // 2, PARTITIONS * 2):
            with pytest.raises(CannotStart, match="set cluster-partitions"):
                check_parts(machine.node.store, partitions)
        machine.crash(powerless=False)
        machine.start()
        cluster.wait_ms(3000)
        check_parts(machine.node.store, 1)
        assert cluster.connect(0).call("MGET", "a", "b") == values


@pytest.mark.slow
def test_parts_follow_their_partitions_in_tables():
    with changing("aa", joining=1, replication=1, partitions=PARTITIONS) as cluster:
        stop_before(cluster, Step.DECIDE, cluster.connect(0), [*LARGE[:100], ["EXEC"]])
        with patch("cluster.shipping.shipping.TABLE_BYTES_MIN", 1):
            join(cluster)
        settle(cluster, 60_000)
        cluster.wait_ms(1000)
        old, new = [machine.node for machine in cluster.machines]
        assert len(new.member.open_transactions.arrivals) == len(new.replica.open_parts) == PARTITIONS // 2
        assert len(old.replica.open_parts) == PARTITIONS // 2


def test_a_transaction_outlasts_the_pause_of_a_dump_whose_node_dies():
    with five_nodes() as cluster:
        client, transactions = cluster.connect(0), cluster.machines[0].node.member.open_transactions
        transactions.pause(b"dump", 15_000)
        assert client.pipeline(*multi("GET a", "GET b")) == [None, None] and client.took_ms < 100
        replies = begin(client, TRANSFER)
        for _ in range(4):
            cluster.wait_ms(500)
            transactions.pause(b"dump", 15_000)
        assert not replies
        cluster.wait_ms(1200)
        assert replies == [[-3, 3]]
