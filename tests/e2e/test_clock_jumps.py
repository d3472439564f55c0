"""The system clock of one of three nodes is set wrong, and right again: clients notice nothing. Jumps
that all clocks share have tests at the end, and the simulator's scenario `clocks`.
"""

import struct
import time

import pytest

from cluster.members.clock_jumps import FILE
from cluster.members.system_time import FILE as REACHED_FILE
from resp_kv.cli.backups.points import written
from resp_kv.shell.durable_file import read_file
from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.load import Load
from tests.e2e.server import Node, eventually
from tests.e2e.shifted_clock import Clock

pytestmark = pytest.mark.slow
HOUR_MS = 3_600_000


@pytest.fixture
def clock(tmp_path):
    return Clock(tmp_path)


@pytest.fixture
def cluster(tmp_path, clock):
    with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as made:
        made[2].start(env=clock.environment)
        made.mend()
        yield made


def correction_ms(node):
    return int(node.client().info("cluster")["clock_correction_ms"])


def assert_unharmed(cluster, load):
    assert load.errors == [], cluster.logs
    for node in cluster.nodes:
        load.check(node.client())


def near(value, wanted, within=1500):
    return abs(value - wanted) <= within


@pytest.mark.parametrize("hours", [(1, -1, 0), pytest.param((1, 0, -1, 2, 0), marks=pytest.mark.long)])
def test_it_jumps_under_load(cluster, clock, hours):
    clients = [node.client() for node in cluster.nodes]
    with Load(cluster, writers=[0, 1, 2], readers=[2, 1, 0]) as load:
        for shift_ms in [each * HOUR_MS for each in hours]:
            load.go_on(100)
            clock.shift(shift_ms)
            load.go_on(100)
            assert near(correction_ms(cluster[2]), -shift_ms)
            for number, client in enumerate(clients):
                client.set(f"expiring:{number}", shift_ms, ex=100)
                assert all(90_000 < other.pttl(f"expiring:{number}") <= 101_000 for other in clients)
    assert_unharmed(cluster, load)


@pytest.mark.long
@pytest.mark.parametrize("shift_ms", [HOUR_MS, -HOUR_MS])
def test_it_starts_with_a_wrong_clock(cluster, clock, shift_ms):
    cluster.kill(2)
    clock.shift(shift_ms)
    cluster[2].start(wait=False, env=clock.environment)
    cluster[2].wait_until_up()
    cluster.wait_for("ok")
    assert near(correction_ms(cluster[2]), -shift_ms)
    patient = cluster[2].link()
    patient.ask(b"CONFIG", b"SET", b"timeout", b"100")
    with Load(cluster, writers=[0, 1, 2], readers=[2, 1, 0]) as load:
        load.go_on(150)
        assert patient.ask(b"PING") == b"+PONG\r\n"          # an hour ago is no idle time
        before_s, (seconds, microseconds), after_s = time.time(), cluster[2].client().time(), time.time()
        assert before_s - 1.5 <= seconds + microseconds / 1e6 <= after_s + 1.5
        clock.shift(0)
        load.go_on(100)
    eventually(lambda: correction_ms(cluster[2]) == 0)
    assert_unharmed(cluster, load)


@pytest.mark.long
def test_all_sleep_and_are_then_stepped(tmp_path, clock):
    with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as cluster:
        restart(cluster, clock)
        client = cluster[0].client()
        client.set("yesterday", 1, ex=3600)
        clock.shift(8 * HOUR_MS, slept_ms=8 * HOUR_MS)
        assert near(client.time()[0] * 1000, time.time() * 1000 + 8 * HOUR_MS, 60_000)
        assert client.get("yesterday") is None and client.set("today", 1, ex=3600)

        clock.shift(10 * HOUR_MS, slept_ms=8 * HOUR_MS)
        eventually(lambda: all(read_file(f"{node.data}/{FILE}") for node in cluster.nodes))
        restart(cluster, clock)
        assert cluster[0].client().get("today") == b"1"
        said = forking.run("status", "--json", "--at", f"127.0.0.1:{cluster[0].port}")
        assert "(2.0 h) ahead of the cluster's time, which will follow" in said.stdout, said


def test_all_are_set_back_while_they_run_and_while_they_are_stopped(tmp_path, clock):
    with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as cluster:
        restart(cluster, clock)
        let_key_expire(cluster[0].client())
        clock.shift(-HOUR_MS)
        assert cluster[0].client().set("login", 1, pxat=unix_ms(-HOUR_MS) + 600_000)
        eventually(lambda: all(node.client().info("cluster")["clock_shift_ms"] for node in cluster.nodes))
        check_time(cluster.nodes, -HOUR_MS)
        for node in cluster.nodes:
            assert node.stop() == 0
        clock.shift(-3 * HOUR_MS)
        restart(cluster, clock)
        eventually(lambda: all(node.client().info("cluster")["clock_shift_ms"] > 2 * HOUR_MS
                               for node in cluster.nodes))
        check_time(cluster.nodes, -3 * HOUR_MS)
        assert [correction_ms(node) for node in cluster.nodes] == pytest.approx([0] * 3, abs=500)
        for node in cluster.nodes:
            assert node.stop() == 0
        clock.shift(0)
        restart(cluster, clock)
        eventually(lambda: all(node.client().info("cluster")["clock_shift_ms"] < 60_000
                               for node in cluster.nodes))
        check_time(cluster.nodes, 0)


def test_a_single_node_follows_steps_in_the_same_way(tmp_path, clock):
    node = Node(tmp_path)
    node.start(env=clock.environment)
    try:
        let_key_expire(node.client())
        node.client().set("login", 1, ex=600)
        for shift_ms, stop in (-HOUR_MS, node.kill), (2 * HOUR_MS, node.kill), (-HOUR_MS, node.stop):
            clock.shift(shift_ms)
            check_time([node], shift_ms)
            stop()
            node.start(env=clock.environment)
            check_time([node], shift_ms)
        let_key_expire(node.client(), ttl_ms=1500)
        seen_ms = int(node.client().execute_command("KV.CLOCK")[b"time-ms"]) + HOUR_MS
        eventually(lambda: node.client().ping() and int(read_file(node.data / REACHED_FILE)) > seen_ms)
        node.kill()
        clock.shift(-3 * HOUR_MS)
        node.start(env=clock.environment)
        check_time([node], -3 * HOUR_MS)
        check_dump_and_backup(node, tmp_path, -3 * HOUR_MS)
    finally:
        node.kill()


def test_a_cluster_takes_over_the_shift_of_a_single_node(tmp_path, clock):
    with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as cluster:
        single = Node(cluster[0].folder)
        single.start(env=clock.environment)
        try:
            let_key_expire(single.client())
            clock.shift(-HOUR_MS)
            single.client().set("login", 1, ex=600)
        finally:
            single.stop()
        restart(cluster, clock)
        check_time(cluster.nodes, -HOUR_MS)


def unix_ms(shift_ms):
    return time.time_ns() // 1_000_000 + shift_ms


def let_key_expire(client, ttl_ms=1):
    client.set("expired", 1, px=ttl_ms)
    eventually(lambda: client.get("expired") is None)


def check_time(nodes, shift_ms):
    deadline_ms = unix_ms(shift_ms) + 300_000
    nodes[0].client().set("dated", 1, pxat=deadline_ms)
    for client in [node.client() for node in nodes]:
        assert near(client.time()[0] * 1000, unix_ms(shift_ms), 60_000)
        assert client.pexpiretime("dated") == deadline_ms and near(client.pttl("dated"), 300_000, 60_000)
        assert client.get("expired") is None and 400 < client.ttl("login") <= 601


def check_dump_and_backup(node, folder, shift_ms):
    def run(*words):
        done = forking.run(*map(str, words))
        assert done.returncode == 0, done
        return done.stdout

    client, at = node.client(), f"127.0.0.1:{node.port}"
    client.hset("hash", "field", 1)
    client.execute_command("HPEXPIREAT", "hash", unix_ms(0) + HOUR_MS, "FIELDS", 1, "field")
    client.set("dated", 1, pxat=unix_ms(0) + HOUR_MS)
    run("export", "--from", f"redis://{at}", folder / "dump.rdb")
    dump = (folder / "dump.rdb").read_bytes()
    [field_ms] = client.execute_command("HPEXPIRETIME", "hash", "FIELDS", 1, "field")
    assert struct.pack("<q", client.pexpiretime("dated")) in dump and struct.pack("<q", field_ms) in dump

    client.config_set("log-keep-bytes", "1gb")
    run("backup", "--at", at, folder / "backups")
    client.set("dated", "good")
    good_ms = client.execute_command("KV.CLOCK")[b"time-ms"]
    eventually(lambda: client.execute_command("KV.CLOCK")[b"time-ms"] > good_ms + 1)
    client.set("dated", "bad")
    run("backup", "--at", at, folder / "backups")
    assert near(good_ms, unix_ms(shift_ms), 60_000)
    run("restore", folder / "backups", "--time", written(good_ms), "--to", f"redis://{at}", "--key", "dated")
    assert client.get("dated") == b"good"


def restart(cluster, clock):
    for node in cluster.running():         # all of them first, or a new process could learn the old time
        node.kill()
    for node in cluster.nodes:
        node.start(wait=False, env=clock.environment)
    for node in cluster.nodes:
        node.wait_until_up()
    cluster.wait_for("ok")
