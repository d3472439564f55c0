"""WATCH notices a key that came and went although its tombstone is purged, and only such a key."""

import pytest

from cluster.placement.keys import stored_key
from resp_kv.node.host import Timer
from tests.resp_kv import large
from tests.resp_kv.faulty import nodes
from tests.sim.stored import read_record

__all__ = ["nodes"]

pytestmark = pytest.mark.parametrize("database", [0, 1], ids=["spread", "whole"])
PASTS = {"never written": ["PING"], "deleted": ["SET k 0", "DEL k"], "flushed": ["SET k 0", "FLUSHDB"],
         "expired": ["SET k 0 PX 1"], "flushed and deleted": ["FLUSHDB", "SET k 0", "DEL k"]}
VISITS = {"string": ["SET k 1", "DEL k"], "list": ["RPUSH k 1", "LPOP k"], "expiry": ["SET k 1 PX 1"]}


def watching(nodes, number, database, past, renews=True):
    if not renews:
        nodes[number].rig.node.host.call_later = lambda _, callback: Timer(callback)
    nodes.ask(0, f"SELECT {database}", *PASTS[past])
    nodes.wait_ms(50)
    client = nodes.new_client(number)
    assert nodes.ask(client, f"SELECT {database}", "WATCH k") == b"OK"
    return client


def purge(nodes, database):
    for _ in range(2):
        nodes.repair()
    large.purge(nodes)
    for node in nodes:
        stored = stored_key(node.rig.node.keyspaces[database].database, b"k")
        assert read_record(node.store, stored) is None


def runs(nodes, client):
    return nodes.ask(client, "MULTI", "INCR k", "EXEC") is not None


@pytest.mark.sampled
@pytest.mark.parametrize("renews", [True, False], ids=["renewed", "not renewed"])
@pytest.mark.parametrize("past, visit, number", [
    ("never written", "string", 0), ("never written", "list", 1), ("never written", "expiry", 2),
    ("flushed", "string", 1), ("deleted", "string", 1)])
def test_a_key_that_came_and_went_ends_the_watch(nodes, database, past, visit, number, renews):
    client = watching(nodes, number, database, past, renews)
    nodes.ask(2, f"SELECT {database}", *VISITS[visit])
    purge(nodes, database)
    assert not runs(nodes, client)


@pytest.mark.parametrize("past", PASTS)
def test_a_long_watch_of_a_key_that_nobody_touches_holds(nodes, database, past):
    client = watching(nodes, 1, database, past)
    purge(nodes, database)
    nodes.split([0], [1, 2])
    assert runs(nodes, client)


def test_a_tombstone_that_only_the_former_leader_has_purged_is_no_news(nodes, database):
    client = watching(nodes, 1, database, "deleted")
    for _ in range(2):
        nodes.repair()
    large.purge([nodes[0]])
    nodes.wait_ms(2500)
    nodes.split([0], [1, 2])
    assert runs(nodes, client)


def test_a_renewal_that_is_answered_late_does_not_end_the_next_watch(nodes, database):
    client = watching(nodes, 1, database, "never written")
    nodes.ask(0, f"SELECT {database}", *VISITS["string"])
    nodes.lose_frames(lambda frame: frame.kind == "Y" and frame.body.endswith(b"*-1\r\n"))
    nodes.wait_until(lambda: nodes.lost)
    nodes.lose_frames()
    nodes.ask(client, "UNWATCH", "WATCH k")
    nodes.deliver_late(nodes.lost)
    assert runs(nodes, client)


def test_renewals_end_with_the_watch(nodes, database):
    client = watching(nodes, 1, database, "never written")
    nodes.ask(client, "UNWATCH")
    nodes.wait_ms(1000)
    sent = len(nodes.delivered)
    nodes.wait_ms(3000)
    assert (1, 0, "X") not in nodes.delivered[sent:] and not nodes[1].rig.node.watches.clients
