"""DEL and deadlines of large collections change the head alone; leaves are read and cleaned in steps."""

import pytest

from cluster.atomic import leaves, loading
from cluster.atomic.execution import LEASE_MS
from cluster.placement.keys import leaf_key, stored_key
from cluster.versions.head import gathered
from cluster.versions.joining import change, expire, join, spread
from cluster.versions.state import live
from tests.resp_kv.replicated import nodes
from tests.resp_kv.routing.test_large_collections import known, leaves_there, repair, small
from tests.resp_kv.routing.test_two_sides import cut

__all__ = ["nodes", "small"]

KEY = stored_key(0, b"s")
ENDINGS = ["DEL s", "PEXPIRE s 50", "SET s text"]


@pytest.fixture
def client(nodes):
    nodes.clients[0].run("SADD", "s", *range(300))
    assert leaves_there(nodes, 0, b"s") > 100
    return nodes.clients[0]


def members(nodes):
    """As the leaves have them."""
    known(nodes, 0).take(KEY)
    return sorted(map(int, nodes.clients[0].run("SMEMBERS", "s")))


def purge(nodes):
    for node in nodes:
        for count in range(5):             # enough tables for a compaction
            node.store.keep(b"\x40\x02%d" % count, node.clock.stamp(), b"")
            node.engine.commit()
            node.engine.flush()
        node.engine.run_steps(*node.whole.garbage())


def test_no_leaves_are_read_or_written_but_that_of_a_new_item(nodes, client):
    replica = nodes[1].coordinator.replica
    for line in ("EXPIRE s 100", "PERSIST s", "DEL s", "SADD s 7"):
        known(nodes, 0).take(KEY)
        nodes.delivered.clear()
        before = replica.stored
        assert client.pipeline(line) == [1]
        assert replica.stored - before <= 3 and len(nodes.delivered) < 16
    assert members(nodes) == [7]


@pytest.mark.parametrize("line", ENDINGS)
def test_the_space_comes_back(nodes, client, line):
    client.pipeline(line)
    repair(nodes, 2)
    for node in nodes:
        assert leaves_there(nodes, node.number, b"s") == 0
        assert live(node.coordinator.replica.known(leaf_key(KEY, leaves.MARK)), node.clock.now_ms) is None
    assert not nodes[0].whole.repairer.parts[0].large


@pytest.mark.parametrize("line", ENDINGS)
def test_a_new_key_over_dead_leaves(nodes, client, line):
    client.pipeline(line)
    nodes.pass_ms(100)
    client.run("DEL", "s")
    assert client.run("SADD", "s", *range(250, 500)) == 250
    assert members(nodes) == list(range(250, 500))
    repair(nodes, 2)
    assert members(nodes) == list(range(250, 500))
    heads = [nodes[2].coordinator.replica.known(leaf_key(KEY, n)) for n in range(leaves.FIRST[2])]
    assert sum(len(state.head.parts[ord("s")]) for state in heads if live(state, 0)) == 250


def test_the_clean_up_does_not_make_a_node_load_the_key_again(nodes, client):
    client.pipeline("DEL s", "SADD s 7")
    assert members(nodes) == [7]
    large = known(nodes, 0).look(KEY)
    repair(nodes, 2)
    assert leaves_there(nodes, 0, b"s") == 1
    assert large is not None and known(nodes, 0).look(KEY) is large


@pytest.mark.parametrize("is_created", [False, True])
def test_leaves_whose_head_was_purged_first(nodes, client, monkeypatch, is_created):
    client.run("DEL", "s")
    with monkeypatch.context() as stopped:
        for node in nodes:
            stopped.setattr(node.whole.repairer.reaper, "visit", lambda part: None)
        repair(nodes, 2)
    purge(nodes)
    assert nodes.state(0, b"s") is None and leaves_there(nodes, 0, b"s") > 100
    if is_created:
        client.run("SADD", "s", *range(1000, 1300))
        assert members(nodes) == list(range(1000, 1300))
    else:
        repair(nodes)
        assert leaves_there(nodes, 1, b"s") == 0


def test_an_expired_head_that_only_some_have_purged_stays_expired():
    tag = ord("s")
    leaf = change(None, tag, [(b"old", b"")], 1, 1 << 16, 2)
    old = expire(spread(leaf, 1), 5, 2 << 16, 2)
    new = expire(change(None, tag, [(b"new", b"")], 9, 9 << 16, 2), 100, 10 << 16, 2)
    assert gathered(join(old, new), [leaf], 11) == gathered(join(new, old), [leaf], 11) == {b"new": b""}


@pytest.mark.parametrize("here, there, left", [
    ("DEL s", "SADD s 7 1000", [1000]), ("PING", "PERSIST s", list(range(300)))])
def test_the_other_side_of_a_cut_keeps_what_it_did(nodes, client, here, there, left):
    client.run("EXPIRE", "s", 5)
    nodes.clients[2].run("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
    nodes.down(2)
    nodes.down(0, 1, seen_by=[2])
    assert nodes.clients[2].pipeline(there) == [1]
    client.pipeline(here)
    nodes.pass_ms(6000)
    assert client.run("EXISTS", "s") == 0
    nodes.up(0, 1, 2)
    repair(nodes, 2)
    assert members(nodes) == left


def test_a_dead_number_is_not_added_to_a_new_one(nodes):
    client = nodes.clients[2]
    client.run("HSET", "h", *range(600))
    assert client.run("HINCRBY", "h", "n", 5) == 5 and client.run("DEL", "h") == 1
    nodes.lose(0)
    assert client.run_patiently("HINCRBY", "h", "n", 1) == 1
    known(nodes, 1).larges.clear()
    assert client.run("HGETALL", "h") == [b"n", b"1"]


def test_a_transaction_that_changes_the_head_before_it_needs_the_leaves(nodes, client):
    known(nodes, 0).take(KEY)
    lines = "MULTI", "EXPIRE s 9", "SCARD s", "DEL s", "SADD s 1", "EXPIRE s 7", "EXEC"
    assert client.pipeline(*lines)[-1] == [1, 300, 1, 1, 1]
    assert members(nodes) == [1] and client.run("TTL", "s") == 7


def test_leaves_are_loaded_in_steps_for_however_long_it_takes(nodes, client, monkeypatch):
    steps, call_later = [], nodes[0].call_later

    def slowly(delay_ms, callback):
        steps.append(callback)
        nodes[0].monotonic_ms += LEASE_MS // 10
        call_later(delay_ms, callback)

    monkeypatch.setattr(loading, "ITEMS_PER_STEP", 5)
    monkeypatch.setattr(nodes[0], "call_later", slowly)
    known(nodes, 0).take(KEY)
    assert client.run("SADD", "s", 299, 300) == 1
    assert len(steps) > 40


def test_memory_is_freed_in_steps(nodes, client, monkeypatch):
    monkeypatch.setattr("cluster.atomic.known.SHED_ITEMS", 50)
    assert client.run("SCARD", "s") == 300 and client.run("DEL", "s") == 1
    assert known(nodes, 0).dropped and known(nodes, 0).bytes == 0
    for _ in range(10):
        known(nodes, 0).shed()
    assert not known(nodes, 0).dropped


def adding(first, end):
    return [f"XADD s {number} f v" for number in range(first, end)]


@pytest.mark.parametrize("lines, length", [(adding(21, 150), 159), (["DEL s"], 10)], ids=["grows", "deleted"])
def test_a_stream_keeps_the_entries_of_the_other_side(nodes, lines, length):
    nodes.clients[0].pipeline(*adding(1, 21))
    assert nodes.state(0, b"s").head.spread == 1
    with cut(nodes) as (near, far):
        far.pipeline(*adding(5000, 5010))
        nodes.pass_ms(5)
        near.pipeline(*lines)
    repair(nodes, 4)
    purge(nodes)
    known(nodes, 0).take(KEY)
    assert near.run("XLEN", "s") == length


@pytest.mark.parametrize("count", [1, 300])
def test_items_expire_that_were_stamped_by_a_clock_that_is_ahead(nodes, count):
    client = nodes.clients[0]
    nodes[0].clock.observe(nodes[0].clock.now_ms + 400 << 16)
    assert client.run("SADD", "s", *range(count)) == count and client.run("PEXPIRE", "s", 100) == 1
    nodes.pass_ms(500)
    assert client.run("SCARD", "s") == 0


@pytest.mark.parametrize("count", [1, 40])
@pytest.mark.parametrize("add, size", [("SADD", "SCARD"), ("RPUSH", "LLEN")])
@pytest.mark.parametrize("line", ["DEL s", "PEXPIRE s 50"])
def test_what_has_outlived_the_end_of_its_key_can_expire(nodes, line, add, size, count):
    nodes.clients[0].run(add, "s", *range(count))
    with cut(nodes) as (near, far):
        near.pipeline(line)
        nodes.pass_ms(100)
        far.run(add, "s", "new")
    assert near.pipeline(f"{size} s", "PEXPIRE s 100", "PTTL s", f"{size} s") == [1, 1, 100, 1]
    nodes.pass_ms(200)
    assert near.run("EXISTS", "s") == 0


@pytest.mark.parametrize("line", ENDINGS)
def test_the_clean_up_writes_no_dead_item_again(nodes, line):
    members = [b"%d" % number + b"x" * 1000 for number in range(300)]
    nodes.clients[0].run("SADD", "s", *members)
    nodes.clients[0].pipeline(line)
    before = [node.engine.written_position for node in nodes]
    repair(nodes, 3)
    for node, position in zip(nodes, before, strict=True):
        assert leaves_there(nodes, node.number, b"s") == 0
        assert node.engine.written_position - position < 50_000
