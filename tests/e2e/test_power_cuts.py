"""A node that may have lost acknowledged writes vouches for nothing until it has caught up.

These clusters choose `appendfsync everysec`, with which a power cut loses writes. test_snapshots.py and
test_remount.py have the same faults with the default.
"""

import json
import shutil

import pytest
import redis

from resp_kv.shell.storage.own_files import UNSYNCED_FILE
from tests.e2e import forking
from tests.e2e.bad_disk import BadDisk
from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted, reached_by, texts
from tests.e2e.conftest import long_cases
from tests.e2e.damage.rig import await_mending, scrub_now, settle
from tests.e2e.power_cut import PowerCut, reboot
from tests.e2e.server import eventually
from tests.rot import blocks_with, flip, tables_in

SUSPECT = "may have lost its latest writes"
EVERYSEC = (*FEW_PARTITIONS, "--appendfsync", "everysec")
KEYS = [f"lock:{number}" for number in range(40)]


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path, *EVERYSEC) as made:
        yield made


def take_locks(node, database):
    """Return how many locks the node has granted. One that it cannot answer for yet is asked for again."""
    def answer(key):
        try:
            return [client.set(key, "mine", nx=True)]
        except redis.ResponseError:
            return None

    client = node.client(db=database)
    return sum(bool(eventually(lambda key=key: answer(key))[0]) for key in KEYS)


def has_caught_up(node):
    counts = node.client().info("cluster")
    return counts.get("repair_partitions_refilling") == 0 and counts["commit_logs_without_vote"] == 0


def is_verified(node):
    shown = texts(node.client().execute_command("KV.REPAIR"))
    return not any(shown[f"partitions_{state}"] for state in ("waiting", "comparing", "unverified"))


def tool(node, *words):
    return forking.run(*words, "--at", f"{node.host}:{node.port}")


def lose_locks(cluster):
    """Only node 2 has the locks afterwards. The others are down. Return the databases with the locks."""
    databases = 0, cluster.whole_database_of(0)
    assert cluster[1].stop() == 0
    cluster.wait_for_loss(1)
    cut = PowerCut(cluster[0])
    assert [take_locks(cluster[0], database) for database in databases] == [len(KEYS)] * 2
    cut.strike()
    return databases


def test_no_lock_is_granted_twice_after_the_leader_has_lost_power(cluster):
    databases = lose_locks(cluster)
    cluster.mend()
    assert [take_locks(node, database) for node in cluster.nodes for database in databases] == [0] * 6
    assert SUSPECT in cluster[0].log and SUSPECT not in cluster[1].log
    eventually(lambda: has_caught_up(cluster[0]))
    cluster.kill(2)
    assert [take_locks(cluster[0], database) for database in databases] == [0, 0]


@pytest.mark.long
def test_the_others_wait_for_the_node_that_knows_until_an_operator_gives_it_up(cluster):
    _, whole = lose_locks(cluster)
    cluster.kill(2)
    for _ in ("the first start", "a start after a mere kill"):
        cluster[0].start()
        if cluster[1] not in cluster.running():
            cluster[1].start()
        eventually(lambda: cluster[0].client().info("cluster").get("repair_partitions_held_up") == 32)
        for node in cluster.running():
            eventually(lambda node=node: "down" in str(node.client().execute_command("KV.NODES")))
            with pytest.raises(redis.ResponseError, match="NOQUORUM"):
                node.client(db=whole).set(KEYS[0], "mine", nx=True)
        assert "repair --accept-loss" in tool(cluster[1], "status").stdout
        cluster.kill(0)
    cluster[0].start()
    eventually(lambda: cluster[0].client().info("cluster").get("repair_partitions_held_up") == 32)
    eventually(lambda: reached_by(cluster[0].client()) == {cluster[0].port, cluster[1].port})
    assert json.loads(tool(cluster[1], "repair", "--accept-loss", "--json").stdout)["released"] == 32
    assert json.loads(tool(cluster[1], "repair", "--accept-loss", "--json").stdout)["released"] == 0
    assert take_locks(cluster[1], whole) == len(KEYS)
    eventually(lambda: has_caught_up(cluster[0]))
    cluster.mend()
    assert take_locks(cluster[2], whole) == 0


@pytest.mark.long
def test_removing_the_node_that_knows_lets_the_others_go_on(cluster):
    name = cluster[2].client().cluster("MYID")
    _, whole = lose_locks(cluster)
    cluster.kill(2)
    for number in (0, 1):
        cluster[number].start()
    eventually(lambda: accepted(lambda: cluster[1].client().execute_command("KV.REMOVE", name, "FORCE")))
    assert take_locks(cluster[1], whole) == len(KEYS)


def test_all_replicas_merge_after_all_have_lost_power(cluster):
    databases = 0, cluster.whole_database_of(0)
    cuts = [PowerCut(cluster[0]), PowerCut(cluster[1])]
    assert [take_locks(cluster[0], database) for database in databases] == [len(KEYS)] * 2
    cluster.catch_up()
    cuts.append(PowerCut(cluster[2]))
    for cut in cuts:
        cut.strike()
    cluster.mend()
    assert [take_locks(node, database) for node in cluster.nodes for database in databases] == [0] * 6
    for node in cluster.nodes:
        assert SUSPECT in node.log
        eventually(lambda node=node: has_caught_up(node))


@pytest.mark.long
def test_suspect_nodes_and_a_damaged_one_do_not_wait_for_each_other(cluster):
    """The lost block spans partitions without any key, so the others have no records to show for those."""
    values = {f"{{{tag}}}{number}": b"%d" % number * 100 for tag in "ab" for number in range(300)}
    client, middle = cluster[0].client(), (8000).to_bytes(2, "big")
    client.mset(values)
    settle(cluster.nodes)
    for node in cluster.nodes:
        node.client().execute_command("KV.REPAIR", "ALL")
        eventually(lambda node=node: is_verified(node))
    [block] = [block for block in blocks_with(cluster[0].data, bool)
               if block.range[0] < middle < block.range[1]]
    for node in cluster.nodes[1:]:
        node.kill()
        reboot(node)
    block.spoil()
    scrub_now(cluster[0])
    cluster.mend()
    await_mending(cluster[0], block)
    eventually(lambda: all(map(has_caught_up, cluster.nodes)))
    for node in cluster.nodes:
        assert node.client().mget(values) == list(values.values())


@pytest.mark.long
def test_a_salvaged_member_is_suspect(cluster):
    take_locks(cluster[0], 0)
    node, salvaged = cluster[0], cluster[0].folder / "salvaged"
    assert node.stop() == 0
    flip(tables_in(node.data)[0], 100)
    done = forking.run("check", node.data, "--salvage", salvaged)
    assert "were lost" in done.stderr
    shutil.rmtree(node.data)
    salvaged.rename(node.data)
    cluster.start(0)
    assert f"its folder was salvaged, so this node {SUSPECT}" in node.log
    eventually(lambda: has_caught_up(node))
    assert take_locks(node, 0) == 0


def test_a_stop_that_cannot_write_its_table_has_lost_nothing(cluster):
    disk = BadDisk(cluster[0].data)
    assert cluster[0].stop() == 0
    cluster[0].start(env=disk.environment)
    cluster.wait_for("ok")
    take_locks(cluster[0], 0)
    disk.fail("write", suffix=".sst")
    cluster[0].stop()
    assert "could not flush everything" in cluster[0].log
    reboot(cluster[0])
    cluster.start(0)
    assert SUSPECT not in cluster[0].log


@pytest.mark.parametrize("ending", ["kill", "always from now on", *long_cases("stop and reboot", "always")])
def test_a_node_that_has_lost_nothing_makes_a_majority_at_once(cluster, ending):
    whole = cluster.whole_database_of(0)
    if ending == "always":
        assert cluster[0].stop() == 0
        cluster.start(0, "--appendfsync", "always")
    assert take_locks(cluster[0], whole) == len(KEYS)
    cluster.catch_up()
    if ending == "always from now on":
        cluster[0].client().config_set("appendfsync", "always")
        eventually(lambda: not (cluster[0].data / UNSYNCED_FILE).exists())
    cluster.kill(2)
    if ending == "stop and reboot":
        assert cluster[0].stop() == 0
    else:
        cluster.kill(0)
    if ending != "kill":
        reboot(cluster[0])
    cluster[0].start()
    assert take_locks(cluster[0], whole) == 0 and SUSPECT not in cluster[0].log


@pytest.mark.long
def test_leaving_appendfsync_always_counts_at_once(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS) as cluster:
        cluster[0].client().config_set("appendfsync", "everysec")
        PowerCut(cluster[0]).strike()
        cluster.start(0)
        assert SUSPECT in cluster[0].log


@pytest.mark.parametrize("ending", [*long_cases("kill"), "stop"])
def test_the_start_after_a_failed_fsync_is_suspect(cluster, ending):
    disk = BadDisk(cluster[0].data)
    assert cluster[0].stop() == 0
    cluster[0].start(env=disk.environment)
    cluster.wait_for("ok")
    disk.fail("sync")
    take_locks(cluster[1], 0)
    eventually(lambda: "fsync of the log failed" in cluster[0].log)
    eventually(lambda: not (cluster[0].data / UNSYNCED_FILE).read_bytes())     # emptied after that line
    disk.mend()
    getattr(cluster[0], ending)()
    cluster.start(0)
    assert f"an fsync has failed, so this node {SUSPECT}" in cluster[0].log
    eventually(lambda: has_caught_up(cluster[0]) and (cluster[0].data / UNSYNCED_FILE).read_bytes())


def test_a_cluster_of_one_goes_on(tmp_path):
    with Cluster(tmp_path, *EVERYSEC, nodes=1) as cluster:
        assert take_locks(cluster[0], 1) == len(KEYS)
        PowerCut(cluster[0]).strike()
        cluster.start(0)
        assert cluster[0].client(db=1).exists(*KEYS) == len(KEYS)
