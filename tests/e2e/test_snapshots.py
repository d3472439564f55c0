"""A member that starts from an older copy of its folder counts only once it has caught up.

Node 1 is restored. Node 0 is the witness, which has the locks, and node 2 has missed them.
"""

import shutil

import pytest
import redis

from resp_kv.shell.identity import Identity
from resp_kv.shell.rollback.heard import FILE as HEARD_FILE
from resp_kv.shell.rollback.heard import positions_in
from resp_kv.shell.storage import own_files
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import long_cases
from tests.e2e.power_cut import PowerCut, reboot
from tests.e2e.server import eventually
from tests.e2e.test_backup import run
from tests.e2e.test_power_cuts import KEYS, SUSPECT, has_caught_up, take_locks

OLDER_COPY = f"its folder is an older copy, so this node {SUSPECT}"
WITNESS, RESTORED, STALE = range(3)


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS) as made:
        yield made


def stop_the_stale_node(cluster):
    assert cluster[STALE].stop() == 0
    cluster.wait_for_loss(STALE)


def lose_locks(cluster):
    """Only the witness runs afterwards. No other node has the locks, or has heard of a later position."""
    stop_the_stale_node(cluster)
    snapshot = PowerCut(cluster[RESTORED])
    assert take_locks(cluster[RESTORED], 0) == len(KEYS)
    snapshot.strike()


def heard_by(witness, node):
    return positions_in((witness.data / HEARD_FILE).read_bytes())[Identity(node.data, renews=False).node_id]


def await_suspect_start(node):
    eventually(lambda: OLDER_COPY in node.log)
    node.wait_until_up()


def check_recovery(cluster):
    """No lock is granted twice, and the restored node counts again in the end."""
    await_suspect_start(cluster[RESTORED])
    cluster.mend()
    assert [take_locks(cluster[number], 0) for number in (RESTORED, STALE)] == [0, 0]
    eventually(lambda: has_caught_up(cluster[RESTORED]))
    assert cluster[RESTORED].log.count(OLDER_COPY) == 1
    assert SUSPECT not in cluster[WITNESS].log + cluster[STALE].log
    cluster.kill(WITNESS)
    assert take_locks(cluster[STALE], 0) == 0


def test_a_witness_that_was_killed_and_answers_last_is_heard_first(cluster):
    lose_locks(cluster)
    cluster.kill(WITNESS)
    cluster[RESTORED].start()
    cluster[STALE].start(wait=False)
    eventually(lambda: cluster[STALE].log.count("bus: ready") == 2)
    cluster[WITNESS].start(wait=False)
    cluster[STALE].wait_until_up()
    assert take_locks(cluster[STALE], 0) == 0
    check_recovery(cluster)


@pytest.mark.long
def test_without_any_evidence_the_locks_are_granted_twice(cluster):
    """The other tests can fail, and any majority serves."""
    lose_locks(cluster)
    cluster.kill(WITNESS)
    cluster[RESTORED].start()
    cluster[STALE].start()
    assert take_locks(cluster[STALE], 0) == len(KEYS)
    assert SUSPECT not in cluster[RESTORED].log


@pytest.mark.parametrize("writer", [RESTORED, *long_cases(WITNESS)])
def test_a_snapshot_that_is_one_write_old(cluster, writer):
    stop_the_stale_node(cluster)
    take_locks(cluster[writer], 0)
    client = cluster[writer].client()
    snapshot = PowerCut(cluster[RESTORED])
    assert client.set("the last", "mine", nx=True)
    snapshot.strike()
    cluster[RESTORED].start()
    check_recovery(cluster)
    assert cluster[STALE].client().get("the last") == b"mine"


@pytest.mark.parametrize("policy", ["everysec", *long_cases("always")])
def test_a_copy_of_the_stopped_node_is_put_back_some_starts_later(cluster, policy):
    """There is no reboot, and the copy has forgotten generations that the others know."""
    node, copy = cluster[RESTORED], cluster[RESTORED].folder / "copy"
    assert node.stop() == 0
    shutil.copytree(node.data, copy, ignore=shutil.ignore_patterns("kv-reserve", "kv-spares"))
    node.start()
    node.kill()
    cluster.start(RESTORED, "--appendfsync", policy)
    stop_the_stale_node(cluster)
    eventually(lambda: heard_by(cluster[WITNESS], node).generation == 3)
    assert take_locks(node, 0) == len(KEYS)
    assert node.stop() == 0
    shutil.rmtree(node.data)
    copy.rename(node.data)
    node.start()
    check_recovery(cluster)


@pytest.mark.long
def test_a_witness_that_returns_late_is_believed_although_the_node_has_written_more(cluster):
    lose_locks(cluster)
    cluster.kill(WITNESS)
    cluster[RESTORED].start()
    cluster[STALE].start()
    cluster.wait_for("ok")
    client = cluster[RESTORED].client()
    assert [client.incr("meanwhile") for _ in range(500)][-1] == 500
    cluster[WITNESS].start()
    check_recovery(cluster)
    assert cluster[RESTORED].client().get("meanwhile") == b"500"


@pytest.mark.long
def test_a_kill_before_it_has_caught_up_does_not_end_the_suspicion(cluster):
    lose_locks(cluster)
    cluster[RESTORED].start()
    await_suspect_start(cluster[RESTORED])
    cluster.wait_for("ok")
    cluster.kill(RESTORED)
    cluster.kill(WITNESS)
    cluster[RESTORED].start()
    cluster[STALE].start()
    eventually(lambda: cluster[RESTORED].client().info("cluster").get("repair_partitions_held_up") == 32)
    with pytest.raises(redis.ResponseError):
        cluster[STALE].client().set(KEYS[0], "mine", nx=True)
    cluster.mend()
    assert take_locks(cluster[STALE], 0) == 0


@pytest.mark.long
def test_any_of_five_nodes_is_a_witness_and_one_that_comes_later_causes_no_second_start(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS, nodes=5) as cluster:
        snapshot = PowerCut(cluster[RESTORED])
        assert take_locks(cluster[RESTORED], 0) == len(KEYS)
        for number in 0, 2, 3:
            cluster.kill(number)
        snapshot.strike()
        cluster[RESTORED].start()
        await_suspect_start(cluster[RESTORED])
        cluster.mend()
        eventually(lambda: has_caught_up(cluster[RESTORED]))
        assert cluster[RESTORED].log.count("starting again") == 1


def restore_from_backup(cluster, folder):
    run("backup", folder, "--at", f"127.0.0.1:{cluster[0].port}")
    return lambda node: run("restore", folder, node.data, "--node", f"127.0.0.1:{node.port}")


def restore_from_checkpoint(cluster, folder):
    for node in cluster.nodes:
        node.client().save()
        shutil.copytree(node.data / "checkpoint", folder / str(node.port))
    return lambda node: (folder / str(node.port)).rename(node.data)


@pytest.mark.parametrize("prepare", [restore_from_backup, *long_cases(restore_from_checkpoint)])
def test_a_restored_folder_waits_although_no_witness_is_reachable(cluster, tmp_path, prepare):
    restore, node = prepare(cluster, tmp_path / "copies"), cluster[RESTORED]
    stop_the_stale_node(cluster)
    assert take_locks(node, 0) == len(KEYS)
    cluster.kill(WITNESS)
    cluster.kill(RESTORED)
    shutil.rmtree(node.data)
    (cluster[STALE].data / HEARD_FILE).unlink()        # it may have heard a report after the copy
    restore(node)
    node.start()
    cluster[STALE].start()
    eventually(lambda: node.client().info("cluster").get("repair_partitions_held_up") == 32)
    with pytest.raises(redis.ResponseError):
        cluster[STALE].client().set(KEYS[0], "mine", nx=True)
    for number in RESTORED, STALE:
        with pytest.raises(redis.ResponseError, match="NOQUORUM"):
            cluster[number].client().function_flush()
    cluster[WITNESS].start()
    await_suspect_start(node)
    cluster.mend()
    eventually(lambda: has_caught_up(node))
    assert [take_locks(cluster[number], 0) for number in (RESTORED, STALE)] == [0, 0]


@pytest.mark.long
@pytest.mark.parametrize("prepare", [restore_from_backup, restore_from_checkpoint])
def test_a_cluster_that_is_restored_entirely_serves_and_changes_its_topology(cluster, tmp_path, prepare):
    assert take_locks(cluster[0], 0) == len(KEYS)
    restore = prepare(cluster, tmp_path / "copies")
    cluster[0].client().flushall()
    for node in cluster.nodes:
        node.kill()
        shutil.rmtree(node.data)
    for node in cluster.nodes:
        restore(node)
    cluster.mend()
    assert take_locks(cluster[0], 0) == 0
    eventually(lambda: all(map(has_caught_up, cluster.nodes)))
    address = f"127.0.0.1:{cluster[0].port}"
    run("cluster", "weight", address, 2, "--watch", "--at", address)
    cluster.kill(WITNESS)
    assert take_locks(cluster[STALE], 0) == 0


def test_a_checkpoint_stays_marked_when_a_tool_opens_it(make_node, tmp_path):
    node = make_node("--cluster-enabled", "yes", *FEW_PARTITIONS)
    take_locks(node, 0)
    node.client().save()
    run("check", node.data / "checkpoint", "--salvage", tmp_path / "salvaged")
    run("clock", node.data / "checkpoint")
    for folder in tmp_path / "salvaged", node.data / "checkpoint":
        assert (folder / own_files.UNSYNCED_FILE).read_bytes() == own_files.RESTORED


def test_two_of_three_serve_without_suspicion_after_all_have_lost_power(cluster):
    assert take_locks(cluster[0], 0) == len(KEYS)
    for node in cluster.nodes:
        node.kill()
        reboot(node)
    for node in cluster.nodes[1:]:
        node.start(wait=False)
    for node in cluster.nodes[1:]:
        node.wait_until_up()
        assert take_locks(node, 0) == 0
    cluster.mend()
    assert not any(SUSPECT in node.log or "starting again" in node.log for node in cluster.nodes)
