"""Each way through a cluster counts once, and HOTKEYS TOP adds up all nodes."""

from collections import Counter

import pytest

from resp_kv.commands.hot_keys.watch import UNASKED_WINDOWS_MAX, WINDOW_MS
from tests.resp_kv.commands.hot_keys.test_one_node import START, as_map, bytes_by_key, counted
from tests.resp_kv.replicated import Client
from tests.resp_kv.rig import encode
from tests.resp_kv.routing.whole import FOLLOWER, nodes  # noqa: F401
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow

LOAD = [line.split() for line in (
    "SET plain 1", "GET plain", "GET plain", "GET missing", "INCR n", "INCR m", "HSET h f 1", "HGETALL h",
    "GET h", "LPUSH n x", "MSET a 1 b 22 c 333", "MGET a b c a", "DEL a b", "RENAME c {c}2", "SET nx 1 NX",
    f"SET long {'x' * 9000}", "GET long", "EVAL return(redis.call('INCR',KEYS[1])) 1 script",
    "RPUSH list 2 1", "SORT list", "BLPOP list 0", "OBJECT ENCODING h", "ZUNION 2 {z}1 {z}2", "DBSIZE",
    "MULTI", "SET {t}1 1", "PING", "GET {t}2", "EXEC", "MULTI", "INCR split", "CLIENT GETNAME", "EXEC",
    "WATCH w", "MULTI", "INCR w", "EXEC", "WATCH w", "INCR w", "MULTI", "GET {w}aborted", "EXEC", "PING")]


def top(client, *options):
    reply = as_map(client.call("HOTKEYS", "TOP", *options))
    return list(map(as_map, reply[b"keys"])), list(map(as_map, reply[b"partitions"])), reply[b"missing"]


@pytest.mark.parametrize("database", [0, 1], ids=["spread", "whole"])
def test_every_node_counts_the_bytes_that_a_single_node_does(rig, database):
    rig.run(*START)
    rig.raw(b"".join(encode(*words) for words in LOAD))
    expected = counted(rig)
    assert len(expected) == 19 and b"{w}aborted" not in expected
    with simulated("aaaaa", replication=3) as cluster:
        clients = [cluster.connect(node, database) for node in range(5)]
        for client in clients:
            client.call(*START)
        for client in clients:
            client.pipeline(["FLUSHDB"], *LOAD)
        assert [bytes_by_key(client.call("HOTKEYS", "GET")) for client in clients] == [expected] * 5


@pytest.mark.parametrize("database", [0, 1], ids=["spread", "whole"])
def test_a_client_that_has_waited_counts_once(database):
    with simulated("aaa") as cluster:
        for node in range(3):
            client, replies = cluster.connect(node, database), []
            client.call(*START)
            client.ask([["BLPOP", "a", 0]], replies.append)
            cluster.wait_ms(100)
            cluster.connect((node + 1) % 3, database).call("RPUSH", "a", "x")
            cluster.wait_until(replies.copy)
            assert bytes_by_key(client.call("HOTKEYS", "GET")) == {
                b"a": len(encode("BLPOP", "a", 0) + encode("a", "x"))}


def test_the_read_port_counts(nodes):  # noqa: F811
    nodes.clients[FOLLOWER].run(*START)
    Client(nodes, nodes[FOLLOWER], on_read_port=True).pipeline("GET a", "SET refused 1")
    assert counted(nodes.clients[FOLLOWER]) == {b"a": 25}


def test_top_follows_the_load_of_all_nodes_and_stops_by_itself():
    with simulated("aaaaa", replication=3) as cluster:
        operator = cluster.connect(0)
        operator.call(*START, "DURATION", 20)
        assert top(operator) == ([], [], [])
        for node in range(5):
            cluster.connect(node).pipeline(*[["GET", b"\xff"]] * 3, ["GET", f"cold:{node}"])
            cluster.connect(node, 1).pipeline(["MULTI"], *[["INCR", b"\xff"]] * 6, ["EXEC"])
        cluster.wait_ms(4000)
        keys, partitions, _ = top(operator)
        assert [(row[b"key"], row[b"database"], round(float(row[b"share"]), 1)) for row in keys[:2]] == [
            (b"\xff", 1, 0.6), (b"\xff", 0, 0.3)]
        shares = Counter()
        for row in keys:
            where = as_map(cluster.connect(0, row[b"database"]).call("KV.WHERE", row[b"key"]))
            assert row[b"partition"] == where[b"partition"]
            assert row[b"nodes"] == [as_map(replica)[b"address"] for replica in where[b"replicas"]]
            shares[row[b"database"], row[b"partition"]] += float(row[b"share"])
        assert {(row[b"database"], row[b"partition"]): float(row[b"share"])
                for row in partitions} == pytest.approx(shares, abs=0.001)
        for _ in range(2):
            cluster.wait_ms(WINDOW_MS)
            operator.call("GET", "late")
            keys, _, _ = top(operator)
        assert [row[b"key"] for row in keys] == [b"late"]
        cluster.wait_ms(UNASKED_WINDOWS_MAX * WINDOW_MS)
        assert [machine.node.front.traffic.key_counter for machine in cluster.machines] == [None] * 5
        assert bytes_by_key(operator.call("HOTKEYS", "GET"))[b"late"] == 2 * len(
            encode("GET", "late") + b"$-1\r\n")


def test_a_node_sends_only_so_many_long_names():
    with simulated("aaa") as cluster:
        operator = cluster.connect(0)
        top(operator, "BY", "NET")
        names = [b"k" * (60_000 - number) for number in range(8)]
        cluster.connect(1).pipeline(*[["GET", name] for name in names])
        assert [row[b"key"] for row in top(operator, "BY", "NET")[0]] == names[:4]
