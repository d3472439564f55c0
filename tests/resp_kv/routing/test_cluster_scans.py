"""SCAN, KEYS, DBSIZE and RANDOMKEY in database 0: all keys for plain clients, shares for cluster clients."""

import pytest

from cluster.placement.keys import slot_of
from resp_kv.config.addresses import TOOL_NAME
from resp_kv.messages.channels import PATTERN, PLAIN, SHARD
from resp_kv.resp.encoding import encoded_commands
from resp_kv.routing.scan import map_readers
from resp_kv.routing.scan.all_nodes import SCAN_REQUEST
from resp_kv.shell.storage import store
from tests.resp_kv.mapped import Mapped
from tests.resp_kv.replicated import parsed

NAMES = sorted(b"key:%d" % number for number in range(60))


@pytest.fixture
def nodes(tmp_path):
    """Four nodes, each the master of one partition and without a copy of another."""
    made = Mapped(tmp_path)
    made.clients[0].pipeline(*[f"SET {name.decode()} v" for name in NAMES])
    yield made
    made.close()


def scanned(clients, *options):
    """Each page through the next client."""
    cursor, found = b"0", []
    for client in clients * 100:
        cursor, page = client.run("SCAN", cursor, *options)
        found += page
        if cursor == b"0":
            return sorted(found)
    raise AssertionError("it never ends")


def read_map(client):
    client.run("CLUSTER", "SLOTS")


def sizes(nodes):
    return [client.run("DBSIZE") for client in nodes.clients]


def test_a_plain_client_sees_all_keys_at_any_node(nodes):
    nodes[2].rig.flush_to_tables()
    assert sizes(nodes) == [60] * 4
    assert sorted(nodes.clients[1].run("KEYS", "*")) == NAMES
    for count in "1", "7", "1000":
        assert scanned(nodes.clients, "COUNT", count) == NAMES
    assert nodes.clients[0].run("SCAN", "0", "COUNT", "1000")[0] == b"0"
    assert nodes.clients[0].pipeline("SADD s m", "DBSIZE") == [1, 61]
    assert scanned(nodes.clients, "TYPE", "set") == scanned(nodes.clients, "MATCH", "s*") == [b"s"]
    assert "syntax error" in str(nodes.clients[0].run("SCAN", "0", "COUNT"))


def test_randomkey_finds_the_only_key(nodes):
    assert nodes.clients[0].pipeline("FLUSHDB", "RANDOMKEY", "SET a 1") == [b"OK", None, b"OK"]
    assert [client.run("RANDOMKEY") for client in nodes.clients] == [b"a"] * 4


@pytest.mark.parametrize("subcommand", ["SLOTS", "SHARDS", "NODES"])
def test_the_ordinary_port_shows_all_keys_whoever_has_read_the_map(nodes, subcommand):
    reader = nodes.clients[0]
    reader.run("CLUSTER", subcommand)
    assert sizes(nodes) == [60] * 4
    assert scanned([reader]) == sorted(reader.run("KEYS", "*")) == NAMES
    assert reader.pipeline("MULTI", "DBSIZE", "EXEC")[-1] == [60]


@pytest.mark.parametrize("mode", ["auto", "all"])
def test_a_tool_asks_for_the_share_by_reading_the_map(nodes, mode):
    for client in nodes.clients:
        client.pipeline(f"CONFIG SET cluster-scan {mode}", f"CLIENT SETNAME {TOOL_NAME}")
    assert sizes(nodes) == [60] * 4
    for client in nodes.clients:
        read_map(client)
    assert sum(sizes(nodes)) == 60
    assert sorted(name for client in nodes.clients for name in scanned([client])) == NAMES


@pytest.mark.parametrize("mode, ordinary, at_master", [("auto", 2, 1), ("all", 2, 2), ("share", 1, 1)])
def test_pubsub_tells_a_cluster_client_of_one_node(nodes, mode, ordinary, at_master):
    client = nodes.clients[1]
    client.run("CONFIG", "SET", "cluster-scan", mode)
    nodes.new_client(1).pipeline("SUBSCRIBE a", "SSUBSCRIBE a", "PSUBSCRIBE a*")
    nodes[1].rig.node.channels.elsewhere.heard(
        2, [(kind, name, 1, 0) for kind in (PLAIN, SHARD) for name in (b"a", b"b")] + [(PATTERN, b"*", 1, 0)])

    def counts(client):
        plain, shard, patterns, *names = client.pipeline(*[f"PUBSUB {words}" for words in (
            "NUMSUB a", "SHARDNUMSUB a", "NUMPAT", "CHANNELS", "SHARDCHANNELS")])
        return {plain[1], shard[1], patterns, *map(len, names)}

    read_map(client)
    master = nodes.cluster_client(1)
    assert (counts(client), counts(master)) == ({ordinary}, {at_master})
    master.run("SELECT", 1)
    assert counts(master) == {2}


def test_only_so_many_are_remembered(nodes, monkeypatch):
    monkeypatch.setattr(map_readers, "ORIGINS_MAX", 2)
    for number in range(50):
        reader = nodes.new_client(0)
        reader.connection.addr = f"10.0.0.{number}:1"
        read_map(reader)
        del nodes[0].rig.node.clients[reader.connection.id]
    readers = nodes[0].router.scans.readers
    assert list(readers.origins) == [b"10.0.0.48 ", b"10.0.0.49 "] and len(readers.ids) < 10


def test_a_scan_goes_on_as_it_began(nodes):
    cursor, first = nodes.clients[0].run("SCAN", "0")
    assert sorted(first + nodes.cluster_client(1).run("SCAN", cursor, "COUNT", "1000")[1]) == NAMES


@pytest.mark.parametrize("mode", ["auto", "all"])
def test_another_replica_walks_for_a_node_that_dies(nodes, mode):
    client = nodes.clients[0]
    client.run("CONFIG", "SET", "cluster-scan", mode)
    nodes.holding.add((0, 1))
    assert client.send("DBSIZE") == b""
    nodes.lose(1)
    nodes.pass_ms(50)
    assert parsed(client.output()) == [60] and scanned([client]) == NAMES
    nodes.lose(2)
    nodes.lose(3)
    assert str(client.run("KEYS", "*")).startswith("NOQUORUM")
    client.run("KV.CONSISTENCY", "READ", "ONE")
    assert str(client.run("KEYS", "*")).startswith("CLUSTERDOWN")


def test_a_frozen_node_is_not_asked_for_long_which_maps_it_has_told(nodes):
    client = nodes.cluster_client(0)
    share = client.run("DBSIZE")
    nodes.holding.update((other, 1) for other in (0, 2, 3))
    assert client.send("DBSIZE") == b""
    for _ in range(20):
        nodes.pass_ms(50)
    assert parsed(client.output()) == [share]


@pytest.mark.parametrize("question", [
    "KNOWS", "WALK 0 2 1 4096 4097;FLUSHALL", "WALK 0 2 1 4096 4097;KEYS",
    "WALK 99 2 1 4096 4097;DBSIZE", "WALK 0 2 3 4096 4097;DBSIZE",
    "WALK 0 2 1 4096;DBSIZE", "WALK 0 2 1 4096 16384;DBSIZE", "WALK x;DBSIZE",
    pytest.param("WALK 0 2 1 8192 8193;DBSIZE", id="slots that it does not hold")])
def test_questions_that_are_refused(nodes, question, caplog):
    replies = []
    nodes[0].router.scans.ask(1, [line.split() for line in question.encode().split(b";")], 1000,
                                    lambda reply, error: replies.append((reply, bool(error))))
    nodes.run()
    assert replies == [(None, True)] and not caplog.text


def test_a_long_count_is_made_once_and_for_its_own_slots(nodes, monkeypatch):
    monkeypatch.setattr(store, "COUNTED_AT_ONCE", 0)
    node, replies = nodes[2], []
    for last in b"4095", b"12287":
        question = SCAN_REQUEST + encoded_commands([[b"WALK", b"0", b"2", b"0", b"0", last], [b"DBSIZE"]])
        node.router.scans.answer(question, lambda reply, error: replies.append(reply), lambda: True)
    work = node.store.take_work()
    node.loaded()                          # a read of somebody else has come back from the disk
    assert node.store.take_work() is None
    work.run()
    node.store.install(work)
    node.loaded()
    assert replies == [b":%d\r\n" % sum(slot_of(name) <= last for name in NAMES) for last in (4095, 12287)]
