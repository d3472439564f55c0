"""Clients that wait behind each other for a distant key are all served, and in few round trips."""

import pytest

from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated
from tests.sim.costs.test_shared_reads import connect

pytestmark = pytest.mark.slow

NEW_JOB = ("EVAL", "local n = redis.call('INCR', KEYS[1]) redis.call('HSET', '{k}' .. n, 'a', 1) return n",
           1, "k")


def ask_in_turn(cluster, clients, command, pause_ms=1):
    """Return {client: reply}, which fills as time passes."""
    replies = {}
    for client in clients:
        client.ask([command], lambda reply, client=client: replies.update({client: reply}))
        cluster.wait_ms(pause_ms)
    return replies


@pytest.mark.parametrize("level", ["QUORUM", "ALL"])
def test_scripts_that_find_new_keys_outlast_their_queue(level):
    """No two clients have the same time-out, so no two scripts share a batch."""
    with simulated("abc", 300, jitter=0.3, lease_reads=False) as cluster:
        clients = [connect(cluster, number % 3, level, level) for number in range(30)]
        hurried = connect(cluster, cluster.replicas_of("k")[0], level, level)
        for timeout_ms, client in (*enumerate(clients, 2000), (900, hurried)):
            client.call("KV.CONSISTENCY", "TIMEOUT", timeout_ms)
        replies = ask_in_turn(cluster, clients, NEW_JOB)
        cluster.wait_ms(1500)
        with pytest.raises(ReplyError, match="TIMEOUT.*nothing was done"):
            hurried.call(*NEW_JOB)
        cluster.wait_until(lambda: len(replies) == len(clients))
        assert set(replies.values()) == set(range(1, len(clients) + 1))


def test_commands_of_two_logs_do_not_take_a_distant_commit_each():
    with simulated("aabb", 300) as cluster:
        leader = cluster.replicas_of("k")[0]
        clients = [connect(cluster, leader, level, level) for level in ("QUORUM", "LOCAL_QUORUM") * 20]
        cluster.load(clients[:2], lambda _: [("INCR", "{k}warm")], 2000, 100)
        replies = ask_in_turn(cluster, clients, ("INCR", "k"), 30)
        cluster.wait_ms(8 * 300)
        assert set(replies.values()) == set(range(1, len(clients) + 1))


@pytest.mark.parametrize(("pop", "push", "round_trips"), [
    (("BLPOP", "k", 0), [("RPUSH", "k", *range(20))], 6),
    (("BLPOP", "k", 0), [("RPUSH", "k", *range(1000))], 6),
    (("BLMOVE", "k", "{k}begun", "LEFT", "LEFT", 0), [("RPUSH", "k", *range(20))], 6),
    (("BZPOPMIN", "k", 0), [("ZADD", "k", *range(40))], 6),
    (("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "BLOCK", 0, "STREAMS", "{k}s", ">"),
     [("XADD", "{k}s", "*", 1, 1)] * 20, 18)])
def test_twenty_blocked_clients_of_a_spread_database_are_served_together(pop, push, round_trips):
    with simulated("abc", 300) as cluster:
        leader, *others = cluster.replicas_of("k")
        producer = cluster.connect(leader)
        producer.call("XGROUP", "CREATE", "{k}s", "g", 0, "MKSTREAM")
        replies = ask_in_turn(cluster, [cluster.connect(others[0]) for _ in range(20)], pop)
        cluster.wait_ms(2000)
        producer.ask(push, id)
        cluster.wait_ms(round_trips * 300)
        assert len(set(map(repr, replies.values()))) == 20


@pytest.mark.parametrize("former_length", [1, 1000])
def test_only_as_many_clients_pop_as_there_are_elements(former_length):
    with simulated("abc", 300) as cluster:
        leader, far, _ = cluster.replicas_of("k")
        producer, clients = cluster.connect(leader), [cluster.connect(far) for _ in range(10)]
        producer.call("RPUSH", "k", *range(former_length))
        producer.call("LPOP", "k", former_length)
        replies = ask_in_turn(cluster, clients, ("BLPOP", "k", 0))
        cluster.wait_ms(2000)
        producer.call("RPUSH", "k", *"abc")
        cluster.wait_ms(300)
        [group] = cluster.machines[far].node.member.blocked.groups.values()
        assert sum(client.is_busy for client in group.clients) == 3
        cluster.wait_ms(1500)
        assert [replies[client][1] for client in clients[:3]] == [b"a", b"b", b"c"]
