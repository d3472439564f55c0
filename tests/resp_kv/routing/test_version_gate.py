"""Until the cluster version is raised, nodes refuse what release 0.2.0 lacks, and send none of it."""

import pytest

from resp_kv.node.node import Node
from tests.resp_kv.mapped import Mapped
from tests.resp_kv.routing.whole import FOLLOWER, executed, nodes  # noqa: F401

NEW = {
    "MSETEX 1 {s}k v EX 9": 1, "XDELEX s IDS 1 1": [1], "XACKDEL s g IDS 1 1": [-1],
    "XADD s NOMKSTREAM MAXLEN ~ 9 LIMIT 9 ACKED 2 f v": b"2-0", "XADD s keepref 2 f v": b"2-0",
    "XTRIM s MINID 5 DELREF": 1, "XREAD COUNT 1 STREAMS s +": [[b"s", [[b"1-0", [b"f", b"v"]]]]],
    "XREAD BLOCK 0 STREAMS s +": [[b"s", [[b"1-0", [b"f", b"v"]]]]],
    "HSCAN {s}h 0 COUNT 5 NOVALUES": [b"0", [b"f"]],
}
CALL = "return redis.call(unpack(ARGV))"


@pytest.fixture
def upgraded(monkeypatch):
    """The Nodes that have heard of the upgrade."""
    heard = set()
    monkeypatch.setattr(Node, "cluster_version", property(lambda node: 2 if node in heard else 1))
    return heard


@pytest.fixture(params=[0, 1], ids=["spread", "whole"])
def client(nodes, upgraded, request):  # noqa: F811
    made = nodes.new_client(FOLLOWER)
    made.run("SELECT", request.param)
    fill(made)
    return made


def fill(client):
    for line in "DEL s", "XADD s 1 f v", "HSET {s}h f v":
        client.run(*line.split())


def is_refusal(reply):
    return isinstance(reply, Exception) and "resp-kv cluster upgrade" in str(reply)


def test_nothing_new_leaves_its_node(nodes, client):  # noqa: F811
    for line in NEW:
        for before in [], ["MULTI"]:
            queued = list(nodes.queue)
            client.pipeline(*before)
            reply = client.send(*line.split(), go=False)
            assert b"resp-kv cluster upgrade" in reply and not nodes.depart() and list(nodes.queue) == queued
        assert str(client.run("EXEC")).startswith("EXECABORT")
        assert is_refusal(client.run("EVAL", CALL, 1, "s", *line.split())), line
    assert is_refusal(client.run("CLIENT", "KILL", "MAXAGE", 5))
    assert is_refusal(client.run("EVAL", "return os.clock()", 1, "s"))
    assert client.pipeline("XLEN s", "EXISTS {s}k") == [1, 0]


def test_a_node_without_others_refuses_the_same(rig, upgraded):
    fill(rig)
    assert all(is_refusal(rig.run(*line.split())) for line in NEW)


def test_keys_and_values_that_look_like_new_options_pass(client):
    lines = "XADD acked 1 delref keepref", "XREAD STREAMS + 0", "HSCAN h 0 MATCH novalues"
    assert client.pipeline(*lines) == [b"1-0", None, [b"0", []]]


def test_a_node_that_has_not_heard_runs_what_another_one_sends(client, upgraded):
    upgraded.add(client.node.rig.node)
    for line, reply in NEW.items():
        assert client.run(*line.split()) == reply, line
        fill(client)
        assert executed(client, line) == [reply], line
        fill(client)


def test_the_reported_version_and_the_commands_follow_the_upgrade(rig, upgraded):
    def shown():
        return (rig.run("HELLO")[3], rig.run("INFO", "server").split()[2],
                rig.run("EVAL", "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}", 0),
                b"msetex" in rig.run("COMMAND", "LIST"), rig.run("COMMAND", "INFO", "xdelex") != [None])

    assert shown() == (b"7.2.5", b"redis_version:7.2.5", [b"7.2.5", 0x070205], False, False)
    upgraded.add(rig.node)
    assert shown() == (b"7.4.7", b"redis_version:7.4.7", [b"7.4.7", 0x070407], True, True)
    assert rig.run("EVAL", "local began = os.clock() while os.clock() == began do end return 1", 0) == 1


def test_sort_may_read_the_keys_of_its_slot_after_the_upgrade(tmp_path, upgraded):
    cluster = Mapped(tmp_path)
    for client in cluster.clients:
        upgraded.clear()
        client.pipeline("DEL {t}l", "RPUSH {t}l a b", "SET {t}a 2", "SET {t}b 1")
        assert is_refusal(client.run("SORT", "{t}l", "BY", "{t}*"))
        upgraded.update(node.rig.node for node in cluster)
        assert client.pipeline("SORT {t}l BY {t}*", "SET {t}b 3", "SORT_RO {t}l BY {t}* GET {t}*") == [
            [b"b", b"a"], b"OK", [b"2", b"3"]]
        for pattern in "*{t}", "{t*}", "{other}*", "{}{t}*":
            assert "may be in different slots" in str(client.run("SORT", "{t}l", "GET", pattern))
    cluster.close()
