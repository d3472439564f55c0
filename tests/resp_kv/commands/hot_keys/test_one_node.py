"""HOTKEYS on one node, where it differs from Redis or has no twin there. See tests/e2e/test_hot_keys.py."""

import pytest

from tests.resp_kv.rig import encode

START = "HOTKEYS START METRICS 2 CPU NET COUNT 64".split()


def as_map(flat):
    return dict(zip(flat[::2], flat[1::2], strict=True))


def bytes_by_key(reply):
    return as_map(as_map(reply[0])[b"by-net-bytes"])


def counted(client):
    return bytes_by_key(client.run("HOTKEYS", "GET"))


def test_cold_reads_count_once(rig):
    rig.run("MSET", "a", "1", "b", "22")
    rig.flush_to_tables()
    rig.run(*START)
    rig.raw(encode("GET", "a") + encode("GET", "b"))
    assert counted(rig) == {b"a": 20 + 7, b"b": 20 + 8}


def test_a_blocked_command_counts_when_it_ends(rig):
    rig.run(*START)
    waiter = rig.new_client()
    assert waiter.send("BLPOP", "a", 0) == b"" and counted(rig) == {}
    replies = rig.send("RPUSH", "a", "x") + waiter.raw(b"")
    assert counted(rig) == {b"a": len(encode("BLPOP", "a", 0) + encode("RPUSH", "a", "x") + replies)}


def test_a_transaction_that_was_open_at_the_start_counts_and_none_is_kept(rig):
    clients = [rig.new_client() for _ in range(3)]
    for client in clients:
        client.raw(b"MULTI\r\nGET a\r\n")
    rig.run(*START)
    clients[0].run("EXEC")
    clients[1].run("DISCARD")
    rig.node.leave(clients[2].connection)
    assert counted(rig) == {b"a": 25} and not rig.node.traffic.key_counter.transactions
    rig.run("HOTKEYS", "STOP")
    assert rig.node.traffic.key_counter is None


def test_only_keys_that_can_exist_are_shown_and_no_password(rig):
    rig.run(*START)
    rig.run("AUTH", "user", "secret")
    rig.run("GET", "k" * 70_000)
    assert rig.run("MIGRATE", "", 0, "", 0, 1, "AUTH2", "KEYS", "secret", "KEYS", "a") == b"NOKEY"
    assert list(counted(rig)) == [b"a"]


def test_a_user_sees_only_keys_that_it_may_read(rig):
    rig.run(*"ACL SETUSER ops on nopass ~own:* %W~blind:* +@admin".split(), "(%R~other:* +get)")
    rig.run(*START)
    rig.run("HOTKEYS", "TOP")
    rig.run("MGET", "own:a", "blind:a", "other:a", "private")
    rig.run("AUTH", "ops", "")
    assert set(counted(rig)) == {b"own:a", b"other:a"}
    assert {row[1] for row in as_map(rig.run("HOTKEYS", "TOP"))[b"keys"]} == {b"own:a", b"other:a"}


@pytest.mark.parametrize("rules", [
    "+@all -@admin", "+@all -@dangerous", "+@read +@write", "+@all -hotkeys", "+hotkeys|unknown"])
def test_rules_of_earlier_releases_load_and_forbid_it(rig, rules):
    assert rig.run(*f"ACL SETUSER app on nopass ~* {rules}".split()) == b"OK"
    rig.run("AUTH", "app", "")
    for name in "START", "STOP", "GET", "RESET", "TOP":
        assert str(rig.run("HOTKEYS", name)).startswith("NOPERM")


def test_bad_options_of_top_start_nothing(rig):
    for options in "BY", "BY size", "COUNT 0", "COUNT 65", "COUNT x", "BY cpu more":
        assert str(rig.run("HOTKEYS", "TOP", *options.split())).startswith(("ERR syntax", "ERR COUNT must"))
    assert rig.node.traffic.key_counter is None
