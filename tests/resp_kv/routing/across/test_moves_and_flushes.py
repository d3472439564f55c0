"""Partitions move, and databases are flushed, between two steps of a transaction."""

import pytest

from cluster.topology import changes
from resp_kv.routing.across.parts import Step
from tests.resp_kv.routing.across.between_steps import (
    AFTER,
    BEFORE,
    LATER_STEPS,
    LOOK,
    ORDER,
    REPLY,
    held_parts,
    outcome,
    prepare,
)
from tests.resp_kv.routing.across.five_nodes import PARTITIONS, five_nodes, stop_before
from tests.sim.costs.moving import change, changing, join, settle

pytestmark = pytest.mark.slow
EMPTY = [None, None, 0, 0]


def replicas(cluster):
    return [cluster.replicas_of(key) for key in "abcd"]


def leave(cluster, node):
    change(cluster, node, changes.left, node)
    settle(cluster, 120_000)


@pytest.mark.parametrize("step", LATER_STEPS)
@pytest.mark.parametrize("is_settled", [False, True])
def test_a_node_joins(step, is_settled):
    with changing("aaaa", joining=1, replication=3, partitions=PARTITIONS) as cluster:
        stop, replies = stop_before(cluster, step, prepare(cluster), ORDER)
        before = replicas(cluster)
        join(cluster)
        if is_settled:
            settle(cluster, 120_000)
        assert outcome(cluster, stop, replies) == REPLY
        settle(cluster, 120_000)
        assert replicas(cluster) != before
        assert cluster.connect(3).pipeline(*LOOK) == AFTER


@pytest.mark.parametrize("step", LATER_STEPS)
@pytest.mark.parametrize("by_tables", [False, True])
def test_the_only_replicas_of_other_parts_leave(step, by_tables):
    with changing("aaa", by_tables=by_tables, replication=1, partitions=PARTITIONS) as cluster:
        stop, replies = stop_before(cluster, step, client := prepare(cluster), ORDER)
        before = replicas(cluster)
        leave(cluster, 1)
        leave(cluster, 2)
        assert replicas(cluster) != before
        assert outcome(cluster, stop, replies) == REPLY
        assert client.pipeline(*LOOK) == AFTER


@pytest.mark.parametrize("step", LATER_STEPS)
@pytest.mark.parametrize("replication", [1, 3])
def test_the_home_leaves_with_the_node_of_the_client(step, replication):
    """Nobody meets the marks, so the new replicas have to find the parts by themselves."""
    with changing("aaaa", replication=replication, partitions=PARTITIONS) as cluster:
        node = cluster.replicas_of("a")[0]
        stop, _ = stop_before(cluster, step, prepare(cluster, node), ORDER)
        assert cluster.epochs.readable(stop.header.home)[0] == node
        leave(cluster, node)
        cluster.machines[node].retire()
        cluster.wait_until(lambda: not held_parts(cluster))
        other = cluster.connect((node + 1) % 4)
        assert other.pipeline(*LOOK) == (AFTER if step == Step.COMMIT else BEFORE)
        assert other.took_ms < 200


@pytest.mark.sampled
@pytest.mark.parametrize("flush", ["FLUSHDB", "FLUSHALL"])
@pytest.mark.parametrize(("step", "commands", "reply", "left"), [
    *[(step, ORDER, [-3, 3, 1, 1], [b"-3", b"3", 1, 1]) for step in (Step.CHECK, Step.DECIDE)],
    (Step.COMMIT, ORDER, REPLY, EMPTY), (Step.VALIDATE, LOOK, EMPTY, EMPTY)])
def test_a_flush_comes_before_all_of_it_or_after(flush, step, commands, reply, left):
    with five_nodes() as cluster:
        stop, replies = stop_before(cluster, step, client := prepare(cluster), commands)
        cluster.connect(1).call(flush)
        assert outcome(cluster, stop, replies) == reply
        assert client.pipeline(*LOOK) == left
        cluster.wait_ms(100)
        assert not held_parts(cluster)
