"""Clients of a node that has no replica: what another one answers for it looks as ever."""

import pytest

from cluster.placement.assignment import at_rest
from cluster.quorum.plan import Plan
from tests.resp_kv.replicated import Replicated, nodes, parsed
from tests.resp_kv.rig import encode

__all__ = ["nodes"]


@pytest.fixture
def four(tmp_path):
    made = Replicated(tmp_path, 4, [0, 1, 2])
    yield made
    made.close()


def test_every_kind_of_answer(four):
    client = four.clients[3]
    client.run("RPUSH", "list", "v")
    client.run("SET", "short", "v", "PX", 50)
    client.run("SET", "k", "v")
    client.run("INCR", "n")
    assert client.run("GET", "short") == b"v"
    four.pass_ms(60)
    replies = client.pipeline("GET k", "GET none", "GET list", "GET short", "GET n", "HELLO 3", "GET none")
    assert replies[:2] == [b"v", None] and str(replies[2]).startswith("WRONGTYPE")
    assert replies[3:5] == [None, b"1"] and replies[6] is None
    assert four[3].coordinator.stats()["consulted_reads"] == 7
    assert four[3].coordinator.stats()["unanswered_reads"] == 0


def test_who_wants_no_stand_ins_gets_none(tmp_path):
    nodes = Replicated(tmp_path, 5, [0, 1, 2])
    for node in nodes:
        node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
    client = nodes.clients[3]
    client.run("KV.CONSISTENCY", "SLOPPY", "no")
    client.run("SET", "k", "v")
    nodes.pass_ms(3000)
    nodes.down(1, 2)
    nodes.pass_ms(600)
    got = client.send("GET", "k")
    for _ in range(150):
        nodes.pass_ms(10)
        got += client.output()
    [reply] = parsed(got)
    assert str(reply).startswith("NOQUORUM")
    nodes.close()


def test_a_level_that_can_no_more_be_met(four):
    """The keys have one replica by now, and two are wanted."""
    clients = [four.clients[3], four.new_client(3)]
    for client in clients:
        client.run("KV.CONSISTENCY", "READ", "2")
    four.clients[0].run("SET", "k", "v")
    four.hold(3, 0)
    for client in clients:
        client.send("GET", "k")
    coordinator = four[3].coordinator
    coordinator.use_members(coordinator.roster.members, 3, coordinator.roster.actor,
                            [Plan(0, (0,), (1, 2, 3), ("dc1",), 3, "dc1", at_rest((0,), 9))])
    coordinator.go_on()
    four.pass_ms(20)
    four.pass_ms(20)
    for client in clients:
        [reply] = parsed(client.output())
        assert str(reply).startswith("ERR level TWO cannot be met")


def test_a_pipeline_keeps_its_order_while_one_that_shares_the_lease_is_frozen(nodes):
    reader, writer = nodes.clients[1], nodes.clients[0]
    writer.run("SET", "a", "0")
    nodes.pass_ms(10)
    for _ in range(4):
        for _ in range(60):
            reader.run("GET", "a")
        nodes.pass_ms(125)
    assert nodes[1].coordinator.stats()["leases_shared"]
    for other in (0, 2):
        nodes.hold(1, other)
        nodes.hold(other, 1)
    got = writer.raw(encode("SET", "a", "1") + encode("SET", "a", "2"))
    for turn in range(150):
        nodes.pass_ms(10)
        got += writer.output()
        if turn == 100:
            nodes.down(1)
    assert parsed(got) == [b"OK", b"OK"] and writer.run("GET", "a") == b"2"
