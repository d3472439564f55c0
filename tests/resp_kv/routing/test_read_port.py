"""Connections to sentinel-read-port: they read like all others, and cannot write by any way."""

import pytest

from resp_kv.commands.server.introspection import every_row
from tests.resp_kv.replicated import Client
from tests.resp_kv.routing.whole import FOLLOWER, LEADER, executed, nodes  # noqa: F401

READ_ONLY = "READONLY You can't write against a read only replica."
WRITING = "return redis.call('SET', KEYS[1], 'changed')"


@pytest.fixture(params=[0, 1], ids=["spread", "whole"])
def clients(nodes, request):  # noqa: F811
    pair = nodes.clients[LEADER], Client(nodes, nodes[FOLLOWER], on_read_port=True)
    for client in pair:
        client.run("SELECT", request.param)
    pair[0].run("SET", "key", "value")
    return pair


def test_reads_see_the_last_write(clients):
    writer, reader = clients
    for number in range(3):
        writer.run("HSET", "hash", "field", number)
        assert reader.pipeline("HGET hash field", "GET key") == [b"%d" % number, b"value"]
    assert reader.run("EVAL", "return redis.call('GET', KEYS[1])", 1, "key") == b"value"
    assert executed(reader, "GET key", ["EVAL", "return KEYS[1]", 1, "key"]) == [b"value", b"key"]
    assert b"replica" in reader.run("HELLO") and b"master" in writer.run("HELLO")


def test_every_command_that_writes_is_refused(clients):
    writer, reader = clients
    for row in every_row(writer.node.rig.node.commands):
        if "write" in row.flags:
            words = row.name.split("|")
            assert str(reader.run(*words, *["key"] * (abs(row.arity) - len(words)))) == READ_ONLY, row.name
    reader.run("RESET")
    assert list(map(str, reader.pipeline("MULTI", "DEL key", "EXEC")[1:])) == [
        READ_ONLY, "EXECABORT Transaction discarded because of previous errors."]


def test_scripts_cannot_write_at_the_leader(clients):
    writer, reader = clients
    sha = reader.run("SCRIPT", "LOAD", WRITING)
    library = "#!lua name=l\nredis.register_function('f', function(keys) redis.call('DEL', keys[1]) end)"
    assert writer.run("FUNCTION", "LOAD", library) == b"l"
    for words in ["EVAL", WRITING], ["EVALSHA", sha], ["FCALL", "f"]:
        for reply in reader.run(*words, 1, "key"), *executed(reader, [*words, 1, "key"]):
            assert str(reply).startswith("READONLY ")
    assert writer.run("GET", "key") == b"value"


def test_a_user_keeps_its_rules(clients):
    _, reader = clients
    reader.run("ACL", "SETUSER", "app", "on", ">word", "~k*", "+get", "+set", "+eval")
    reader.run("AUTH", "app", "word")
    replies = reader.pipeline("GET key", "GET other", "SET key 1", "DEL key")
    assert [str(reply).split()[0] for reply in replies] == ["b'value'", "NOPERM", "READONLY", "NOPERM"]
    assert reader.run("EVAL", "return redis.call('GET', KEYS[1])", 1, "key") == b"value"
