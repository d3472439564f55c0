"""Eviction on a simulated cluster. The scenario `cache` has the evictors, and the faults."""

import pytest

from cluster.placement.keys import DATABASE_AT, RECEIPTS
from resp_kv.routing.across.parts import Step
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.across.five_nodes import five_nodes, multi, stop_before

CACHES = {"eviction-databases": "0 1", "eviction-disk-bytes": "64mb"}
READ = "return redis.call('GET', KEYS[1])"


def stamp_of(cluster, key):
    return max(machine.node.front.keyspaces[0].written_hlc(key) or 0 for machine in cluster.machines)


def test_only_the_version_that_was_seen_is_evicted():
    with five_nodes() as cluster:
        client = cluster.connect(0)
        client.call("SET", "a", "old")
        old = stamp_of(cluster, b"a")
        client.call("SET", "a", "new")
        assert [client.call("KV.EVICT", "a", stamp) for stamp in (old, 1 << 62)] == [0, 0]
        assert client.call("KV.EVICT", "a", stamp_of(cluster, b"a")) == len("anew")
        assert client.call("GET", "a") is None


def test_a_key_that_a_transaction_holds_is_not_evicted():
    with five_nodes() as cluster:
        client, replies = cluster.connect(1), []
        client.call("MSET", "a", 1, "b", 1)
        stamps = {key: stamp_of(cluster, key) for key in (b"a", b"b")}
        stop, _ = stop_before(cluster, Step.CHECK, cluster.connect(0), multi("INCR a", "INCR b"))
        client.ask([("KV.EVICT", b"a", stamps[b"a"]), ("KV.EVICT", b"b", stamps[b"b"])], replies.append)
        cluster.loop.run(cluster.loop.now_ms + 50)
        stop.go_on()
        cluster.wait_until(lambda: replies)
        assert cluster.connect(2).call("MGET", "a", "b") == [b"2", b"2"]


def evictors_of(cluster):
    evictions = [machine.node.member.eviction for machine in cluster.machines]
    for eviction in evictions:
        eviction.follow_config()
    cluster.loop.run(cluster.loop.now_ms + 100)
    return [eviction.evictor for eviction in evictions]


@pytest.mark.parametrize("database", [0, 1])
def test_the_uses_at_any_node_count(database):
    """The oldest keys are read at all nodes in turn, also at those that hold no copy."""
    with five_nodes(settings=CACHES) as cluster:
        evictors = evictors_of(cluster)
        clients = [cluster.connect(node, database) for node in range(5)]
        unheard = [cluster.connect(node, database) for node in range(5)]
        for client in unheard:
            client.call("CLIENT", "NO-TOUCH", "ON")
        keys = [f"k{number}" for number in range(150)]
        for key in keys:
            clients[0].call("SET", key, "v" * 100)
            cluster.loop.run(cluster.loop.now_ms + 20)
        for number in range(5):
            used, unused = keys[number:20:5], keys[20 + number:40:5]
            for client, (first, second, third, fourth) in (clients[number], used), (unheard[number], unused):
                client.call("GET", first)
                client.call("EVAL", READ, 1, second)
                client.pipeline(*multi(["STRLEN", third]))
                client.pipeline(*multi(["EVAL", READ, 1, fourth]))
            clients[number].call("EXISTS", *unused)

        def count_left():
            for evictor in evictors:
                evictor.goal_bytes = evictor.freed_bytes + 500
                evictor.advance()
            cluster.loop.run(cluster.loop.now_ms + 100)
            return clients[0].call("EXISTS", *keys)

        while count_left() > 50:
            pass
        assert clients[0].call("EXISTS", *keys[:20]) == 20 and not clients[0].call("EXISTS", *keys[20:40])


@pytest.mark.parametrize("node", range(5))
def test_a_full_cache_refuses_a_script_where_it_runs(node):
    with five_nodes(settings=CACHES) as cluster:
        evictors_of(cluster)
        client = cluster.connect(node)
        client.call("SET", "a", "v")
        for machine in cluster.machines:
            machine.node.member.eviction.grant(0, "OOM it is full", is_urgent=False)
        with pytest.raises(ReplyError, match=r"^OOM it is full"):
            client.call("EVAL", "return redis.call('APPEND', KEYS[1], 1)", 1, "a")
        with pytest.raises(ReplyError, match=r"^OOM it is full"):
            client.call("EVAL", "redis.call('APPEND', 'b', 1) redis.call('DEL', 'a')", 0)
        assert client.call("EVAL", "return redis.call('DEL', 'b', 'c')", 0) == 0
        assert client.call("EVAL", READ, 1, "a") == b"v" and client.call("EXPIRE", "a", 100) == 1


@pytest.mark.parametrize("settings", [CACHES, {}], ids=["cache", "other"])
def test_the_receipts_of_a_cache_do_not_keep_the_pages_that_a_pipeline_reads_back(settings):
    with five_nodes(settings=settings) as cluster:
        evictors_of(cluster)
        page, replies = b"p" * 2000, []
        commands = [command for key in range(20) for command in (("SET", key, page), ("GET", key))]
        cluster.connect(0).ask(commands, replies.append)
        cluster.wait_until(lambda: replies)
        assert replies == [page]
        is_kept = any(record.key[DATABASE_AT] == RECEIPTS and page in (record.value or b"")
                      for machine in cluster.machines for record in machine.node.engine.scan(b"", b"\x40"))
        assert is_kept == (not settings)
