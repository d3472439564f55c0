"""Transactions at the levels above QUORUM, with other numbers of replicas, and without enough of them."""

import pytest

from resp_kv.routing.across.parts import Step
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.across.between_steps import (
    AFTER,
    BEFORE,
    LATER_STEPS,
    LOOK,
    ORDER,
    REPLY,
    outcome,
    prepare,
)
from tests.resp_kv.routing.across.five_nodes import PARTITIONS, begin, five_nodes, stop_before
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
LONGEST_WAIT_MS = 8000                 # docs/limits.md


@pytest.mark.parametrize("lease_reads", [True, False])
@pytest.mark.parametrize(("dcs", "replication"), [("aaaaa", 3), ("aaaaa", 5), ("aaabbb", 6)])
def test_each_level_commits_and_watches(dcs, replication, lease_reads):
    with simulated(dcs, replication=replication, partitions=PARTITIONS, lease_reads=lease_reads) as cluster:
        for node, level in enumerate(["QUORUM", "ALL", "EACH_QUORUM", "SERIAL"]):
            client = prepare(cluster, node)
            client.call("KV.CONSISTENCY", "READ", level, "WRITE", level)
            client.call("WATCH", *"abcd")
            assert client.pipeline(*ORDER) == REPLY
            assert client.pipeline(*LOOK) == AFTER


def test_five_replicas_lose_two_between_steps():
    with simulated("aaaaa", partitions=PARTITIONS) as cluster:
        stop, replies = stop_before(cluster, Step.COMMIT, client := prepare(cluster), ORDER)
        for node in 1, 2:
            cluster.machines[node].crash(powerless=False)
        assert outcome(cluster, stop, replies) == REPLY
        assert client.pipeline(*LOOK) == AFTER


def assert_told_the_truth(error, seen):
    if "nothing was" in str(error):
        assert seen == BEFORE and "take effect" not in str(error)
    else:
        assert "may still take effect" in str(error)
        assert seen == AFTER or (seen == BEFORE and "is committed" not in str(error))


@pytest.mark.sampled
@pytest.mark.parametrize("step", [Step.HOLD, *LATER_STEPS])
@pytest.mark.parametrize("read_level", ["QUORUM", "ALL"])
def test_level_all_without_a_replica_leaves_no_key_held(step, read_level):
    with five_nodes() as cluster:
        client = prepare(cluster)
        client.call("KV.CONSISTENCY", "READ", read_level, "WRITE", "ALL")
        stop, replies = stop_before(cluster, step, client, ORDER)
        cluster.machines[max(cluster.epochs.readable(stop.requests[0].partition))].crash(powerless=False)
        error, other = outcome(cluster, stop, replies), cluster.connect(0)
        assert_told_the_truth(error, other.pipeline(*LOOK))
        assert other.took_ms < 2000


@pytest.mark.parametrize("step", [Step.HOLD, Step.CHECK, Step.DECIDE])
@pytest.mark.parametrize("is_silent", [False, True])
def test_a_home_without_a_majority(step, is_silent):
    with five_nodes(always=True) as cluster:
        stop, replies = stop_before(cluster, step, client := prepare(cluster), ORDER)
        lost = [cluster.machines[node] for node in cluster.epochs.readable(stop.header.home) if node][:2]
        for machine in lost:
            machine.crash(powerless=is_silent)
        began_ms = cluster.loop.now_ms
        reads = [begin(cluster.connect(0), [["TYPE", key]]) for key in "abcd"]
        error = outcome(cluster, stop, replies)
        cluster.wait_until(lambda: all(reads))
        assert cluster.loop.now_ms - began_ms < LONGEST_WAIT_MS
        assert str(error).startswith(("NOQUORUM", "TIMEOUT"))
        with pytest.raises(ReplyError, match=r"^(NOQUORUM|TIMEOUT).*nothing was"):
            client.pipeline(*ORDER)
        assert client.took_ms < LONGEST_WAIT_MS
        for machine in lost:
            machine.start()
        cluster.wait_ms(3000)
        assert_told_the_truth(error, client.pipeline(*LOOK))
