"""Disks that take no write at all, not even a vote, stop no more than they do in one slot."""

import pytest

from cluster.errors import WriteRefused
from cluster.standing.handover import DISK_FAILED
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
from tests.resp_kv.routing.across.five_nodes import begin, five_nodes, multi, stop_before

FAILED = "MISCONF writes are refused: writing the log failed. Reads go on"


class FailedLog:
    """Stands in for a store's DiskSpace, and refuses everything."""

    def room(self, weight=0):
        raise WriteRefused(FAILED)

    admit_addition = admit_removal = admit_upkeep = admit_step = room

    def has_spare_room(self):
        return False

    invites_upkeep = has_spare_room


@pytest.fixture
def cluster():
    with five_nodes() as made:
        yield made


def fail_writes(cluster, nodes, has_failed=True):
    for node in nodes:
        store = cluster.machines[node].node.store
        store.space = FailedLog()
        store.is_full = has_failed


def depose_leader(cluster, key):
    """Leave a key's replicas unable to elect one."""
    cluster.wait_ms(300)
    fail_writes(cluster, cluster.replicas_of(key))
    with pytest.raises(ReplyError):
        cluster.connect(0).call("INCR", f"{{{key}}}other")


@pytest.mark.sampled
@pytest.mark.parametrize("step", [Step.HOLD, *LATER_STEPS])
@pytest.mark.parametrize("rank", [0, 1])
def test_one_disk_fails_between_two_steps(cluster, step, rank):
    stop, replies = stop_before(cluster, step, client := prepare(cluster), ORDER)
    victim = cluster.epochs.readable(stop.requests[0].partition)[rank]
    fail_writes(cluster, [victim])
    cluster.machines[victim].disk.error = FAILED
    assert outcome(cluster, stop, replies) == REPLY
    assert client.pipeline(*LOOK) == AFTER


def test_reads_and_watches_need_no_leader(cluster):
    client = prepare(cluster)
    depose_leader(cluster, "c")
    assert client.pipeline(*multi("LLEN c", "GET {c}other")) == [100, None]
    assert client.pipeline(*LOOK) == BEFORE
    client.call("WATCH", "a", "c")
    assert client.pipeline(*LOOK) == BEFORE


def test_a_read_without_a_leader_does_not_pass_a_mark(cluster):
    stop_before(cluster, Step.COMMIT, prepare(cluster), ORDER)
    cluster.wait_ms(300)
    fail_writes(cluster, range(5))
    for key in "abcd":
        depose_leader(cluster, key)
    with pytest.raises(ReplyError, match=r"^TIMEOUT"):
        cluster.connect(1).pipeline(*LOOK)


@pytest.mark.parametrize("step", [Step.DECIDE, Step.COMMIT])
@pytest.mark.parametrize("is_brief", [True, False])
def test_a_refused_commit_is_sent_again_while_there_is_time(cluster, step, is_brief):
    stop, replies = stop_before(cluster, step, prepare(cluster), ORDER)
    fail_writes(cluster, range(5))
    if is_brief:
        cluster.loop.call_later(1500, fail_writes, cluster, range(5), False)
        assert outcome(cluster, stop, replies) == REPLY
    else:
        began_ms = cluster.loop.now_ms
        assert "may still take effect" in str(outcome(cluster, stop, replies))
        assert cluster.loop.now_ms - began_ms < 4 * cluster.options.write_ms


@pytest.mark.parametrize(("silence_ms", "is_done"), [(700, True), (1500, False)])
def test_a_failed_disk_leaves_a_write_to_the_other_replicas_although_they_are_silent(
        cluster, silence_ms, is_done):
    victim, *others = cluster.replicas_of("a")
    client, asking = cluster.connect(victim), cluster.connect(victim)
    for node in others:
        cluster.machines[node].pause(silence_ms)
    begin(asking, [["SET", "{a}other", 1]])                # so that they owe an answer
    cluster.wait_ms(600)
    fail_writes(cluster, [victim])
    cluster.machines[victim].disk.error = FAILED
    replies = begin(client, [["INCR", "a"]])
    cluster.wait_until(lambda: replies)
    assert str(replies[0]) == ("1" if is_done else DISK_FAILED)
    cluster.wait_ms(silence_ms)
    assert client.call("INCR", "a") == 1 + is_done
