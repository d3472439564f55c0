"""A node that runs a long command is busy, not dead: the command runs once, and other clients wait or get
BUSY, as on Redis. tests/e2e/test_busy.py has further ways to end a script."""

from contextlib import closing, contextmanager

import pytest

from tests.e2e.cluster import texts
from tests.e2e.failover.clients import RedisBenchmarkCluster, RedisPy, go_on, kinds_for, unnoticed
from tests.e2e.failover.rig import new_name, running, scenario
from tests.e2e.test_busy import TROUBLE, WORK, begin_endless, is_refused, rounds_for, runs_of


@pytest.fixture
def cluster(request, tmp_path):
    with running(tmp_path, *request.param, has_sentinels=True) as made:
        yield made


@contextmanager
def undisturbed(cluster):
    """Neither the bystanders at all nodes, nor the nodes, nor their Sentinels notice a fault."""
    cluster.master()
    starts = [len(node.log) for node in cluster.nodes]
    with unnoticed(cluster, range(3), all_run=True) as counters:
        yield counters
        go_on(counters, 1)                 # in which the Sentinels would react
    assert not [line for node, start in zip(cluster.nodes, starts)
                for line in TROUBLE.findall(node.log[start:])]


def check_runs_once(cluster, kind, place, rounds):
    key = new_name()
    with closing(kind(cluster[cluster.ranked(key)[place]])) as client:
        client.call("EVAL", WORK.decode(), 1, key, rounds)
    assert cluster[0].client().get(key) == b"1", kind
    assert runs_of(cluster, key.encode()) == 1, kind


@scenario(("whole", 0), place=(0, 1))
def test_a_script_of_two_seconds_runs_once_for_every_client(cluster, place):
    """It is sent to the leader or to a follower. Others lead some partitions of a busy node meanwhile, and
    hand them back before the next script."""
    rounds = rounds_for(cluster, 2)
    with undisturbed(cluster) as counters:
        for kind in cluster.size([RedisPy], kinds_for(cluster)):
            check_runs_once(cluster, kind, place, rounds)
            go_on(counters)


@scenario(kinds=["whole"])
def test_so_does_a_script_of_a_minute(cluster):
    rounds = rounds_for(cluster, 60)
    with undisturbed(cluster):
        check_runs_once(cluster, RedisPy, 1, rounds)


@scenario(kinds=["spread"])
def test_so_do_long_scripts_at_all_masters_at_once(cluster):
    """With --cluster, redis-benchmark replaces {tag} with a tag of the node that it sends the script to."""
    rounds, client = rounds_for(cluster, 2), cluster[0].client()
    with undisturbed(cluster):
        RedisBenchmarkCluster(cluster[0]).run("-c", 3, "-n", 3, "EVAL", WORK.decode(), 1, "all:{tag}", rounds)
    assert sum(map(int, client.mget(client.keys("all:*")))) == 3
    assert sum(node.log.count("begun all:") for node in cluster.nodes) == 3


@scenario(["spread"])
def test_others_get_busy_and_any_node_kills_the_script_after_a_write(cluster):
    """In the spread database, plain commands of other partitions go on meanwhile."""
    def partition_of(key):
        return texts(plain.execute_command("KV.WHERE", key))["partition"]

    if not cluster.is_full:
        cluster.configure("busy-reply-threshold", 300)
    for sent_at, killed_at in (0, 0), (0, 1), (1, 0), (1, 1), (1, 2):
        key = new_name().encode()
        nodes, counter = [cluster[number] for number in cluster.ranked(key)], b"{%b}counter" % key
        others, killer, plain = [node.link() for node in nodes], nodes[killed_at].link(), nodes[2].client()
        names = [name for name in range(30) if partition_of(name) != partition_of(key)]
        script = begin_endless(cluster, nodes[sent_at], 0, key)
        for name in names:
            assert plain.set(name, 1) and plain.get(name) == b"1" and plain.delete(name) == 1
        assert all(is_refused(link, b"INCR", counter) for link in reversed(others))
        assert is_refused(killer, b"FUNCTION", b"KILL")
        assert killer.ask(b"SCRIPT", b"KILL") == b"+OK\r\n"
        assert b"Script killed by user with SCRIPT KILL" in script.reply() and runs_of(cluster, key) == 1
        for number, link in enumerate(others, 1):
            assert link.value(b"INCR", counter) == number and link.value(b"EXISTS", key) == 0
            assert link.ask(b"SCRIPT", b"KILL").startswith(b"-NOTBUSY")


@scenario()
def test_a_large_union_is_stored(cluster):
    leader, follower, _ = cluster.ranked("{union}")
    sources, count = ["{union}even", "{union}odd"], 200_000
    for start in range(0, count, 2000):
        cluster[leader].client().zadd(sources[start // 2000 % 2],
                                      {f"member:{n}": n for n in range(start, start + 2000)})
    with undisturbed(cluster):
        for number in leader, follower:
            client, target = cluster[number].client(), f"{{union}}{number}"
            assert client.zunionstore(target, sources) == client.zcard(target) == count
