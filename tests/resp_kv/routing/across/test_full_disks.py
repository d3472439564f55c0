"""Full disks hold no new key, and release all that they hold."""

import pytest

from cluster.versions.version import Version
from resp_kv.routing.across.parts import Step
from tests.resp_kv.rig import ReplyError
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
    stored_bytes,
)
from tests.resp_kv.routing.across.five_nodes import begin, five_nodes, multi, stop_before


@pytest.fixture
def cluster():
    with five_nodes(keeps_reserve=True, can_spare=False) as made:
        yield made


def fill(cluster, nodes=range(5)):
    for node in nodes:
        cluster.machines[node].fill_disk(True)


def test_a_refused_transaction_takes_nothing_of_the_reserve(cluster):
    client = prepare(cluster)
    client.pipeline(*LOOK)
    client.pipeline(*multi("GET x", "GET y"))
    cluster.wait_ms(100)                   # a replica that missed a write would catch up later
    fill(cluster)
    before = stored_bytes(cluster)
    for commands in ORDER, multi("SET x 1", "SET y 1"), multi("DEL a", "GET b", "SET x 1"):
        with pytest.raises(ReplyError, match=r"^MISCONF"):
            client.pipeline(*commands)
    assert stored_bytes(cluster) == before
    assert client.pipeline(*LOOK) == BEFORE


@pytest.mark.parametrize("ranks", [(0, 1), (1, 2)])
def test_one_full_partition_leaves_no_key_held(cluster, ranks):
    client = prepare(cluster)
    fill(cluster, [cluster.replicas_of("a")[rank] for rank in ranks])
    for _ in range(2):                     # before the nodes have heard of it, and after
        with pytest.raises(ReplyError, match="MISCONF"):
            client.pipeline(*ORDER)
        assert client.pipeline(*LOOK) == BEFORE
        cluster.wait_ms(500)
    assert not held_parts(cluster)


@pytest.mark.parametrize("step", LATER_STEPS)
@pytest.mark.parametrize("ranks", [(0,), (1, 2), (0, 1, 2)])
def test_disks_fill_between_two_steps(cluster, step, ranks):
    stop, replies = stop_before(cluster, step, client := prepare(cluster), ORDER)
    fill(cluster, [cluster.replicas_of("c")[rank] for rank in ranks])
    cluster.wait_ms(300)
    assert outcome(cluster, stop, replies) == REPLY
    assert client.pipeline(*LOOK) == AFTER


@pytest.mark.parametrize(("step", "expected"), [(Step.DECIDE, BEFORE), (Step.COMMIT, AFTER)])
def test_full_nodes_end_the_attempt_of_a_dead_one(cluster, step, expected):
    stop_before(cluster, step, prepare(cluster), ORDER)
    fill(cluster)
    cluster.machines[0].crash(powerless=False)
    other = cluster.connect(1)
    assert other.pipeline(*LOOK) == expected
    assert other.took_ms < 2000
    cluster.wait_until(lambda: not any(one.node.whole.replica.open_parts for one in cluster.machines[1:]))


def test_full_nodes_clear_the_marks_of_lost_parts(cluster):
    stop_before(cluster, Step.CHECK, prepare(cluster), ORDER)
    cluster.wait_ms(100)
    for machine in cluster.machines:
        replica = machine.node.whole.replica
        for key, (hlc, *_) in list(replica.open_parts.items()):
            replica.apply_all([Version(key, hlc + 1, 2, tombstone=True)])
    assert not held_parts(cluster)
    fill(cluster)
    assert cluster.connect(1).pipeline(*LOOK) == BEFORE


def test_each_replica_keeps_room_for_what_a_commit_will_write(cluster):
    def weights():
        cluster.wait_ms(100)
        return [cluster.machines[node].node.whole.logs.full_disks.held_weight()
                for node in cluster.replicas_of("a")]

    stop, replies = stop_before(cluster, Step.CHECK, prepare(cluster), multi("SETRANGE a 99999 x", "INCR b"))
    assert min(weights()) > 100_000
    assert outcome(cluster, stop, replies) == [100_000, 11]
    assert weights() == [0] * 3


def test_reads_watches_and_deletes_go_on(cluster):
    client = prepare(cluster)
    fill(cluster)
    client.call("WATCH", "a", "b", "d")
    assert client.pipeline(*LOOK) == BEFORE
    client.call("WATCH", "a", "b", "d")
    assert client.pipeline(*multi("DEL a d", "GET b", "LPOP c")) == [1, b"10", b"0"]
    refused = begin(cluster.connect(0), multi("SET x 1", "SET y 1"))
    assert client.pipeline(*multi("UNLINK b", "DEL c")) == [1, 1]
    cluster.wait_until(lambda: refused)
    assert "MISCONF" in str(refused[0])
    assert client.call("EXISTS", *"abcdxy") == 0


@pytest.mark.parametrize("other", ["x", "{a}x"], ids=["across slots", "one slot"])
def test_a_set_that_most_replicas_have_refused_aborts_no_transaction(cluster, other):
    """That SET may never take effect, and no order would then explain the nil."""
    leader, *followers = cluster.replicas_of("a")
    client = cluster.connect(leader)
    client.call("INCR", "a")
    client.call("WATCH", "a")
    fill(cluster, followers)
    cluster.wait_ms(200)
    with pytest.raises(ReplyError, match="may still take effect"):
        cluster.connect(followers[0]).call("SET", "a", 5)
    with pytest.raises(ReplyError, match=r"^MISCONF"):
        client.pipeline(*multi("SET a 2", f"SET {other} 2"))
