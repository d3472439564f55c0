"""DEL and deadlines of large collections change the head alone; compaction drops the items later."""

import pytest

from cluster.items.layout import put_version
from cluster.versions.joining import change, dead_at, expire, join, spread
from tests.resp_kv.large import forget, index_records, indexes, items_there, purge, repair, small
from tests.resp_kv.replicated import nodes
from tests.resp_kv.routing.test_two_sides import cut

__all__ = ["nodes", "small"]

ENDINGS = ["DEL s", "PEXPIRE s 50", "SET s text"]


@pytest.fixture
def client(nodes):
    nodes.clients[0].run("SADD", "s", *range(300))
    assert items_there(nodes, 0, b"s") == 300
    return nodes.clients[0]


def members(nodes):
    """As the store has them."""
    forget(nodes, 0)
    return sorted(map(int, nodes.clients[0].run("SMEMBERS", "s")))


def test_no_items_are_read_or_written_but_a_new_one(nodes, client):
    replica = nodes[1].coordinator.replica
    for line in ("EXPIRE s 100", "PERSIST s", "DEL s", "SADD s 7"):
        forget(nodes, 0)
        nodes.delivered.clear()
        before = replica.stored
        assert client.pipeline(line) == [1]
        assert replica.stored - before <= 3 and len(nodes.delivered) < 16
    assert members(nodes) == [7]


@pytest.mark.parametrize("line", ENDINGS)
def test_the_space_comes_back(nodes, client, line):
    client.pipeline(line)
    purge(nodes)
    assert items_there(nodes, 0, b"s") == 300      # until the line has passed them
    repair(nodes, 3)
    purge(nodes)
    for node in nodes:
        assert items_there(nodes, node.number, b"s") == index_records(nodes, node.number, b"s") == 0


def test_repair_does_not_bring_back_what_one_replica_has_dropped(nodes, client):
    client.run("DEL", "s")
    repair(nodes, 2)
    purge(nodes[:1])
    repair(nodes, 2)
    assert [items_there(nodes, number, b"s") for number in range(3)] == [0, 300, 300]
    assert sum(node.whole.repairer.records_out for node in nodes) == 0


@pytest.mark.parametrize("line", ENDINGS)
def test_a_new_key_over_dead_items(nodes, client, line):
    client.pipeline(line)
    nodes.pass_ms(100)
    client.run("DEL", "s")
    assert client.run("SADD", "s", *range(250, 500)) == 250
    assert members(nodes) == list(range(250, 500))
    repair(nodes, 2)
    assert members(nodes) == list(range(250, 500))
    purge(nodes)
    assert items_there(nodes, 2, b"s") == 250 and members(nodes) == list(range(250, 500))


@pytest.mark.parametrize("is_created", [False, True])
def test_items_whose_head_was_purged_first(nodes, client, is_created):
    client.run("DEL", "s")
    repair(nodes, 2)
    purge(nodes, items=False)
    assert nodes.state(0, b"s") is None and items_there(nodes, 0, b"s") == 300
    if is_created:
        client.run("SADD", "s", *range(1000, 1300))
        assert members(nodes) == list(range(1000, 1300))
    else:
        purge(nodes)
        assert items_there(nodes, 1, b"s") == 0


def test_an_expired_head_that_only_some_have_purged_stays_expired():
    tag = ord("s")
    old = expire(spread(change(None, tag, [(b"old", b"")], 1, 1 << 16, 2)), 5, 2 << 16, 2)
    new = expire(change(None, tag, [(b"new", b"")], 9, 9 << 16, 2), 100, 10 << 16, 2)
    for head in join(old, new), join(new, old):
        assert 1 << 16 <= max(dead_at(head, 11).values()) < 9 << 16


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
    forget(nodes, 1)
    assert client.run("HGETALL", "h") == [b"n", b"1"]


def test_a_transaction_that_changes_the_head_before_it_needs_the_items(nodes, client):
    forget(nodes, 0)
    lines = "MULTI", "EXPIRE s 9", "SCARD s", "DEL s", "SADD s 1", "EXPIRE s 7", "EXEC"
    assert client.pipeline(*lines)[-1] == [1, 300, 1, 1, 1]
    assert members(nodes) == [1] and client.run("TTL", "s") == 7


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
    forget(nodes, 0)
    assert near.run("XLEN", "s") == length


@pytest.mark.parametrize("count", [1, 300])
def test_items_expire_that_were_stamped_by_a_clock_that_is_ahead(nodes, count):
    client = nodes.clients[0]
    nodes[0].clock.observe(nodes[0].clock.now_ms + 400 << 16)
    assert client.run("SADD", "s", *range(count)) == count and client.run("PEXPIRE", "s", 100) == 1
    nodes.pass_ms(500)
    assert client.run("SCARD", "s") == 0


@pytest.mark.sampled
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
    purge(nodes)
    for node, position in zip(nodes, before, strict=True):
        assert items_there(nodes, node.number, b"s") == 0
        assert node.engine.written_position - position < 50_000


def test_an_item_comes_before_its_head_while_dropped_ones_are_in_memory(nodes, client):
    client.pipeline("SMEMBERS s", "SET s text")
    [prefix] = indexes(nodes, 0).held
    repair(nodes, 3)
    purge(nodes)
    for member in range(300):
        nodes[0].coordinator.replica.apply_all(
            [put_version(prefix, b"%d" % member, b"", nodes[0].clock.now_ms << 16, 1 << 32)])
        nodes.run()
    assert indexes(nodes, 0).of(prefix).size == 300


def test_the_memory_of_a_deleted_collection_is_freed_in_steps(nodes):
    client, residents = nodes.clients[0], indexes(nodes, 0).residents
    for _ in range(80):
        client.run("RPUSH", "l", *["v" * 1000] * 100)
        for node in nodes:
            node.engine.run_steps()
    assert client.run("LPOS", "l", "absent") is None       # loads all segments
    client.run("DEL", "l")
    turns = 0
    while residents.end_turn():
        turns += 1
    assert turns >= 2 and not residents.cache.discarded


def test_repair_goes_on_after_a_large_key_has_got_another_type(nodes):
    """The new head has no part of its own type, and the line takes away that of the old one."""
    client, part = nodes.clients[0], nodes[0].whole.repairer.parts[0]
    client.run("RPUSH", "k", *range(100))
    repair(nodes, 2)
    assert client.run("DEL", "k") == client.run("HSET", "k", "f", "v") == 1
    verified_hlc = part.verified_hlc
    repair(nodes)
    assert part.error is None and part.verified_hlc > verified_hlc
