"""Reads, writes and messages cost the same however many others listen, or have listened."""

import random
import sys
import tracemalloc
from types import SimpleNamespace

import pytest

from resp_kv.messages.prefixes import Patterns
from resp_kv.messages.tracked import readers, scripts
from resp_kv.pattern import matches
from tests.resp_kv.messages.relayed import nodes
from tests.resp_kv.messages.test_tracking_on_a_cluster import invalidated, told, tracker
from tests.resp_kv.replicated import parsed

__all__ = ["nodes"]


def lines_run(work):
    """Return how many lines of the tracking code a function runs."""
    lines, before = [], sys.gettrace()

    def trace(frame, event, _):
        if any(part in frame.f_code.co_filename for part in ("/track", "/caching", "/interest/regis")):
            lines.append(event)
            return trace

    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(before)
    return len(lines)


def tracking_client(rig, *options):
    client = rig.new_client()
    client.run("HELLO", 3)
    assert client.run("CLIENT", "TRACKING", "on", *options) == b"OK"
    return client


@pytest.mark.parametrize("options", ["", "OPTIN", "BCAST PREFIX a{0}: PREFIX b{0}:", "REDIRECT 1"])
def test_a_write_visits_no_client_that_it_does_not_concern(rig, options):
    costs = set()
    for number in range(30):
        tracking_client(rig, *options.format(number).split()).run("GET", number)
        costs.add(lines_run(lambda: rig.run("SET", "k", 1)))
    assert len(costs) == 1 and min(costs) > 0


def test_nor_does_it_on_a_cluster(nodes):
    costs = []
    for number in range(10):
        for node in range(3):
            tracker(nodes, node).run("EVAL", "return redis.call('get', KEYS[1])", 1, number)
            tracker(nodes, node, "BCAST", "PREFIX", f"a{number}:")
        nodes.clients[1].run("SET", "k", 0)
        costs.append(lines_run(lambda: nodes.clients[1].run("SET", "k", 1)))
    assert 0 < costs[-1] <= costs[1]


def test_each_key_is_either_remembered_or_told(rig):
    rig.run("CONFIG", "SET", "tracking-table-max-keys", 20)
    draw, table = random.Random(1), rig.node.observers.tracking.table
    copies = {tracking_client(rig): set() for _ in range(4)}
    for _ in range(2000):
        client, key, chance = draw.choice(list(copies)), b"%d" % draw.randrange(40), draw.random()
        output = b""
        if chance < 0.8:
            copies[client].add(key)
            output = client.send("GET", key)
        elif chance < 0.97:
            rig.run("SET", key, 1)
        else:
            client.raw(b"CLIENT TRACKING off\r\nCLIENT TRACKING on\r\n")
            copies[client].clear()
        for other, keys in copies.items():
            for [gone] in invalidated(parsed(other.connection.take_output() + output * (other is client))):
                keys.remove(gone)
        assert set(table.keys) == set().union(*copies.values()) and len(table.keys) <= 20
        assert table.items == sum(map(len, copies.values()))


@pytest.mark.slow
@pytest.mark.parametrize("key_bytes, count", [(10, 1), (10, 2), (10, 12), (2000, 3)])
def test_the_table_keeps_to_its_share_of_memory(rig, key_bytes, count):
    tracking = rig.node.observers.tracking
    clients = [tracking_client(rig) for _ in range(count)]
    tracking.fit(SimpleNamespace(limit_bytes=10_000_000, automatic=rig.config.sizing.automatic))
    tracemalloc.start()
    try:
        for first in range(0, 10_000 // count, 10):
            for client in clients:
                client.send("EXISTS", *[b"%0*d" % (key_bytes, first + at) for at in range(10)])
        assert 500_000 < tracemalloc.get_traced_memory()[0] < 1_250_000
    finally:
        tracemalloc.stop()


def test_clients_that_leave_leave_nothing(rig):
    timers, tracking = [], rig.node.observers.tracking
    rig.node.host.call_later = lambda _, callback: timers.append(callback)
    tracking_client(rig).run("GET", 0)
    before = tracking.table.size
    for options in (["BCAST", "PREFIX", "a"], ["REDIRECT", 1]):
        client = tracking_client(rig, *options)
        client.run("EXISTS", *range(3 * readers.SWEPT_AT_ONCE))
        rig.node.leave(client.connection)
    assert len(tracking.table.keys) == 2 * readers.SWEPT_AT_ONCE
    rig.run("SET", 1, 1)
    while timers:
        timers.pop()()
    assert (tracking.table.items, tracking.table.size) == (1, before)
    assert sys.getsizeof(tracking.table.keys) < 2000
    assert not (tracking.redirecting or tracking.broadcasts.listeners or tracking.broadcasts.prefixes)


def test_a_broadcast_without_a_prefix_adds_all_keys(rig):
    client = tracking_client(rig, "BCAST", "PREFIX", "a")
    client.run("CLIENT", "TRACKING", "on", "BCAST")
    assert "overlaps" in str(client.run("CLIENT", "TRACKING", "on", "BCAST", "PREFIX", "b"))
    rig.run("SET", "k", 1)
    rig.node.observers.end_batch()
    assert invalidated(parsed(client.connection.take_output())) == [[b"k"]]


def test_a_key_that_is_evicted_during_a_blocked_read_is_still_told(nodes):
    nodes.clients[1].run("CONFIG", "SET", "tracking-table-max-keys", 2)
    client = tracker(nodes, 1)
    client.send("XREAD", "BLOCK", 0, "STREAMS", "s", 0)
    tracker(nodes, 1).send("MGET", "a", "b")
    client.output()
    for _ in range(2):
        nodes.clients[0].run("XADD", "s", "*", "f", 1)
    assert [b"s"] in told(nodes, client)


def test_scripts_in_flight_miss_no_change_of_others(monkeypatch):
    class Client:
        replies = SimpleNamespace(count=1)
        id = property(id)

    monkeypatch.setattr(scripts, "CHANGES_MAX", 4)
    draw, flight = random.Random(2), scripts.ScriptsInFlight(())
    missed, clients = {}, [Client() for _ in range(3)]
    for step in range(2000):
        client, key = draw.choice(clients), draw.randrange(4 if step < 1000 else 8)
        if draw.random() < 0.3:
            flight.end(client)
            flight.begin(client)
            missed[client] = set()
        for other, keys in missed.items():
            has_missed = flight.has_missed(other, key, False)
            assert has_missed == (key in keys) or (has_missed and step >= 1000)
            keys.update([key] * (other is not client))
        flight.note(key, client, False)
    assert len(flight.changes) == 4


def test_the_index_of_patterns_finds_what_trying_all_finds():
    draw, index, patterns = random.Random(3), Patterns(), []
    for _ in range(2000):
        pattern, name = [bytes(draw.choices(b"aaab\0\n*?[]\\", k=draw.randrange(5))) for _ in range(2)]
        if pattern in patterns:
            patterns.remove(pattern)
            index.remove(pattern)
        else:
            patterns.append(pattern)
            index.add(pattern)
        assert index.of(name) == [one for one in patterns if matches(one, name)]


def test_a_message_meets_only_its_patterns_and_gone_ones_leave_nothing(nodes):
    here, there = [node.rig.node.channels for node in nodes.nodes[:2]]
    nodes.new_client(0).send("PSUBSCRIBE", "stays*")
    client = nodes.new_client(0)
    client.send("PSUBSCRIBE", *[f"user:{number}:*" for number in range(1000)])
    assert nodes.clients[1].run("PUBLISH", "user:7:news", "x") == 1
    assert (here.patterns.tries, there.elsewhere.patterns.tries) == (1, 1)
    client.send("PUNSUBSCRIBE")
    tables = [here.listeners["pattern"], nodes[0].member.relay.counts.began_ms,
              there.elsewhere.totals["pattern"], there.elsewhere.holders["pattern"],
              there.elsewhere.members[0]["pattern"]]
    assert all(len(table) == 1 and sys.getsizeof(table) < 2500 for table in tables)
