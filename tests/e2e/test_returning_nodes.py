"""A node that returns, is wiped or is slow neither leads nor answers scans. Database 0 is spread, 1 whole."""

import shutil
import threading
import time
from contextlib import contextmanager

import pytest
import redis

from tests.e2e.cluster import Cluster, texts
from tests.e2e.server import eventually

pytestmark = pytest.mark.slow

SPREAD, WHOLE = 0, 1
OPTIONS = ("--cluster-partitions", "16", "--leader-affinity-rate", "0", "--write-request-timeout", "10000")
PATIENCE_S = 600


def sizes(small, large):
    return [small, pytest.param(large, marks=[pytest.mark.long, pytest.mark.timeout(3000)])]


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path, *OPTIONS) as made:
        yield made


def whole_row(node):
    with node.client() as client:
        return texts(client.execute_command("KV.LEADERS")[WHOLE])


def first_and_others(cluster):
    """Return the number of the whole database's first replica, and the other two nodes."""
    port = int(whole_row(cluster[0])["replicas"][0].rpartition(b":")[2])
    [first] = [number for number, node in enumerate(cluster.nodes) if node.port == port]
    return first, [node for node in cluster.nodes if node.port != port]


def leads(node):
    return [texts(log)["leads"] for log in whole_row(node)["logs"]] == ["yes"]


def hints_at(nodes):
    return sum(sum(whole_row(node)["hints"].values()) for node in nodes)


def run_all(client, commands):
    for start in range(0, len(commands), 500):
        pipeline = client.pipeline(transaction=False)
        for command in commands[start:start + 500]:
            pipeline.execute_command(*command)
        pipeline.execute()


def check_scans(client, keys):
    assert client.dbsize() == len(keys)
    assert sorted(client.keys()) == keys
    assert sorted(client.scan_iter(count=2000)) == keys
    assert client.randomkey() in keys


def check_shares(node, keys, library="shares"):
    """A cluster client is shown each key by one master."""
    with redis.RedisCluster(node.host, node.port, driver_info=redis.DriverInfo(library)) as client:
        assert sorted(client.keys(target_nodes=client.PRIMARIES)) == keys
        assert sorted(client.scan_iter(count=2000)) == keys


def slots_at(node):
    """The name of its library keeps other connections from being taken for those of a cluster client."""
    with node.client(driver_info=redis.DriverInfo("map")) as client:
        return client.execute_command("CLUSTER SLOTS")


def await_slots(cluster, slots):
    """A node that was declared down gets its slots back later."""
    eventually(lambda: all(slots_at(node) == slots for node in cluster.nodes), PATIENCE_S)


def names(prefix, count):
    return [b"%s:%d" % (prefix, number) for number in range(count)]


@pytest.mark.parametrize("count", sizes(1000, 5000))
def test_scans_are_right_while_the_leader_returns(cluster, count):
    first, others = first_and_others(cluster)
    old, new = names(b"old", count // 5), names(b"new", count)
    clients = [node.client(db=db) for node in others for db in (SPREAD, WHOLE)]
    for client in clients[:2]:
        run_all(client, [("SET", key, 1) for key in old])
    slots = slots_at(others[0])
    cluster.kill(first)
    cluster.wait_for_loss(first)
    for client in clients[:2]:
        run_all(client, [("SET", key, 1) for key in new] + [("DEL", key) for key in old[:count // 10]])
    keys = sorted(old[count // 10:] + new)
    cluster[first].start(wait=False)
    while hints_at(others):
        for client in clients:
            assert client.dbsize() == len(keys)
    cluster.wait_for("ok")
    for client in (*clients, cluster[first].client(db=SPREAD), cluster[first].client(db=WHOLE)):
        check_scans(client, keys)
    await_slots(cluster, slots)
    check_shares(others[0], keys)


@pytest.mark.parametrize("count", sizes(300, 100_000))
def test_no_client_notices_that_the_leader_returns_with_an_empty_disk(cluster, count):
    first, others = first_and_others(cluster)
    keys = sorted(names(b"key", count))
    for db in SPREAD, WHOLE:
        run_all(others[0].client(db=db), [("SET", key, "v" * 1000) for key in keys])
    cluster.catch_up()
    slots = slots_at(others[0])
    cluster.kill(first)
    shutil.rmtree(cluster[first].data)
    cluster.start(first, "--repair-rate-limit", "1000")
    wiped = cluster[first].client()
    for node in cluster.nodes:
        for db in SPREAD, WHOLE:
            check_scans(node.client(db=db), keys)
        assert node.client(db=WHOLE).eval("return redis.call('DBSIZE')", 0) == count
    check_shares(others[0], keys)
    assert wiped.info("cluster")["partitions_behind"] and not leads(cluster[first])
    await_slots(cluster, slots)
    wiped.config_set("repair-rate-limit", 0)
    client = others[0].client(db=WHOLE)
    eventually(lambda: client.set(keys[0], 1) and client.incr(keys[0]) and leads(cluster[first]), PATIENCE_S)
    check_scans(client, keys)


@pytest.mark.parametrize("count", sizes(10_000, 300_000))
def test_a_leader_that_has_missed_pushes_catches_up_before_it_leads(cluster, count):
    first, others = first_and_others(cluster)
    client = others[0].client(db=WHOLE)
    client.rpush("list", *range(1000))
    cluster[first].stop()
    run_all(client, [("RPUSH", "list", *range(100))] * (count // 100))
    length = 1000 + count
    cluster[first].start()
    end_s = time.monotonic() + PATIENCE_S
    while not leads(cluster[first]):
        length += 1
        assert client.rpush("list", "more") == length and time.monotonic() < end_s
    assert hints_at(others) < count // 100
    assert client.llen("list") == length


@contextmanager
def stalling(cluster, number):
    """Stop a node for 0.9 s of each second."""
    def stall():
        while not is_over.wait(0.1):
            cluster.freeze(number)
            is_over.wait(0.9)
            cluster.thaw(number)

    is_over, thread = threading.Event(), threading.Thread(target=stall)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def test_a_leader_that_keeps_stalling_loses_the_lead(cluster):
    first, others = first_and_others(cluster)
    client = others[0].client(db=WHOLE)
    count = client.incr("n")
    with stalling(cluster, first):
        end_s = time.monotonic() + 60
        while not all(node.client().info("cluster").get("slow_members") for node in others):
            count += 1
            assert client.incr("n") == count and time.monotonic() < end_s
            time.sleep(0.02)
        eventually(lambda: client.incr("n") and any(map(leads, others)))
        assert "slow" in map(bytes.decode, whole_row(others[0])["standing"].values())
