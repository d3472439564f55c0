"""A change of function libraries is acknowledged only when a majority has it."""

import pytest

from cluster.repair.part import Part
from resp_kv.commands.library_quorum import BESIDE_WRITES, NO_MAJORITY, UNCONFIRMED
from resp_kv.commands.scripts.shelf import Shelf
from tests.resp_kv.replicated import parsed
from tests.resp_kv.routing.whole import executed, nodes, transaction

__all__ = ["nodes"]
OLD = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
NEW = OLD.replace("1", "2")


def codes(nodes):
    return [[library[-1].decode() for library in client.run("FUNCTION", "LIST", "WITHCODE")]
            for client in nodes.clients]


@pytest.mark.parametrize("is_silent", [False, True], ids=["disconnected", "silent"])
def test_a_node_that_is_cut_off_refuses_every_change(nodes, is_silent):
    client = nodes.clients[0]
    client.run("FUNCTION", "LOAD", OLD)
    payload = client.run("FUNCTION", "DUMP")
    for other in 1, 2:
        nodes.hold(0, other) if is_silent else nodes.lose(other)
    for words in ["LOAD", "REPLACE", NEW], ["FLUSH"], ["DELETE", "lib"], ["RESTORE", payload, "FLUSH"]:
        reply = client.send("FUNCTION", *words)
        nodes.pass_ms(10_000)
        assert list(map(str, parsed(reply + client.output()))) == [NO_MAJORITY]
        assert str(executed(client, ["FUNCTION", *words])) == NO_MAJORITY
    nodes.let_go()
    assert codes(nodes) == [[OLD]] * 3


def test_a_majority_is_enough(nodes):
    nodes.lose(2)
    assert nodes.clients[0].run("FUNCTION", "LOAD", OLD) == b"lib" and codes(nodes)[:2] == [[OLD]] * 2
    assert executed(nodes.clients[0], "FUNCTION FLUSH", ["FUNCTION", "LOAD", NEW]) == [b"OK", b"lib"]
    assert codes(nodes)[:2] == [[NEW]] * 2


def make_suspect(node):
    node.whole.suspect_start.is_pending = True
    node.whole.suspect_start.begin()


@pytest.mark.parametrize("suspect", [0, 1], ids=["this node", "the other"])
def test_a_suspect_member_is_no_part_of_the_majority(nodes, suspect):
    client = nodes.clients[0]
    client.run("FUNCTION", "LOAD", OLD)
    nodes.lose(2)
    make_suspect(nodes.nodes[suspect])
    assert str(client.run("FUNCTION", "FLUSH")) == NO_MAJORITY and codes(nodes)[:2] == [[OLD]] * 2


@pytest.mark.parametrize("suspects", [[0], [1], [0, 1, 2]])
def test_all_members_are_enough_in_any_state(nodes, suspects):
    for number in suspects:
        make_suspect(nodes.nodes[number])
    assert nodes.clients[0].run("FUNCTION", "LOAD", OLD) == b"lib"


def test_a_member_that_is_receiving_its_first_partitions_counts(nodes, monkeypatch):
    nodes.lose(2)
    repairer = nodes.nodes[1].whole.repairer
    monkeypatch.setattr(Part, "comes", property(lambda part: part in repairer.parts.values()))
    for partition in repairer.parts:
        repairer.marks.begin(partition, repairer.marks.tenure(partition), True)
    assert [nodes.clients[number].run("FUNCTION", "FLUSH") for number in (0, 1)] == [b"OK"] * 2


@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_change_that_only_this_node_has_gets_no_ok(nodes, monkeypatch, in_transaction):
    def cut_off_and_put(shelf, changes, put=Shelf.put):
        nodes.hold(0, 1)
        nodes.hold(0, 2)
        put(shelf, changes)

    monkeypatch.setattr(Shelf, "put", cut_off_and_put)
    client, words = nodes.clients[0], ["FUNCTION", "LOAD", NEW]
    early = client.raw(transaction(words)) if in_transaction else client.send(*words)
    nodes.pass_ms(10_000)
    assert (early + client.output()).endswith(f"-{UNCONFIRMED}\r\n".encode())


@pytest.mark.parametrize("db", [0, 1])
@pytest.mark.parametrize("write", ["SET a 1", "FCALL f 1 a", "FCALL f 0", "FLUSHALL"])
def test_a_transaction_cannot_change_functions_beside_other_writes(nodes, db, write):
    client = nodes.clients[0]
    client.pipeline(f"SELECT {db}", "SET a old")
    assert str(executed(client, ["FUNCTION", "LOAD", NEW], write)) == BESIDE_WRITES
    assert client.run("GET", "a") == b"old" and codes(nodes) == [[]] * 3
