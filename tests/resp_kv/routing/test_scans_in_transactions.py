"""KEYS, DBSIZE, SCAN and RANDOMKEY in a transaction of a spread database."""

import pytest

from cluster.placement.keys import slot_of
from resp_kv.commands.scripts.named_keys import slot_of_pattern
from tests.resp_kv.mapped import NODES, Mapped

NAMES = sorted(b"key:%d" % number for number in range(60))


@pytest.fixture
def nodes(tmp_path):
    made = Mapped(tmp_path)
    made.clients[0].pipeline(*[f"SET {name.decode()} v" for name in NAMES])
    yield made
    made.close()


def executed(client, *commands):
    return client.pipeline("MULTI", *commands, "EXEC")[-1]


def test_a_plain_client_gets_all_keys_at_any_node(nodes):
    for client in nodes.clients:
        size, pong, listed, (cursor, page) = executed(client, "DBSIZE", "PING", "KEYS *", "SCAN 0 COUNT 1000")
        assert (size, pong, sorted(listed), cursor, sorted(page)) == (60, b"PONG", NAMES, b"0", NAMES)


def test_a_scan_goes_on_in_and_out_of_transactions(nodes):
    cursor, found = b"0", []
    for number, client in enumerate(nodes.clients * 20):
        words = f"SCAN {cursor.decode()} COUNT 7"
        [(cursor, page)] = executed(client, words) if number % 3 != 1 else client.pipeline(words)
        found += page
        if cursor == b"0":
            break
    assert sorted(found) == NAMES


def test_randomkey_finds_the_only_key(nodes):
    nodes.clients[0].pipeline("FLUSHDB", "SET a 1")
    assert [executed(client, "RANDOMKEY") for client in nodes.clients] == [[b"a"]] * NODES


def test_a_mistake_is_the_error_of_its_command(nodes):
    cursor, option, size = executed(nodes.clients[0], "SCAN x", "SCAN 0 COUNT", "DBSIZE")
    assert ("invalid cursor" in str(cursor), "syntax error" in str(option), size) == (True, True, 60)


def test_each_scan_has_the_database_that_was_selected_before_it(nodes):
    client = nodes.clients[1]
    assert executed(client, "DBSIZE", "SELECT 2", "DBSIZE") == [60, b"OK", 0]
    assert executed(client, "SELECT 0", "DBSIZE", "SET new 1", "SELECT 2") == [b"OK", 60, b"OK", b"OK"]
    assert client.run("DBSIZE") == 0


def test_cluster_clients_keep_the_share_of_their_node(nodes):
    clients = [nodes.cluster_client(number) for number in range(NODES)]
    clients[0].run("CLUSTER", "SLOTS")
    shares = [executed(client, "KEYS *", "DBSIZE") for client in clients]
    assert all(0 < len(listed) == size < 60 for listed, size in shares)
    assert sorted(name for listed, _ in shares for name in listed) == NAMES


def test_beside_keys_a_scan_shows_the_earlier_writes_and_not_the_later_ones(nodes):
    for client in nodes.clients:
        assert executed(client, "GET key:1", "DBSIZE", "GET key:1") == [b"v", 60, b"v"]
        assert executed(client, "DBSIZE", "SET new 1", "DBSIZE", "KEYS n*") == [60, b"OK", 61, [b"new"]]
        assert executed(client, "KEYS n*", "DEL new", "KEYS n*") == [[b"new"], 1, []]


def test_a_changed_watched_key_discards_the_scans(nodes):
    client = nodes.clients[1]
    client.run("WATCH", "key:1")
    assert executed(client, "DBSIZE") == [60]
    client.run("WATCH", "key:1")
    nodes.clients[2].run("SET", "key:1", "other")
    assert executed(client, "DBSIZE", "DEL key:1") is None
    assert client.run("GET", "key:1") == b"other"


def test_the_slot_of_its_keys_is_listed_between_two_writes(nodes):
    for client in nodes.clients:
        assert executed(client, "SET {t}a 1", "KEYS {t}*", "DEL {t}a") == [b"OK", [b"{t}a"], 1]


def test_the_replies_of_scans_count_towards_the_limit_of_a_transaction(nodes):
    client = nodes.clients[0]
    client.pipeline(*[f"SET {number}{'x' * 1000} v" for number in range(600)])
    nodes[0].rig.config.set({"max-reply-bytes": "1mb"})
    first, second = executed(client, "KEYS *", "KEYS *")
    assert len(first) == 660 and "max-reply-bytes" in str(second)


@pytest.mark.parametrize("pattern, key", [
    (b"{t}*", b"t"), (b"a:{t}:?", b"t"), (b"name", b"name"), (b"*", None), (b"a*{t}", None), (b"{t*}", None),
    (b"{}{t}*", None), (b"[{]t}*", None), (b"{\\t}*", None)])
def test_only_a_hash_tag_before_any_wildcard_fixes_the_slot(pattern, key):
    assert slot_of_pattern(pattern) == (key and slot_of(key))
