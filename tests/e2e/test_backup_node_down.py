"""Backups of a cluster that lacks a node, and every way to restore them."""

import contextlib
import json
import shutil
import subprocess

import pytest

from cluster.placement.document import from_json
from resp_kv.cli.backups.node_copy import NodeCopy
from resp_kv.cli.backups.points import written
from tests.e2e.bad_disk import BadDisk
from tests.e2e.cluster import Cluster, accepted
from tests.e2e.local_cluster import LocalCluster
from tests.e2e.power_cut import reboot
from tests.e2e.server import eventually
from tests.e2e.test_backup import pass_time, run
from tests.e2e.test_backup_periods import KEYS, at, write_all
from tests.e2e.test_power_cuts import has_caught_up

OPTIONS = ("--cluster-partitions", "8", "--log-keep-bytes", "1gb")


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path, *OPTIONS) as made:
        yield made


def address(node):
    return f"127.0.0.1:{node.port}"


def lose(cluster, number):
    cluster.kill(number)
    cluster.wait_for_loss(number)


def listed(backups):
    return json.loads(run("backup", backups, "--list", "--json"))


def assert_holds(connect, value, rounds):
    for database in 0, 1:
        client = connect(db=database)
        found = eventually(lambda client=client: accepted(lambda: client.mget(*KEYS, "rounds")))
        assert found == [value] * len(KEYS) + [b"%d" % rounds]


def test_a_flushall_is_undone_in_place_and_the_old_folder_is_refused(cluster, tmp_path):
    backups, absent = tmp_path / "backups", cluster[2]
    write_all(cluster, "first")
    run("backup", backups, *at(cluster))
    lose(cluster, 1)                       # so that one node of the backup lacks these writes at that time
    then = write_all(cluster, "wanted")
    cluster.start(1)
    cluster.flush()
    cluster.catch_up()
    lose(cluster, 2)
    said = run("backup", backups, *at(cluster), "--keep", 1)
    assert address(absent) in said and "below a majority" in said and "through fallbacks" in said
    assert [row["missing"] for row in listed(backups)] == [[], [address(absent)]]

    def restore(member):
        member.kill()
        member.data.rename(member.folder / "old")
        said = run("restore", backups, member.data, "--time", then, "--node", address(member))
        assert address(absent) in said

    restore(cluster[0])
    restore(cluster[1])
    cluster[0].start()
    cluster.start(1)
    absent.start()
    eventually(lambda: "belongs to cluster" in absent.log)
    run("repair", "--accept-loss", *at(cluster))
    eventually(lambda: has_caught_up(cluster[0]) and has_caught_up(cluster[1]))
    assert_holds(cluster[1].client, b"wanted", 2)
    assert "does not belong to this cluster" in run("backup", tmp_path / "others", *at(cluster))

    restore(absent)
    cluster.start(2)
    eventually(lambda: has_caught_up(absent))
    assert json.loads(run("backup", backups, *at(cluster), "--keep", 1, "--json"))["forgotten"] == 2
    lose(cluster, 0)
    assert_holds(absent.client, b"wanted", 2)
    assert absent.client(db=1).incr("rounds") == 3


@pytest.mark.long
@pytest.mark.parametrize("nodes", [3, pytest.param(5, marks=pytest.mark.long)])
def test_a_node_dies_during_the_backup_and_is_refilled_in_a_copy(tmp_path, monkeypatch, nodes):
    backups, store = tmp_path / "backups", NodeCopy.store
    with Cluster(tmp_path, *OPTIONS, nodes=nodes) as cluster:
        write_all(cluster, "value")
        monkeypatch.setattr(NodeCopy, "store", lambda *args: cluster.kill(0) or store(*args))
        assert json.loads(run("backup", backups, *at(cluster), "--json"))["missing"] == [address(cluster[0])]
    with contextlib.ExitStack() as afterwards:
        copy = afterwards.push(LocalCluster(tmp_path / "copy", nodes=nodes))
        run("restore", backups, copy.folder, "--port", copy.port)
        for number in copy.numbers:
            document = from_json((copy.folder / f"node-{number}/cluster.json").read_bytes())
            assert {member.port for member in document.members} == set(map(copy.port_of, copy.numbers))
        copy.run()
        for number in copy.numbers:
            client = copy.client(number)
            eventually(lambda client=client: client.info("cluster")["repair_partitions_refilling"] == 0)
        client.execute_command("KV.CONSISTENCY", "READ", "ALL")
        assert client.mget(KEYS) == [b"value"] * len(KEYS)
        assert copy.client(1, db=1).incr("rounds") == 2


@pytest.mark.long
def test_a_bad_disk_and_then_a_silent_node_take_no_period_away(cluster, node, tmp_path, monkeypatch):
    backups, disk, read = tmp_path / "backups", BadDisk(cluster[2].data), NodeCopy.read
    assert cluster[2].stop() == 0
    cluster[2].start(env=disk.environment)
    cluster.wait_for("ok")
    run("backup", backups, *at(cluster))
    write_all(cluster, "first")
    disk.fail("write", suffix=".sst")
    assert f"missing: {address(cluster[2])} has a bad disk" in run("backup", backups, *at(cluster))
    cluster.kill(2)
    cluster.start(2)
    then = write_all(cluster, "wanted")
    write_all(cluster, "last")
    monkeypatch.setattr("resp_kv.cli.backups.node_copy.SILENCE_S", 5)
    monkeypatch.setattr("resp_kv.cli.backups.taking.PROBE_EVERY_S", 0.5)

    def read_from_frozen(copy, *args):
        if copy.address == address(cluster[1]):
            cluster.freeze(1)
        return read(copy, *args)

    monkeypatch.setattr(NodeCopy, "read", read_from_frozen)
    assert f"missing: {address(cluster[1])}" in run("backup", backups, *at(cluster))
    assert listed(backups)[2]["any_time_since"]
    run("restore", backups, "--time", then, "--to", f"redis://{address(node)}")
    assert_holds(node.client, b"wanted", 2)


def test_no_backup_without_a_majority_of_complete_replicas(cluster, tmp_path):
    backups = tmp_path / "backups"
    cluster[1].client().config_set("appendfsync", "everysec")      # so that a reboot makes it incomplete
    write_all(cluster, "value")
    cluster.kill(2)
    cluster.kill(1)
    said = run("backup", backups, *at(cluster), code=1)
    assert "8 of 8 partitions lack a majority" in said and address(cluster[1]) in said
    reboot(cluster[1])
    cluster[1].start()
    assert f"{address(cluster[1])} has not caught up" in run("backup", backups, *at(cluster), code=1)
    assert listed(backups) == []


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("redis-benchmark"), reason="redis-benchmark is not installed")
@pytest.mark.parametrize("down", [1, 0])
def test_a_cluster_under_redis_benchmark_goes_back_to_the_second_before_a_flushall(cluster, tmp_path, down):
    backups, client = tmp_path / "backups", cluster[0].client()
    with contextlib.ExitStack() as afterwards:
        for words in "-d 2000 -t set", "EXPIRE key:__rand_int__ 9000", "INCR counter":
            load = afterwards.enter_context(subprocess.Popen(
                f"redis-benchmark -p {cluster[0].port} -c 2 -r 200 -n 10000000 {words}".split(),
                stdout=subprocess.DEVNULL))
            afterwards.callback(load.kill)
        eventually(lambda: client.dbsize() == 201)
        run("backup", backups, *at(cluster))
        write_all(cluster, "wanted")
        least = int(client.get("counter"))
        then_ms = max(map(pass_time, cluster.clients()))
        eventually(lambda: pass_time(client) >= then_ms + 1000)
        most = int(client.get("counter"))
        cluster.flush()
    if down:
        lose(cluster, 2)
    run("backup", backups, *at(cluster))
    run("restore", backups, "--time", written(then_ms), "--to", f"redis://{address(cluster[0])}")
    assert_holds(cluster[1].client, b"wanted", 1)
    assert least <= int(client.get("counter")) <= most
    assert {client.strlen(f"key:{number:012}") for number in range(200)} == {2000}
    checked = json.loads(run("backup", backups, "--verify", "--name", listed(backups)[1]["name"], "--json"))
    assert [(each["kind"], len(each["missing"])) for each in checked["checks"]] == [
        ("period", down), ("backup", down)]
