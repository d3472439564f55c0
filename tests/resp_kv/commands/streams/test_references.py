"""XDELEX, XACKDEL, the options about references, XREAD + and MSETEX on one node and on three.

tests/e2e/differential compares their replies with Redis. This has what it cannot reach: large streams,
clients that wait, events, and a cluster that is cut in two.
"""

import pytest

from cluster.collections.stream import ID, Stream
from tests.resp_kv.replicated import parsed
from tests.resp_kv.routing.whole import FOLLOWER, OTHER, nodes  # noqa: F401


@pytest.fixture(params=["one node", "whole", "spread"])
def clients(request):
    """Two clients, of different nodes if there are several."""
    if request.param == "one node":
        rig = request.getfixturevalue("rig")
        return rig.client, rig.new_client()
    pair = [request.getfixturevalue("nodes").clients[number] for number in (FOLLOWER, OTHER)]
    for client in pair:
        client.run("SELECT", int(request.param == "whole"))
    return pair


def fill(client, count):
    script = "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], i, 'field', string.rep('v', 30)) end"
    client.run("EVAL", script, 1, "s", count)


def numbers(entries):
    return [int(entry[0].partition(b"-")[0]) for entry in entries]


@pytest.mark.parametrize("count", [10, 500])
def test_acked_removes_only_what_all_groups_have_finished(clients, count):
    client, other = clients
    fill(client, count)
    for group, read in ("a", count), ("b", count - 2):
        client.run("XGROUP", "CREATE", "s", group, 0)
        client.run("XREADGROUP", "GROUP", group, "c", "COUNT", read, "STREAMS", "s", ">")
    assert client.run("XTRIM", "s", "MAXLEN", 0, "ACKED") == 0
    client.run("XACK", "s", "a", *range(2, count + 1))
    assert client.run("XACKDEL", "s", "b", "ACKED", "IDS", 3, 1, 2, count) == [2, 1, -1]
    client.run("XACK", "s", "b", *range(4, count + 1))
    assert other.run("XTRIM", "s", "MINID", 5, "ACKED") == 1
    assert other.run("XADD", "s", "ACKED", "MAXLEN", 6, count + 1, "f", "v") == b"%d-0" % (count + 1)
    assert numbers(client.run("XRANGE", "s", "-", "+")) == [1, 3, count - 2, count - 1, count, count + 1]
    assert client.run("XDELEX", "s", "ACKED", "IDS", 3, 3, count - 2, count) == [2, 1, 2]
    assert client.run("XTRIM", "s", "MAXLEN", 4, "DELREF") == 1
    assert [client.run("XPENDING", "s", group)[0] for group in "ab"] == [0, 1]
    assert client.run("XDELEX", "s", "DELREF", "IDS", 2, 3, 3) == [1, -1]
    assert client.run("XPENDING", "s", "b")[0] == 0
    assert numbers(other.run("XREADGROUP", "GROUP", "b", "c", "STREAMS", "s", ">")[0][1]) == [
        count - 1, count, count + 1]


def test_a_limit_bounds_rough_trimming_by_whole_packs(rig):
    fill(rig, 450)
    rig.run("CONFIG", "SET", "stream-node-max-bytes", 0)
    assert rig.run("XTRIM", "s", "MAXLEN", "~", 0, "LIMIT", 99, "ACKED") == 0
    assert rig.run("XTRIM", "s", "MAXLEN", "~", 0, "LIMIT", 250, "DELREF") == 200
    assert rig.run("XTRIM", "s", "MAXLEN", "~", 120, "ACKED") == 130


def test_an_entry_that_a_group_has_missed_is_referenced():
    """After a cut, an entry of the other side may stand behind a group that has never seen it."""
    stream, (first, missed, last) = Stream(), [ID.pack(number, 0) for number in (1, 2, 3)]
    for id in first, missed, last:
        stream.add(id, [b"f", b"v"])
    stream.create_group(b"g", ID.pack(0, 0), 0)
    stream.hand_out(stream.groups[b"g"], [first, last], b"c", 0, False, iter([(1, 1), (2, 1)]).__next__)
    assert [stream.is_referenced(id) for id in (first, missed, last)] == [False, True, False]
    assert stream.trim_unreferenced(3, 3) == 2 and stream.entries.first()[0] == missed


@pytest.mark.parametrize("count", [1, 500])
def test_plus_reads_the_last_entry_that_is_there(clients, count):
    client, other = clients
    fill(client, count + 1)
    client.run("XDEL", "s", count + 1)
    for options in [], ["BLOCK", 0], ["COUNT", 5]:
        [[key, entries]] = other.run("XREAD", *options, "STREAMS", "{s}none", "s", "+", "+")
        assert (key, numbers(entries)) == (b"s", [count])


def test_plus_waits_for_an_empty_stream_and_gives_its_last_entry(clients):
    client, other = clients
    for _ in range(3):                     # later rounds wait in a queue that the leader has made already
        client.run("DEL", "s")
        assert other.send("XREAD", "BLOCK", 0, "STREAMS", "s", "{s}2", "+", "$") == b""
        fill(client, 3)
        [[[key, entries]]] = parsed(other.raw(b""))
        assert (key, numbers(entries)) == (b"s", [3])


def test_msetex_keeps_the_deadline_of_each_key(clients):
    client, other = clients
    assert client.run("MSETEX", 1, "{k}1", "a", "EX", 100, "NX") == 1
    assert client.run("MSETEX", 2, "{k}1", "b", "{k}2", "b", "XX") == 0
    assert client.run("MSETEX", 2, "{k}2", "c", "{k}1", "c", "KEEPTTL") == 1
    assert [other.run("TTL", key) for key in ("{k}1", "{k}2")] == [100, -1]
    assert "key plus value" in str(client.run("MSETEX", 2, "{k}1", "d", "{k}2", "d" * 20_000))
    assert other.run("MGET", "{k}1", "{k}2") == [b"c", b"c"]


def test_events(rig):
    fill(rig, 4)
    rig.run("XGROUP", "CREATE", "s", "g", 0)
    rig.run("XGROUP", "CREATE", "s", "late", 0)
    rig.run("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
    rig.run("CONFIG", "SET", "notify-keyspace-events", "KA")
    listener = rig.new_client()
    listener.run("PSUBSCRIBE", "*")
    for line, events in [
            ("XACKDEL s g ACKED IDS 1 1", []), ("XACKDEL s g IDS 1 2", [b"xdel"]), ("XDELEX s IDS 1 2", []),
            ("XDELEX s DELREF IDS 1 3", [b"xdel"]), ("XTRIM s MAXLEN 0 ACKED", []),
            ("XADD s DELREF MAXLEN 1 9 f v", [b"xadd", b"xtrim"]), ("MSETEX 1 ex v", [b"set"]),
            ("MSETEX 2 a 1 b 2 EX 9", [b"expire", b"set"] * 2), ("MSETEX 2 a 1 ex 2 KEEPTTL", [b"set"] * 2),
            ("MSETEX 2 a 1 c 2 XX", [])]:
        rig.run(*line.split())
        assert [message[-1] for message in parsed(listener.raw(b""))] == events, line
