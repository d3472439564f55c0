"""What keeps a node from stopping, and that two nodes never get their turn together."""

import contextlib

import pytest

from resp_kv.cli.failure import Failure
from resp_kv.cli.running import stopping
from resp_kv.cli.running.status import Sight
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated

WELL = {"cluster_enabled": "1", "cluster_version": "5", "coordinated_reads": "0", "refused": "",
        "clock_agreed": "1", "partitions_behind": "0", "stop_announced": "0"}


class MadeUpCluster:
    """The members a, b and c. `after_look` runs once, behind the next look."""

    def __init__(self):
        self.members = {name: {"id": name, "address": name, "state": "up"} for name in "abc"}
        self.told = {name: WELL | {"node_id": name} for name in "abc"}
        self.changes, self.after_look = {}, []

    def look(self, *_):
        sight = Sight(self.members, {name: dict(info) for name, info in self.told.items()}, **self.changes)
        if self.after_look:
            self.after_look.pop(0)()
        return sight

    def connect(self, at, *_):
        return contextlib.nullcontext(MadeUpNode(self, at))


class MadeUpNode:
    def __init__(self, cluster, address):
        self.cluster, self.address, self.info = cluster, address, cluster.told[address]

    def ask(self, name, action, *words):
        if name == "INFO":
            return "\n".join(map(":".join, self.info.items()))
        if action == "STOPPING":
            self.info["stop_announced"] = str(int(words == ("YES",)))
        return {"members": self.cluster.members.values()}


@pytest.fixture
def cluster(monkeypatch):
    made = MadeUpCluster()
    monkeypatch.setattr(stopping, "look", made.look)
    monkeypatch.setattr(stopping, "Connection", made.connect)
    return made


@pytest.mark.parametrize(("fields", "why"), [
    ({"partitions_behind": "3"}, "c is catching up"), ({"clock_agreed": "0"}, "c is catching up"),
    ({"repair_partitions_refilling": "1"}, "c is copying data from the others"),
    ({"refused": "the disk is full"}, "c takes no writes"), ({"broken_invariant": "x"}, "c takes no writes"),
    ({"stop_announced": "1"}, "c stops first")])
def test_a_member_that_cannot_take_over_holds_up_the_others_but_not_itself(cluster, fields, why):
    cluster.told["c"] |= fields
    assert stopping.take_turn("a", "") == why
    assert stopping.take_turn("c", "") == ""


def test_so_does_one_that_is_cut_off_from_the_other_nodes(cluster):
    cluster.members["c"]["state"] = "down"
    assert stopping.take_turn("a", "") == "c is down for the other nodes"
    cluster.changes["hints"] = [("a", {"address": "c"})]
    assert stopping.take_turn("c", "") == ""


def test_a_node_first_delivers_its_own_hints(cluster):
    cluster.changes["hints"] = [("a", {"address": "c"})]
    assert stopping.take_turn("a", "") == "hints are being delivered"


@pytest.mark.parametrize("field", ["broken_invariant", "disk_fault"])
def test_a_node_that_serves_nobody_does_not_wait_for_another(cluster, field):
    cluster.changes["failures"] = {"c": Failure("c is down")}
    assert stopping.take_turn("a", "") == "c is down"
    cluster.told["a"][field] = "a fault"
    assert stopping.take_turn("a", "") == ""


@pytest.mark.parametrize("looks_before", [0, 1])
def test_one_of_two_nodes_gets_its_turn_wherever_the_other_interrupts_it(cluster, looks_before):
    turns = {}
    cluster.after_look = [*[lambda: None] * looks_before, lambda: turns.update(b=stopping.take_turn("b", ""))]
    turns["a"] = stopping.take_turn("a", "")
    first, second = "ab" if looks_before else "ba"
    assert turns == {first: "", second: f"{first} stops first"}
    assert [name for name, info in cluster.told.items() if info["stop_announced"] == "1"] == [first]


def test_an_announcement_lasts_until_it_is_withdrawn_or_for_a_minute():
    def is_announced():
        return "stop_announced:1" in str(client.call("INFO", "cluster"))

    with simulated("a") as nodes:
        client = nodes.connect(0)
        assert not is_announced()
        for word, after_ms, is_shown in (("yes", 0, True), ("NO", 0, False),
                                         ("YES", 59_000, True), ("YES", 61_000, False)):
            client.call("KV.TOPOLOGY", "STOPPING", word)
            nodes.wait_ms(after_ms)
            assert is_announced() == is_shown
        for words in (), ("maybe",), ("YES", "NO"):
            with pytest.raises(ReplyError, match="syntax"):
                client.call("KV.TOPOLOGY", "STOPPING", *words)
