"""Seven scenarios in which a leader is cut off, behind, empty, busy, dead or slow, at full size.

Meanwhile `bystanders` work at the healthy nodes with every client program, and must notice only pauses.
How long those are is for benchmarks/failure to say.
"""

import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest

from tests.e2e.counters import STEPS, UNHARMED, Counters
from tests.e2e.failover.clients import RedisPyCluster, bystanders, go_on, kinds_for
from tests.e2e.failover.rig import PATIENCE_S, needs_network, new_name
from tests.e2e.server import eventually
from tests.e2e.test_busy import TROUBLE, WORK, begin_endless, is_refused, runs_of
from tests.e2e.test_network_cuts import outcome
from tests.e2e.test_returning_nodes import check_scans, check_shares, names, run_all, stalling

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@contextmanager
def unnoticed(cluster, numbers, **options):
    """Bystanders at these nodes come to no harm."""
    with bystanders(cluster, numbers, **options) as counters:
        go_on(counters)
        yield counters
        go_on(counters)
    assert counters.harm() == UNHARMED, cluster.logs


@contextmanager
def undisturbed(cluster):
    """Neither the bystanders at all nodes nor the nodes themselves notice a fault."""
    starts = [len(node.log) for node in cluster.nodes]
    with unnoticed(cluster, range(3), all_run=True) as counters:
        yield counters
    assert not [line for node, start in zip(cluster.nodes, starts)
                for line in TROUBLE.findall(node.log[start:])]


def check_lead_returns(cluster, key, first, slots):
    """The reads at that node end the favour that another may have gained by getting all commands."""
    cluster.recover()
    client = cluster[first].client()
    eventually(lambda: run_all(client, [("EXISTS", key)] * 200) or cluster.runner_of(key, first) == first,
               PATIENCE_S)
    cluster.await_slots(slots)


@needs_network
@pytest.mark.parametrize("command", [
    ("INCR", "KEY"), ("SET", "KEY", "7", "NX"), ("EVAL", "return redis.call('INCR', KEYS[1])", "1", "KEY"),
], ids=["INCR", "SET NX", "EVAL"])
def test_a_set_beside_a_leader_that_is_cut_off_stays(cluster, command):
    """The leader's command begins before the SET or after it. A counter may end one higher."""
    for delay_s in -0.02, 0.02:
        key = new_name()
        leader, follower, _ = cluster.ranked(key)
        at_leader, at_follower = cluster[leader].client(), cluster[follower].client()
        eventually(lambda key=key, leader=leader: cluster.runner_of(key, leader) == leader)
        for _ in range(50):                # until it reads this key under its lease
            at_leader.pipeline(transaction=True).incr(key).delete(key).execute()
            time.sleep(0.01)
        words = [key if word == "KEY" else word for word in command]
        with ThreadPoolExecutor(2) as pool:
            cluster.network.isolate(leader, clients=False)
            setting = pool.submit(after, -delay_s, at_follower.set, key, 1_000_000)
            running = pool.submit(after, delay_s, outcome, at_leader.execute_command, *words)
            time.sleep(0.5)
            cluster.network.heal()
            assert setting.result() is True and at_follower.get(key) in (b"1000000", b"1000001")
            running.result()
        cluster.recover()
        for client in cluster.clients():
            assert client.pipeline(transaction=True).get(key).execute()[0] in (b"1000000", b"1000001")


def after(seconds, function, *arguments):
    time.sleep(max(0, seconds))
    return function(*arguments)


def test_a_list_takes_writes_while_its_leader_catches_up_on_300_000_pushes(cluster):
    key, slots = new_name(), cluster.slots(0)
    first, *others = cluster.ranked(key)
    client = cluster[others[0]].client()
    client.rpush(key, *range(1000))
    cluster[first].stop()
    run_all(client, [("RPUSH", key, *range(100))] * 3000)
    length = 301_000
    # A new ioredis Cluster repeats its handshake while the map names a master that does not run.
    eventually(lambda: cluster.is_whole or slots not in map(cluster.slots, others))
    with unnoticed(cluster, others) as counters:
        cluster.start(first)
        for node in cluster.nodes * 20:
            length += 1
            assert node.client().rpush(key, "more") == length
        go_on(counters)
    while cluster.info(first)["partitions_behind"]:
        length += 1
        assert client.rpush(key, "more") == length
        time.sleep(0.2)                    # hints go at full speed only beside few clients
    check_lead_returns(cluster, key, first, slots)
    assert client.rpush(key, "last") == length + 1
    assert client.lrange(key, 300_900, 300_999) == [b"%d" % number for number in range(100)]


def check_listings(cluster, numbers, keys):
    for number in numbers:
        check_scans(cluster[number].client(), keys)
    if not cluster.is_whole:
        check_shares(cluster[numbers[0]], keys, new_name())


@pytest.mark.parametrize("fault", ["kill", "freeze", pytest.param("cut", marks=needs_network)])
def test_listings_are_right_when_the_leader_has_missed_5000_writes_and_500_deletes(cluster, fault):
    first, *others = cluster.ranked("any")
    client, slots = cluster[others[0]].client(), cluster.slots(0)
    old, new = names(b"old", 1000), names(b"new", 5000)
    run_all(client, [("SET", key, 1) for key in old])
    {"kill": cluster.kill, "freeze": cluster.freeze,
     "cut": lambda number: cluster.network.isolate(number)}[fault](first)
    run_all(client, [("SET", key, 1) for key in new] + [("DEL", key) for key in old[:500]])
    keys = sorted(old[500:] + new)
    with ThreadPoolExecutor(1) as pool:
        recovered = pool.submit(cluster.recover)
        while not recovered.done():
            for number in others:
                check_scans(cluster[number].client(), keys)
        recovered.result()
    cluster.await_slots(slots)
    check_listings(cluster, range(3), keys)
    check_lead_returns(cluster, "any", first, slots)


@pytest.mark.parametrize("cluster", ["spread"], indirect=True)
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


def test_no_client_notices_that_the_leader_returns_with_an_empty_disk(cluster):
    first, *others = cluster.ranked("any")
    keys, slots = sorted(names(b"key", 50_000)), cluster.slots(0)
    client = cluster[others[0]].client()
    run_all(client, [("SET", key, "v" * 1000) for key in keys])
    cluster.catch_up()
    cluster.kill(first)
    shutil.rmtree(cluster[first].data)
    cluster.start(first, "--repair-rate-limit", "1000")
    check_listings(cluster, range(3), keys)
    assert cluster.info(first)["partitions_behind"]
    cluster.await_slots(slots)
    with unnoticed(cluster, range(3), all_run=True) as counters:
        cluster[first].client().config_set("repair-rate-limit", 0)
        go_on(counters, 3)
    check_lead_returns(cluster, "any", first, slots)
    assert sorted(client.keys("key:*")) == keys


def test_a_script_of_two_seconds_runs_once_for_every_client(cluster):
    """Others lead some partitions of a busy node meanwhile. They hand them back before the next script."""
    rounds = cluster.rounds_for(2)
    with undisturbed(cluster) as counters:
        for place, kind in enumerate(kinds_for(cluster)):
            key = new_name()
            with closing(kind(cluster[cluster.ranked(key)[place % 2]])) as client:
                client.call("EVAL", WORK.decode(), 1, key, rounds)
            assert cluster[0].client().get(key) == b"1", kind
            assert runs_of(cluster, key.encode()) == 1, kind
            go_on(counters)


def test_others_get_busy_after_five_seconds_and_any_node_kills_the_script(cluster):
    """In the spread database, plain commands of other slots go on meanwhile."""
    key = new_name().encode()
    leader, follower, third = (cluster[number] for number in cluster.ranked(key))
    others, plain = [node.link() for node in (leader, follower, third)], third.client()
    script = begin_endless(cluster, follower, 0, key)
    for name in [] if cluster.is_whole else names(b"plain", 30):
        assert plain.set(name, 1) and plain.get(name) == b"1" and plain.delete(name) == 1
    assert all(is_refused(link, b"INCR", key) for link in others)
    assert third.link().ask(b"SCRIPT", b"KILL") == b"+OK\r\n"
    assert b"Script killed by user" in script.reply() and runs_of(cluster, key) == 1
    assert [link.value(b"INCR", key) for link in others] == [1, 2, 3]


def test_a_union_of_200_000_members_is_stored(cluster):
    leader, follower, _ = cluster.ranked("{union}")
    sources = ["{union}even", "{union}odd"]
    for start in range(0, 200_000, 2000):
        cluster[leader].client().zadd(sources[start // 2000 % 2],
                                      {f"member:{n}": n for n in range(start, start + 2000)})
    with undisturbed(cluster):
        for number in leader, follower:
            client, target = cluster[number].client(), f"{{union}}{number}"
            assert client.zunionstore(target, sources) == client.zcard(target) == 200_000


@pytest.mark.parametrize("fault", ["kill", "freeze"])
def test_384_connections_outlast_the_leader(cluster, fault):
    victim, *others = cluster.ranked("any")
    clients = [cluster[others[number // len(STEPS) % 2]].client() for number in range(384)]
    with unnoticed(cluster, others), Counters(clients, new_name(), tuple(STEPS)) as counters:
        go_on(counters)
        getattr(cluster, fault)(victim)
        go_on(counters, 2)
        cluster.mend()
        go_on(counters, 1)
    assert counters.harm() == UNHARMED, cluster.logs


def test_a_leader_that_is_stopped_for_nine_tenths_of_each_second_loses_the_lead(cluster):
    first, *others = cluster.ranked("any")
    slots = cluster.slots(0)
    with unnoticed(cluster, others, all_run=True), stalling(cluster, first):
        eventually(lambda: all(cluster.info(number)["slow_members"] for number in others))
        for _ in range(20):
            assert cluster.runner_of("any", others[0]) != first and cluster.slots(others[1]) == slots
            time.sleep(0.2)
    check_lead_returns(cluster, "any", first, slots)
