"""Consumer groups on a cluster get the entries that were added on the other side of a cut."""

import pytest

from tests.resp_kv.replicated import nodes, parsed
from tests.resp_kv.routing.test_two_sides import cut

__all__ = ["nodes"]


def read(client, options=""):
    """The ids of new entries."""
    [reply] = client.pipeline(f"XREADGROUP GROUP g c {options} STREAMS x >")
    return [id for id, _ in reply[0][1]] if reply else []


def add(client, *numbers):
    client.pipeline(*[f"XADD x {number}-0 f v" for number in numbers])


def pass_by(nodes, options=""):
    """The group reads 102 and 104 while the other side adds 101, 103 and 105. Returns a client."""
    nodes.clients[0].pipeline("XGROUP CREATE x g $ MKSTREAM")
    with cut(nodes) as (near, far):
        add(far, 101, 103, 105)
        add(near, 102, 104)
        assert read(near, options) == [b"102-0", b"104-0"]
    return near


@pytest.mark.parametrize("before", [0, 70])
@pytest.mark.parametrize("options, then", [
    ("", "PING"), ("", "XACK x g 102-0 104-0"), ("NOACK", "PING"), ("", "XGROUP DELCONSUMER x g c")])
def test_missed_entries_come_first_and_once(nodes, before, options, then):
    add(nodes.clients[0], *range(1, before))
    client = pass_by(nodes, options)
    client.pipeline(then)
    assert client.run("XINFO", "GROUPS", "x")[0][-2:] == [b"lag", 3]
    assert read(client, f"COUNT 1 {options}") == [b"101-0"]
    assert read(client, options) == [b"103-0", b"105-0"]
    assert read(client) == []
    assert client.run("XINFO", "GROUPS", "x")[0][-2:] == [b"lag", 0]


@pytest.mark.parametrize("command, left", [
    ("XDEL x 103-0", [b"105-0"]), ("XTRIM x MINID 104", [b"105-0"]), ("XGROUP SETID x g $", []),
    ("XCLAIM x g d 0 103-0 FORCE", [b"105-0"]), ("XGROUP SETID x g 102", [b"103-0", b"104-0", b"105-0"])])
def test_other_commands_apply_to_missed_entries(nodes, command, left):
    add(nodes.clients[0], *range(1, 70))
    client = pass_by(nodes)
    assert read(client, "COUNT 1") == [b"101-0"]
    client.pipeline(command)
    assert read(client) == left


def test_a_blocked_consumer_gets_a_missed_entry(nodes):
    nodes.clients[0].pipeline("XGROUP CREATE x g $ MKSTREAM")
    consumer = nodes.clients[1]
    with cut(nodes) as (near, far):
        add(far, 1)
        add(near, 2)
        assert read(consumer) == [b"2-0"]
        assert consumer.send(*"XREADGROUP GROUP g c BLOCK 0 STREAMS x >".split()) == b""
    near.run("XLEN", "x")                  # repairs the replicas
    assert parsed(consumer.output()) == [[[b"x", [[b"1-0", [b"f", b"v"]]]]]]


def test_what_both_sides_have_acknowledged_stays_so(nodes):
    client = nodes.clients[0]
    client.pipeline("XGROUP CREATE x g $ MKSTREAM")
    add(client, 1, 2, 3)
    first, second, third = read(client)
    client.run("XACK", "x", "g", first)
    with cut(nodes) as (near, far):
        assert near.run("XACK", "x", "g", second) == far.run("XACK", "x", "g", third) == 1
    assert read(client) == [] and client.run("XPENDING", "x", "g")[0] == 0


def test_a_receipt_does_not_bring_a_destroyed_group_back(nodes):
    add(nodes.clients[0], 1, 2)
    nodes.clients[0].pipeline("XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >")
    with cut(nodes) as (near, far):
        far.pipeline("XACK x g 1")
        near.pipeline("XGROUP DESTROY x g")
    assert near.run("XINFO", "GROUPS", "x") == []
    near.pipeline("XGROUP CREATE x g 0")
    assert read(near) == [b"1-0", b"2-0"]
