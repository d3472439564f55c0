"""KV.LEAVE and its like, on a cluster whose voters agree at once."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from cluster.members.detector import DOWN
from cluster.placement.assignment import FILLED, FILLING
from cluster.placement.document import found
from cluster.placement.member import DEAD, IN, LEAVING
from cluster.topology.changes import Refused
from resp_kv.node.cluster_view import NodeLine
from tests.cluster.topology import member_of
from tests.resp_kv.commands.replies import is_error


class View:
    def __init__(self, count):
        self.document = found([member_of(number) for number in range(count)], 64, 3)
        self.membership, self.down, self.register = SimpleNamespace(index=0), set(), self

    def change(self, f, done):
        try:
            self.document = f(self.document) or self.document
            done("")
        except Refused as refusal:
            done(str(refusal))

    def lines(self):
        return [NodeLine(member.node_id, member.ip, member.port, member.bus_port, "", member.dc, member.rack,
                         member.weight, DOWN if number in self.down else "up", number == 0, ())
                for number, member in enumerate(self.document.members)]

    def behind(self):
        return {}

    def disk_hang(self, member):
        return ""

    def misplaced(self):
        return []

    def refusals(self):
        return {}, []


@pytest.fixture
def cluster(rig):
    rig.node.cluster = View(5)
    rig.run("HELLO", "3")
    return rig


def states(cluster):
    return [standing.state for standing in cluster.node.cluster.document.standings]


def test_alone_there_is_nothing_to_change(rig):
    assert is_error(rig.run("KV.LEAVE"), "ERR this node is not part of a cluster")


def test_a_node_leaves_by_its_address_its_id_or_itself(cluster):
    assert cluster.run("KV.LEAVE", "10.0.0.1:7000") == b"OK"
    assert states(cluster) == [IN, LEAVING, IN, IN, IN]
    assert cluster.run("KV.LEAVE", "00000003", "force") == b"OK"
    assert cluster.run("KV.LEAVE", "FORCE") == b"OK"
    assert states(cluster) == [LEAVING, LEAVING, LEAVING, IN, IN]


def test_who_is_meant_must_be_clear(cluster):
    for word, complaint in ("0000", "several nodes are"), ("10.0.0.9:7000", "no node is"):
        assert is_error(cluster.run("KV.LEAVE", word),
                        f"ERR {complaint} called {word}: take an address or id that KV.NODES shows")
    assert is_error(cluster.run("KV.LEAVE", "00000003", "now"), "ERR syntax error")


def test_only_the_dead_are_removed(cluster):
    assert is_error(cluster.run("KV.REMOVE", "00000003"),
                    "ERR 10.0.0.2:7000 is up: use KV.LEAVE for a running node")
    cluster.node.cluster.down = {2}
    assert cluster.run("KV.REMOVE", "00000003") == b"OK"
    assert states(cluster)[2] == DEAD


def test_a_new_one_takes_the_places_of_a_dead_one(cluster):
    assert is_error(cluster.run("KV.REPLACE", "00000003", "00000002"), "ERR 10.0.0.2:7000 is up: use KV.LEAVE"
                    " for a running node")
    cluster.node.cluster.down = {2}
    assert cluster.run("KV.REPLACE", "00000003", "00000002") == b"OK"
    assert states(cluster)[2] == DEAD


def test_weights_and_copies(cluster):
    assert cluster.run("KV.WEIGHT", "00000002", "2.5") == b"OK"
    assert cluster.node.cluster.document.members[1].weight == 2.5
    assert is_error(cluster.run("KV.WEIGHT", "00000002", "x"), "ERR the weight is not a number")
    assert cluster.run("KV.REPLICATION", "4") == b"OK"
    assert cluster.run("KV.REPLICATION", "dc1:2") == b"OK"
    assert cluster.node.cluster.document.replication == {"dc1": 2}
    for words in "0", "x", "dc1:2,dc1:3", "1,2", "dc1:2,3":
        assert is_error(cluster.run("KV.REPLICATION", words),
                        "ERR copies are a number from 1 to 16, or one for each data centre, such as "
                        "dc1:3,dc2:2, with 16 in all")
    assert is_error(cluster.run("KV.REPLICATION", "dc1:2,dc2:1"),
                    "ERR nobody is in data centre dc2, which is to have copies: there are dc1")


def test_a_plan_changes_nothing(cluster):
    before = cluster.node.cluster.document
    plan = cluster.run("KV.TOPOLOGY", "PLAN", "LEAVE", "00000002")
    assert cluster.node.cluster.document is before
    assert plan[b"copies"] == sum(member[b"receives"] for member in plan[b"members"]) > 30
    assert [member[b"target"] for member in plan[b"members"]][1] == 0
    assert is_error(cluster.run("KV.TOPOLOGY", "PLAN", "DANCE"), "ERR syntax error")


def test_status_says_what_moves_and_what_is_in_the_way(cluster):
    view = cluster.node.cluster
    shown = cluster.run("KV.TOPOLOGY", "STATUS")
    assert (shown[b"moving"], shown[b"waiting"], shown[b"in-the-way"]) == (0, 0, [])
    cluster.run("KV.LEAVE", "00000002")
    rows, moving = list(view.document.assignments), view.document.unsettled[:2]
    for partition, stage in zip(moving, (FILLING, FILLED)):
        rows[partition] = rows[partition]._replace(stage=stage, new=view.document.target[partition])
    view.document = replace(view.document, assignments=tuple(rows))
    receiver, = set(rows[moving[0]].new) - set(rows[moving[0]].old)
    view.down = {receiver}
    shown = cluster.run("KV.TOPOLOGY", "STATUS")
    assert shown[b"moving"] == 2 and shown[b"waiting"] == len(view.document.unsettled)
    assert [move[b"stage"] for move in shown[b"moves"]] == [b"filling", b"filled"]
    assert shown[b"moves"][0][b"to"] == [view.document.members[receiver].node_id.encode()]
    assert f"10.0.0.{receiver}:7000 is down, and".encode() in shown[b"in-the-way"][0]
    assert cluster.run("KV.TOPOLOGY", "ABORT") == b"OK"
    assert states(cluster) == [IN] * 5


def test_copies_that_are_down_or_behind_are_not_available(cluster):
    view = cluster.node.cluster
    first, second, _ = view.document.placement[5]
    for down, behind, available in (set(), {}, 3), ({first}, {}, 2), ({first}, {second: 1 << 5}, 1):
        view.down, view.behind = down, behind.copy
        shown = cluster.run("KV.TOPOLOGY", "STATUS")
        assert (shown[b"copies"], shown[b"copies-available"]) == (3, available)


def test_a_partition_waits_for_those_that_have_it_where_most_of_them_are_down(cluster):
    view = cluster.node.cluster
    partition = 5
    *down, third = view.document.placement[partition]
    others = [number for number in range(5) if number not in (*down, third)]
    target = list(view.document.target)
    target[partition] = (third, *others)
    view.document, view.down = replace(view.document, target=tuple(target)), {down[0]}
    assert cluster.run("KV.TOPOLOGY", "STATUS")[b"in-the-way"] == []
    view.down = set(down)
    shown = cluster.run("KV.TOPOLOGY", "STATUS")[b"in-the-way"]
    assert [sentence.partition(b", and 1 partitions wait for it")[0] for sentence in shown] == [
        f"10.0.0.{number}:7000 is down".encode() for number in sorted(down)]
