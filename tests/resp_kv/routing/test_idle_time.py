"""OBJECT IDLETIME counts every write, of any type and size, on a single node and on each of a cluster."""

import pytest

from tests.resp_kv.large import forget
from tests.resp_kv.paged import PagedNode
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]
DEADLINES = ["EXPIRE k 9000", "PERSIST k"]
TYPES = {
    "string": ("APPEND k " + "1" * 100, ["SETRANGE k 1 x", "SETBIT k 1 1", "GETEX k EX 9000", "SET k 1",
                                         "INCR k", "INCR k"]),
    "hash": ("HSET k {n} 1", ["HSET k 1 2", "HSET k 1 2", "HINCRBY k 1 1", "HDEL k 0",
                              "HEXPIRE k 9000 FIELDS 1 1", "HEXPIRE k 9500 FIELDS 1 2",
                              "HEXPIRE k 9600 FIELDS 1 2", "HINCRBY k 3 1", "HPERSIST k FIELDS 1 2"]),
    "set": ("SADD k {n}", ["SADD k x", "SREM k 1", "SPOP k"]),
    "zset": ("ZADD k 1 {n}", ["ZINCRBY k 1 1", "ZPOPMIN k"]),
    "list": ("RPUSH k {n}", ["LSET k 1 x", "LPOP k", "LMOVE k k LEFT RIGHT"]),
    "stream": ("XADD k {n}-1 f v", [
        "XADD k * f v", "XGROUP CREATE k g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS k >", "XACK k g 0-1",
        "XCLAIM k g d 0 1-1", "XGROUP SETID k g 0", "XGROUP DELCONSUMER k g d", "XDEL k 2-1"]),
    "document": ('JSON.MERGE k $ {{"a{n}":1,"b{n}":"' + "v" * 100 + '"}}',
                 ["JSON.NUMINCRBY k $.a1 1", "JSON.DEL k $.b1"]),
}


def check(run, idle_times, pass_ms, restart, kind, size):
    filling, writes = TYPES[kind]
    for n in range(size):
        run(*filling.format(n=n).split())
    pass_ms(2600)
    for line in DEADLINES + writes + DEADLINES:
        assert idle_times() == {2}, line
        assert not isinstance(run(*line.split()), Exception), line
        assert idle_times() == {0}, line
        restart()
        assert idle_times() == {0}, line
        pass_ms(2600)


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("size", [5, 200])
@pytest.mark.parametrize("kind", TYPES)
def test_on_a_single_node(tmp_path, kind, size):
    node = PagedNode(tmp_path, 1 << 20, 64)
    check(lambda *words: node.run(*words), lambda: {node.run("OBJECT", "IDLETIME", "k")},
          lambda ms: node.rig.advance(ms), node.restart, kind, size)
    node.rig.close()


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("size", [5, 200])
@pytest.mark.parametrize("kind", TYPES)
def test_on_each_node_of_a_cluster(nodes, kind, size):
    check(nodes.clients[1].run, lambda: {client.run("OBJECT", "IDLETIME", "k") for client in nodes.clients},
          nodes.pass_ms, lambda: forget(nodes, 0), kind, size)
