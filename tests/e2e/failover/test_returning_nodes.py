"""A node that returns, is wiped or is slow neither leads nor answers scans until it is fit to."""

import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest
import redis

from tests.e2e.cluster import texts
from tests.e2e.failover.clients import RedisPyCluster, go_on, unnoticed
from tests.e2e.failover.rig import PATIENCE_S, new_name, scenario
from tests.e2e.server import eventually


@pytest.fixture(autouse=True)
def patience(cluster):
    cluster.allow_for_other_tests()


@scenario(["whole"])
def test_a_list_takes_writes_while_its_leader_catches_up(cluster):
    key, slots, pushes = new_name(), cluster.slots(0), cluster.size(100, 3000)
    first, *others = cluster.ranked(key)
    client = cluster[others[0]].client()
    client.rpush(key, *range(1000))
    cluster[first].stop()
    run_all(client, [("RPUSH", key, *range(100))] * pushes)
    length = pushed = 1000 + 100 * pushes
    # A new ioredis Cluster repeats its handshake while the map names a master that does not run.
    eventually(lambda: cluster.is_whole or slots not in map(cluster.slots, others))
    with unnoticed(cluster, others) as counters:
        cluster.start(first)
        for node in cluster.nodes * 20:
            length += 1
            assert node.client().rpush(key, "more") == length
            if cluster.is_whole and leads(cluster[first]):
                assert hints_at(cluster, others) < pushes
        go_on(counters)
    while cluster.info(first)["partitions_behind"]:
        length += 1
        assert client.rpush(key, "more") == length
        time.sleep(0.2)                    # hints go at full speed only beside few clients
    check_lead_returns(cluster, key, first, slots)
    assert hints_at(cluster, others) < pushes
    assert client.rpush(key, "last") == length + 1
    assert client.lrange(key, pushed - 100, pushed - 1) == [b"%d" % number for number in range(100)]


@scenario(("spread", "freeze"), fault=("kill", "freeze", "cut"))
def test_listings_are_right_when_the_leader_has_missed_writes_and_deletes(cluster, fault):
    first, *others = cluster.ranked("any")
    client, slots, deleted = cluster[others[0]].client(), cluster.slots(0), cluster.size(50, 500)
    old, new = names(b"old", 2 * deleted), names(b"new", 10 * deleted)
    run_all(client, [("SET", key, 1) for key in old])
    cluster.strike(fault, first)
    run_all(client, [("SET", key, 1) for key in new] + [("DEL", key) for key in old[:deleted]])
    keys = sorted(old[deleted:] + new)
    with ThreadPoolExecutor(1) as pool:
        recovered = pool.submit(cluster.recover)
        while not recovered.done():
            for number in others:
                check_scans(cluster[number].client(), keys)
        recovered.result()
    cluster.await_slots(slots)
    check_listings(cluster, range(3), keys)
    check_lead_returns(cluster, "any", first, slots)


@scenario(kinds=["spread"])
def test_cluster_clients_list_each_key_once_after_a_master_has_returned(cluster):
    """One program has read the map without that master, and another starts beside it."""
    keys, slots, seed = sorted(names(b"key", 5000)), cluster.slots(0), cluster[0]
    run_all(seed.client(), [("SET", key, 1) for key in keys])
    cluster.kill(2)
    eventually(lambda: slots != cluster.slots(0) == cluster.slots(1))
    with closing(RedisPyCluster(seed)) as old:
        assert sorted(old.client.scan_iter(count=2000)) == keys
        cluster.recover()
        cluster.await_slots(slots)
        assert sorted(old.client.scan_iter(count=2000)) == keys
        check_shares(seed, keys, "cluster")
        assert sorted(old.client.scan_iter(count=2000)) == keys


@scenario(["whole"])
def test_no_client_notices_that_the_leader_returns_with_an_empty_disk(cluster):
    first, *others = cluster.ranked("any")
    keys, slots = sorted(names(b"key", cluster.size(600, 50_000))), cluster.slots(0)
    client = cluster[others[0]].client()
    run_all(client, [("SET", key, "v" * 1000) for key in keys])
    cluster.catch_up()
    cluster.kill(first)
    shutil.rmtree(cluster[first].data)
    cluster.start(first, "--repair-rate-limit", "1000")
    cluster.allow_for_other_tests()
    check_listings(cluster, range(3), keys)
    if cluster.is_whole:
        assert {each.eval("return redis.call('DBSIZE')", 0) for each in cluster.clients()} == {len(keys)}
        assert not leads(cluster[first])
    assert cluster.info(first)["partitions_behind"]
    cluster.await_slots(slots)
    with unnoticed(cluster, range(3), all_run=True) as counters:
        cluster[first].client().config_set("repair-rate-limit", 0)
        go_on(counters, cluster.size(0, 3))
    check_lead_returns(cluster, "any", first, slots)
    assert sorted(client.keys("key:*")) == keys


@scenario(["whole"])
def test_a_leader_that_is_stopped_for_nine_tenths_of_each_second_loses_the_lead(cluster):
    first, *others = cluster.ranked("any")
    slots = cluster.slots(0)
    with unnoticed(cluster, others, all_run=True), stalling(cluster, first):
        eventually(lambda: all(cluster.info(number)["slow_members"] for number in others))
        for _ in range(cluster.size(5, 20)):
            assert cluster.runner_of("any", others[0]) != first and cluster.slots(others[1]) == slots
            time.sleep(0.2)
        assert cluster.info(others[0])["slow_members"]
        if cluster.is_whole:               # KV.LEADERS names no replicas for a spread database
            assert b"slow" in row_of(cluster[others[0]])["standing"].values()
    if cluster.is_full:                    # that takes long, since it has to prove itself first
        check_lead_returns(cluster, "any", first, slots)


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


def check_lead_returns(cluster, key, first, slots):
    """The reads at that node end the favour that another may have gained by getting all commands."""
    cluster.recover()
    client = cluster[first].client()
    eventually(lambda: run_all(client, [("EXISTS", key)] * 200) or cluster.runner_of(key, first) == first,
               PATIENCE_S)
    cluster.await_slots(slots)


def check_listings(cluster, numbers, keys):
    for number in numbers:
        check_scans(cluster[number].client(), keys)
    if not cluster.is_whole:
        check_shares(cluster[numbers[0]], keys, new_name())


def check_scans(client, keys):
    assert client.dbsize() == len(keys)
    assert sorted(client.keys()) == keys
    assert sorted(client.scan_iter(count=2000)) == keys
    assert client.randomkey() in keys


def check_shares(node, keys, library):
    """A cluster client is shown each key by one master."""
    with redis.RedisCluster(node.host, node.port, driver_info=redis.DriverInfo(library)) as client:
        assert sorted(client.keys(target_nodes=client.PRIMARIES)) == keys
        assert sorted(client.scan_iter(count=2000)) == keys


def row_of(node):
    with node.client() as client:
        return texts(client.execute_command("KV.LEADERS")[0])


def leads(node):
    return [texts(log)["leads"] for log in row_of(node)["logs"]] == ["yes"]


def hints_at(cluster, numbers):
    return sum(sum(row_of(cluster[number])["hints"].values()) for number in numbers)


def run_all(client, commands):
    for start in range(0, len(commands), 500):
        pipeline = client.pipeline(transaction=False)
        for command in commands[start:start + 500]:
            pipeline.execute_command(*command)
        pipeline.execute()


def names(prefix, count):
    return [b"%s:%d" % (prefix, number) for number in range(count)]
