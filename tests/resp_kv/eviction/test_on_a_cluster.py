"""KV.EVICT on a simulated cluster. The scenario `cache` has the evictors, and the faults."""


from resp_kv.routing.across.parts import Step
from tests.resp_kv.routing.across.five_nodes import five_nodes, multi, stop_before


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
