"""RENAME of a large collection gives its items to the target, and writes none of them."""

import pytest

from cluster.atomic import large
from cluster.items import claims
from tests.resp_kv.large import forget, index_records, items_start, items_there, purge, repair
from tests.resp_kv.replicated import nodes
from tests.resp_kv.routing.test_long_copies import FILLS
from tests.resp_kv.routing.test_two_sides import cut

__all__ = ["nodes"]

NUMBERS = list(range(300))


@pytest.fixture(autouse=True)
def short_is_long(monkeypatch):
    monkeypatch.setattr(large, "COPIED_ITEMS_MAX", 50)


@pytest.fixture
def client(nodes):
    nodes.clients[0].run("SADD", "{k}a", *NUMBERS)
    return nodes.clients[0]


def members(nodes, key, number=0):
    """As the stores have them."""
    for node in nodes:
        forget(nodes, node.number)
    return sorted(map(int, nodes.clients[number].run_patiently("SMEMBERS", key)))


def settle(nodes):
    repair(nodes, 4)
    purge(nodes)


def claims_there(nodes, key):
    start = items_start(key)
    return sum(1 for node in nodes for _ in node.engine.scan(start, start + b"\xff"))


@pytest.mark.sampled
@pytest.mark.parametrize("name", FILLS)
@pytest.mark.parametrize("before", [(), ("SET", "text"), ("SADD", *range(1000, 1200)), ("SADD", "few")])
def test_only_the_heads_a_claim_and_a_receipt_are_written(nodes, name, before):
    (words, read), client = FILLS[name], nodes.clients[1]
    client.run(name, "{k}a", *words)
    client.run("EXPIRE", "{k}a", 1000)
    if before:
        client.run(before[0], "{k}b", *before[1:])
    expected, writes = client.pipeline(read.format("{k}a")), nodes[2].coordinator.replica.writes
    assert client.pipeline("RENAME {k}a {k}b", "EXISTS {k}a", "TTL {k}b") == [b"OK", 0, 1000]
    has_seen_set = before[:1] == ("SET",)              # which gets a receipt of its own
    assert nodes[2].coordinator.replica.writes - writes == 4 + has_seen_set
    settle(nodes)
    assert items_there(nodes, 2, b"{k}b") == 0
    forget(nodes, 1)
    nodes.lose(0)
    assert [client.run_patiently(*read.format("{k}b").split())] == expected


@pytest.mark.parametrize("ending", ["DEL {k}b", "PEXPIRE {k}b 50", "SET {k}b text", "RENAME {k}c {k}b"])
def test_the_space_comes_back(nodes, client, ending):
    client.pipeline("SADD {k}c 1", "RENAME {k}a {k}b")
    settle(nodes)
    assert claims_there(nodes, b"{k}a") == 3
    client.pipeline(ending)
    settle(nodes)
    assert items_there(nodes, 2, b"{k}a") == index_records(nodes, 2, b"{k}a") == 0
    assert claims_there(nodes, b"{k}a") == 0


@pytest.mark.parametrize("between", [settle, lambda nodes: nodes.clients[1].run("DEL", "{k}a"),
                                     lambda nodes: (repair(nodes, 4), purge(nodes[:1]))])
def test_the_source_is_built_again_and_again(nodes, client, between):
    for first in 1000, 2000, 3000:
        assert client.run("RENAME", "{k}a", "{k}b") == b"OK"
        before = members(nodes, "{k}b")
        between(nodes)
        client.run("SADD", "{k}a", first)
        client.run("SADD", "{k}a", *range(first, first + 100))
        assert members(nodes, "{k}a") == list(range(first, first + 100)) and members(nodes, "{k}b") == before


def test_with_a_replica_down_the_items_are_copied(nodes, client):
    nodes.lose(2)
    assert client.run_patiently("RENAME", "{k}a", "{k}b") == b"OK"
    assert members(nodes, "{k}b") == NUMBERS and items_there(nodes, 1, b"{k}b") == 300


def rename_without(nodes, number):
    """RENAME {k}a {k}b, of which a node gets the claim and not the commit."""
    usual, client = nodes.deliver, nodes.clients[0]

    def deliver(source, target, frame):
        if target == number and b"{k}b" in frame and b"{k}a" in frame and claims_there(nodes, b"{k}a") == 3:
            nodes.hold(0, number)
        else:
            usual(source, target, frame)

    nodes.deliver = deliver
    assert client.run("RENAME", "{k}a", "{k}b") == b"OK" and nodes.state(number, b"{k}b") is None
    nodes.deliver = usual
    nodes.lose_held()


@pytest.mark.parametrize("is_careful", [True, False])
def test_a_replica_that_misses_the_commit_keeps_the_items(nodes, client, monkeypatch, is_careful):
    repair(nodes, 3)
    rename_without(nodes, 2)
    if not is_careful:                     # the check can fail
        monkeypatch.setattr(claims, "MARGIN_MS", -1_000_000)
    with cut(nodes) as (_, far):
        far.run("SET", "{k}a", "text")
        purge(nodes[2:])
    assert items_there(nodes, 2, b"{k}a") == 300 * is_careful


@pytest.mark.parametrize("names", [("{k}a", "{k}b"), ("{k}b", "{k}c")])
def test_a_transaction_makes_the_source_a_string_and_then_a_small_collection(nodes, client, names):
    source, target = names
    client.run("RENAME", "{k}a", source)
    ended = client.pipeline("MULTI", f"RENAME {source} {target}", f"SET {source} text", f"DEL {source}",
                            f"SADD {source} 300", "EXEC")
    assert ended[-1] == [b"OK", b"OK", 1, 1]
    assert members(nodes, source) == [300] and members(nodes, target) == NUMBERS


def test_a_replica_misses_that_the_source_was_a_string_before_it_is_a_small_collection(nodes, client):
    rename_without(nodes, 2)
    with cut(nodes) as (near, _):
        assert near.pipeline("SET {k}a text", "DEL {k}a") == [b"OK", 1]
        assert near.run("SADD", "{k}a", 300) == 1
    settle(nodes)
    assert members(nodes, "{k}a") == [300] and members(nodes, "{k}b") == NUMBERS


def test_a_collection_that_is_stored_over_a_large_one_takes_its_place(nodes, client):
    assert client.pipeline("SUNIONSTORE {k}a {k}a") == [300] and items_there(nodes, 0, b"{k}a") == 300


def test_a_replica_that_has_missed_a_flush_keeps_the_source_that_was_built_again(nodes, client):
    client.run("RENAME", "{k}a", "{k}b")
    nodes.lose(2)
    assert client.run_patiently("FLUSHDB") == b"OK"
    nodes.up(2)
    assert client.run_patiently("SADD", "{k}a", *range(1000, 1100)) == 100
    settle(nodes)
    assert members(nodes, "{k}a") == list(range(1000, 1100)) and members(nodes, "{k}b") == []


def test_a_delete_that_one_replica_alone_has_makes_it_copy(nodes, client):
    repair(nodes, 3)
    with cut(nodes) as (near, far):
        far.run("SET", "{k}a", "text")
        purge(nodes[2:])
    near.run("KV.CONSISTENCY", "READ", "QUORUM", "WRITE", "QUORUM")
    assert near.run("RENAME", "{k}a", "{k}b") == b"OK"
    assert items_there(nodes, 2, b"{k}b") == 300


@pytest.mark.parametrize("here", [[], ["DEL {k}a"]])
def test_what_the_other_side_adds_to_the_source_is_in_the_target(nodes, client, here):
    rename_without(nodes, 2)
    with cut(nodes) as (near, far):
        near.pipeline(*here)
        nodes.pass_ms(1)
        far.run("SADD", "{k}a", 300)
    settle(nodes)
    assert members(nodes, "{k}b") == [*NUMBERS, 300] and near.run("EXISTS", "{k}a") == 0


def test_what_the_other_side_adds_to_the_target_stays(nodes, client):
    rename_without(nodes, 2)
    with cut(nodes) as (_, far):
        nodes.pass_ms(1)
        far.run("SADD", "{k}b", 300)
    settle(nodes)
    assert members(nodes, "{k}b") == [*NUMBERS, 300]


@pytest.mark.parametrize("here", ["DEL {k}b", "SET {k}b text"])
def test_an_add_outlives_the_end_of_a_renamed_collection(nodes, client, here):
    client.run("RENAME", "{k}a", "{k}b")
    settle(nodes)
    with cut(nodes) as (near, far):
        near.pipeline(here)
        purge(nodes[:2])
        nodes.pass_ms(1)
        far.run("SADD", "{k}b", 300)
    settle(nodes)
    assert members(nodes, "{k}b") == [300]


def test_a_rename_that_fails_leaves_the_items_with_their_holder(nodes, client, monkeypatch):
    client.run("RENAME", "{k}a", "{k}b")
    settle(nodes)
    monkeypatch.setattr(large, "COMMAND_BYTES_MAX", 5)
    ended = client.pipeline("MULTI", "RENAME {k}b {k}c", "SADD {k}c 1000000", "EXEC")
    assert "nothing was stored" in str(ended[-1])
    settle(nodes)
    assert members(nodes, "{k}b") == NUMBERS and client.run("EXISTS", "{k}c") == 0


@pytest.mark.parametrize("command, is_lost", [("RENAME", False), ("RENAME", True), ("COPY", False)])
def test_a_transaction_removes_very_many_items_of_its_target(nodes, monkeypatch, command, is_lost):
    monkeypatch.setattr(large, "REMOVED_ITEMS_MAX", 60)
    monkeypatch.setattr(large, "REMOVED_BYTES_MAX", 5000)
    client, usual = nodes.clients[0], nodes.deliver
    client.run("RPUSH", "{k}a", *range(140))

    def deliver(source, target, frame):
        usual(source, target, frame)
        if is_lost and items_there(nodes, 1, b"{k}b"):
            nodes.deliver = usual
            nodes.lose(2)

    nodes.deliver = deliver
    done, popped = client.pipeline("MULTI", command + " {k}a {k}b", "LPOP {k}b 90", "EXEC")[-1]
    assert done in (b"OK", 1) and list(map(int, popped)) == NUMBERS[:90]
    assert list(map(int, client.run("LRANGE", "{k}b", 0, -1))) == NUMBERS[90:140]
