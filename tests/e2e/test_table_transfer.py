"""Real nodes copy partitions as tables. tests/cluster/shipping has what needs no sockets and threads."""

import random
import shutil
import threading
from contextlib import contextmanager
from datetime import UTC, datetime

import pytest
import redis

from tests.e2e import forking
from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.cluster import SMALL, Cluster, texts
from tests.e2e.server import Node, eventually

pytestmark = pytest.mark.slow

FEW = ("--cluster-partitions", "4")
STANDALONE = ("--cluster-standalone", "yes")
VALUE_BYTES, ITEMS = 1000, 1500
PATIENCE_S = 40


def value_of(number):
    return random.Random(number).randbytes(VALUE_BYTES)


def fill(node, keys, first=0):
    pipe = node.client().pipeline(transaction=False)
    for number in range(first, first + keys):
        pipe.set(f"key:{number}", value_of(number))
    if not first:
        pipe.hset("hash", mapping={number: number for number in range(ITEMS)})
        pipe.zadd("zset", {str(number): -number for number in range(ITEMS)})
        pipe.rpush("list", *range(ITEMS))
        pipe.hdel("hash", *range(10)).set("gone", 1).delete("gone").set("timed", 1, ex=10_000)
    pipe.execute()


def check(node, keys, **options):
    """Read everything at level ONE, which a node answers from its own replicas."""
    with node.client(single_connection_client=True, **options) as client:
        client.execute_command("KV.CONSISTENCY", "READ", "ONE")
        for first in range(0, keys, 500):
            numbers = range(first, min(keys, first + 500))
            pipe = client.pipeline(transaction=False).execute_command("KV.CONSISTENCY", "READ", "ONE")
            for number in numbers:
                pipe.get(f"key:{number}")
            assert pipe.execute()[1:] == list(map(value_of, numbers))
        assert (client.hlen("hash"), client.hget("hash", 5)) == (ITEMS - 10, None)
        assert client.zrank("zset", "0") == ITEMS - 1 and client.lindex("list", 700) == b"700"
        assert client.get("gone") is None and client.ttl("timed") > 0


def ingested(node):
    with node.client() as client:
        return client.info("engine")["ingested_bytes"]


def progress(node):
    with node.client() as client:
        return texts(client.execute_command("KV.REPAIR"))


def wipe(cluster, number, *options):
    cluster.catch_up()
    cluster.kill(number)
    shutil.rmtree(cluster[number].data)
    cluster.start(number, *options)
    return cluster[number]


def await_refill(node):
    eventually(lambda: (shown := progress(node))["partitions"] and not shown["partitions_refilling"],
               PATIENCE_S)


def await_rest(node, members):
    def is_settled():
        shown = texts(client.execute_command("KV.TOPOLOGY", "STATUS"))
        return len(shown["members"]) == members and shown["moving"] == shown["waiting"] == 0

    with node.client() as client:
        eventually(is_settled, PATIENCE_S)


@contextmanager
def counting(node):
    """A client adds to a counter and a list meanwhile, and nothing that was acknowledged may be missing."""
    def work():
        while not stop.is_set():
            replies.append((client.incr("counter"), client.rpush("events", len(replies))))

    client, stop, replies = node.client(), threading.Event(), []
    client.delete("counter", "events")
    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
        assert thread.is_alive()
    finally:
        stop.set()
        thread.join()
    assert replies == [(count, count) for count in range(1, len(replies) + 1)]


@needs_openssl
def test_a_lost_disk_is_refilled_with_tables_over_tls_and_then_serves_alone(tmp_path):
    tls = "--tls-cluster", "yes", *tls_options(make_certificates(tmp_path))
    with Cluster(tmp_path, *FEW, *STANDALONE, *tls) as cluster:
        fill(cluster[0], 2000)
        node = wipe(cluster, 2)
        with counting(cluster[0]):
            await_refill(node)
        assert 2000 * VALUE_BYTES < ingested(node) < 3000 * VALUE_BYTES
        assert node.client().dbsize() == 2006
        cluster.kill(2)
        cluster.start(2)
        cluster.kill(0)
        cluster.kill(1)
        cluster.wait_for_loss(0, 1)
        check(node, 2000)


@pytest.mark.long
@pytest.mark.parametrize("victims", [[2], [0], [1], [0, 1]])
def test_a_transfer_keeps_to_a_set_rate_and_resumes_after_a_kill(tmp_path, victims):
    with Cluster(tmp_path, *FEW, *STANDALONE) as cluster:
        fill(cluster[0], 8000)
        node = wipe(cluster, 2, "--repair-rate-limit", "30kb")
        assert "repair-rate-limit is 30720 bytes a second" in node.log
        doctor = forking.run("doctor", "--at", f"127.0.0.1:{node.port}").stdout
        assert f"recommended: on 127.0.0.1:{node.port}, repair-rate-limit is 30720" in doctor
        eventually(lambda: ingested(node) > 400 * VALUE_BYTES, PATIENCE_S)
        assert progress(node)["partitions_refilling"]
        for victim in victims:
            cluster.kill(victim)
        cluster.mend()
        node.client().config_set("repair-rate-limit", "auto")
        await_refill(node)
        assert progress(node)["received_bytes"] < 8000 * VALUE_BYTES * (1.2 if 2 not in victims else 1.02)
        check(node, 8000)


@pytest.mark.long
def test_a_damaged_block_at_each_source_costs_no_record(tmp_path):
    with Cluster(tmp_path, *FEW, *STANDALONE) as cluster:
        fill(cluster[0], 4000)
        cluster.catch_up()
        for number, share in (0, 0.3), (1, 0.7):
            cluster[number].client().save()
            cluster[number].stop()
            table = max(cluster[number].data.glob("*.sst"), key=lambda path: path.stat().st_size)
            with table.open("r+b") as file:
                file.seek(int(share * table.stat().st_size))
                file.write(b"damage")
            cluster.start(number)
        node = wipe(cluster, 2)
        eventually(lambda: ingested(node) > 3900 * VALUE_BYTES, PATIENCE_S)
        await_refill(node)
        check(node, 4000)


@pytest.mark.long
@pytest.mark.parametrize("mode", [STANDALONE, ()])
def test_a_join_a_leave_and_a_removal_copy_tables(tmp_path, mode):
    with Cluster(tmp_path, *FEW, *mode, nodes=4) as cluster:
        fill(cluster[0], 8000)
        cluster.nodes.append(fifth := cluster.newcomer("fifth"))
        with counting(cluster[0]):
            fifth.start()
            await_rest(cluster[0], 5)
            check(fifth, 8000)
            cluster[0].client().execute_command("KV.LEAVE", f"127.0.0.1:{cluster[3].port}")
            await_rest(cluster[0], 4)
        cluster.kill(3)
        cluster.kill(2)
        cluster.wait_for_loss(2, 3)
        eventually(lambda: removes(cluster[0], cluster[2]), PATIENCE_S)
        await_rest(cluster[0], 3)
        assert ingested(fifth) > 7000 * VALUE_BYTES
        for node in cluster[0], cluster[1], fifth:
            check(node, 8000)


def removes(node, dead):
    try:
        return node.client().execute_command("KV.REMOVE", f"127.0.0.1:{dead.port}")
    except redis.ResponseError:
        return False


@pytest.mark.long
def test_a_single_node_hands_its_data_to_a_new_cluster_as_tables(tmp_path):
    with Cluster(tmp_path, *FEW, start=False) as cluster:
        with Node(cluster[0].folder, *SMALL) as single:
            fill(single, 8000)
            single.stop()
        cluster.mend()
        await_rest(cluster[0], 3)
        for node in cluster.nodes[1:]:
            eventually(lambda node=node: ingested(node) > 8000 * VALUE_BYTES, PATIENCE_S)
            await_rest(node, 3)
            check(node, 8000)


@pytest.mark.long
def test_a_replica_that_is_far_behind_gets_tables_and_a_point_in_time_has_them(tmp_path):
    def tool(*words):
        done = forking.run(*map(str, words))
        assert done.returncode == 0, done.stderr

    backups = tmp_path / "backups"
    limits = "--hint-bytes-max", "1mb", "--log-keep-bytes", "1gb"
    with Cluster(tmp_path, *FEW, *STANDALONE, *limits) as cluster:
        fill(cluster[0], 1000)
        tool("backup", backups, "--at", f"127.0.0.1:{cluster[0].port}")
        cluster.kill(2)
        fill(cluster[0], 10_000, 1000)
        cluster.start(2)
        # Each of the others may have kept a megabyte of hints, and the first parcels come as records.
        eventually(lambda: ingested(cluster[2]) > 7000 * VALUE_BYTES, PATIENCE_S)
        eventually(lambda: not cluster[2].client().info("cluster")["partitions_behind"], PATIENCE_S)
        check(cluster[2], 11_000)
        assert list(cluster[2].data.glob("kept-log/*.ingested"))
        moment = datetime.now(UTC).isoformat()
        cluster[0].client().delete("key:5000")
        tool("backup", backups, "--at", f"127.0.0.1:{cluster[0].port}")
    assert list(backups.rglob("*.ingested*"))
    (tmp_path / "single").mkdir()
    with Node(tmp_path / "single", *SMALL) as single:
        tool("restore", backups, "--to", f"redis://127.0.0.1:{single.port}", "--time", moment)
        assert single.client().dbsize() == 11_004 and single.client().get("key:5000") == value_of(5000)
