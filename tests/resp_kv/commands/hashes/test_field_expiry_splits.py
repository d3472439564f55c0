"""Field deadlines after both sides of a split have written a hash: docs/reference/merging.md."""

import random

import pytest

from cluster.quorum.outcome import NOT_MERGEABLE
from cluster.versions.head import shown, summary_of
from cluster.versions.joining import change, join, with_summary
from tests.resp_kv.commands.hashes.servers import ThreeNodes, fill, numbered, pairs, scanned
from tests.resp_kv.replicated import Replicated
from tests.sizes import seeds

NO_FIELD, LASTING = -2, -1


class Split:
    """Nodes 0 and 2 are cut off from each other and from node 1, and write at level ONE."""

    def __init__(self, folder, others):
        self.server = ThreeNodes(folder)
        self.nodes, self.others = self.server.nodes, others
        self.sides = [self.nodes.new_client(0), self.nodes.new_client(2)]
        for client in self.sides:
            assert client.run("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE") == b"OK"
        fill(self.server, "h", numbered(others))

    def cut(self):
        self.nodes.down(0)
        self.nodes.down(2)

    def write(self, side, line):
        self.server.advance(1)
        for command in line.split(";"):
            assert not isinstance(self.sides[side].run_patiently(*command.split()), Exception)

    def heal(self):
        """Each replica gets all records of the others, as anti-entropy would bring them."""
        self.nodes.up(0, 1, 2)
        stored = [node.store.versions(b"", b"\x40", 100_000)[0] for node in self.nodes]
        for node in self.nodes:
            for versions in stored:
                node.coordinator.replica.apply_all(versions)
        self.server.advance(1)


@pytest.fixture(params=[0, 200], ids=["small", "large"])
def split(request, tmp_path):
    made = Split(tmp_path, request.param)
    yield made
    made.server.close()


@pytest.mark.parametrize(("before", "earlier", "later", "value", "seconds"), [
    ("HSET h a old", "HEXPIRE h 50 FIELDS 1 a", "HEXPIRE h 20 FIELDS 1 a", b"old", 20),
    ("HSET h a old", "HSET h a new", "HEXPIRE h 20 FIELDS 1 a", b"new", LASTING),
    ("HSET h a old", "HEXPIRE h 20 FIELDS 1 a", "HSET h a new", b"new", LASTING),
    ("HSET h a old", "HSETEX h EX 50 FIELDS 1 a new", "HEXPIRE h 20 FIELDS 1 a", b"new", 50),
    ("HSET h a old", "HSETEX h EX 50 FIELDS 1 a one", "HSETEX h EX 20 FIELDS 1 a two", b"two", 20),
    ("HSET h a old", "HDEL h a", "HEXPIRE h 20 FIELDS 1 a", None, NO_FIELD),
    ("HSET h a old", "HSETEX h EX 20 FIELDS 1 a new", "HDEL h a", b"new", 20),
    ("HSETEX h EX 50 FIELDS 1 a old", "HEXPIRE h 20 FIELDS 1 a", "HPERSIST h FIELDS 1 a", b"old", 20),
    ("HSET h a 1", "HINCRBY h a 10", "HINCRBY h a 100;HEXPIRE h 20 FIELDS 1 a", b"111", 20),
    ("HSETEX h EX 20 FIELDS 1 a 1", "HINCRBY h a 10", "HINCRBY h a 100", b"111", 20),
    ("HSET h a 1", "HEXPIRE h 20 FIELDS 1 a", "HSET h a 5", b"5", 20),
])
def test_one_field_on_both_sides(split, before, earlier, later, value, seconds):
    server = split.server
    server(before)
    began_ms = server.now_ms
    split.cut()
    split.write(0, earlier)
    split.write(1, later)
    split.heal()
    expected = {field: field for field in numbered(split.others)} | ({} if value is None else {b"a": value})
    for _ in ("as merged", "as counted again"):
        assert pairs(server("HGETALL h")) == scanned(server, "h") == expected
        assert server("HLEN h") == len(expected)
        [deadline_ms] = server("HPEXPIRETIME h FIELDS 1 a")
        assert seconds == (deadline_ms if deadline_ms < 0 else (deadline_ms - began_ms) // 10_000 * 10)
        server.purge()
    assert server("EXISTS h") == bool(expected)
    server.advance(60_000)
    assert server("HGET h a") == (value if seconds == LASTING else None)


def test_a_field_that_one_side_has_removed_is_gone(split):
    server = split.server
    server("HSETEX h PX 5000 FIELDS 1 a 1")
    split.nodes.down(2)
    split.write(1, "HPERSIST h FIELDS 1 a")
    server.advance(5000)
    for _ in range(20):
        server.purge()
        server.advance(100)
    split.heal()
    assert server("HGET h a") is None


def test_a_field_from_the_other_side_outlives_a_hash_that_has_ended(split):
    server = split.server
    fill(server, "h", numbered(split.others + 1), "PX", 5000)
    split.cut()
    split.write(1, "HSET h lasting 1")
    split.write(0, "HPEXPIRE h 4000 FIELDS 1 f0")
    server.advance(5000)
    assert split.sides[0].run("EXISTS", "h") == 0
    split.heal()
    assert (server("HGETALL h"), server("HLEN h"), server("TTL h")) == ([b"lasting", b"1"], 1, -1)
    server.purge()
    assert server("HGETALL h") == [b"lasting", b"1"]


def test_a_deleted_hash_shows_no_deadlines_of_the_other_side(split):
    server = split.server
    server("HSET h a old")
    split.cut()
    split.write(0, "HEXPIRE h 20 FIELDS 1 a")
    split.write(1, "HEXPIRE h 30 FIELDS 1 f0;HSETEX h EX 5 FIELDS 1 b 1;DEL h")
    split.heal()
    assert server("HGETALL h") == []
    server.purge()
    assert server("EXISTS h") == 0


def test_a_side_without_a_quorum_removes_nothing(split):
    """So the deadline that the majority has extended still counts afterwards."""
    server = split.server
    server("HSETEX h PX 5000 FIELDS 1 a 1")
    server("HSET h lasting 1")
    split.nodes.down(0)
    assert server.client.run_patiently("HEXPIRE", "h", 100, "FIELDS", 1, "a") == [1]
    server.advance(5000)
    assert split.sides[0].run("HGET", "h", "a") is None
    for _ in range(5):
        server.purge()
        server.advance(1000)
    split.heal()
    server.purge()
    assert server("HGET h a") == b"1"


@pytest.mark.parametrize("seed", seeds(3))
def test_random_splits_converge_and_lose_no_lasting_write(split, seed):
    """Each side also sets fields of its own, for good: no deadline of the other side may end those."""
    server, chance, lasting = split.server, random.Random(seed), set()
    for number in range(4):
        split.cut()
        for step in range(8):
            side, field, ms = chance.randrange(2), chance.choice("abc"), chance.choice((20, 3000, 100_000))
            split.write(side, chance.choice((
                f"HSETEX h PX {ms} FIELDS 1 {field} {chance.choice('12xy')}", f"HDEL h {field}",
                f"HPEXPIRE h {ms} FIELDS 2 {field} f1", f"HPERSIST h FIELDS 1 {field}", f"HSET h {field} x")))
            if chance.random() < 0.1:
                lasting.add(f"own{number}.{step}".encode())
                split.write(side, f"HSET h own{number}.{step} 1")
            server.advance(chance.choice((0, 30)))
        split.heal()
        merged = pairs(server("HGETALL h"))
        assert lasting <= set(merged) <= {*lasting, b"a", b"b", b"c", *numbered(split.others)}
        server.purge()
        for client in split.sides:
            assert pairs(client.run_patiently("HGETALL", "h")) == merged
        assert (server("HLEN h"), server("EXISTS h")) == (len(merged), bool(merged))


def test_a_conditional_hsetex_needs_a_majority_of_the_replicas(tmp_path):
    """As HSETNX does: two sides could both find the field missing."""
    nodes = Replicated(tmp_path, 5, [0, 1, 2])
    for node in nodes:
        node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
    nodes.down(1, 2)
    client = nodes.clients[0]
    assert str(client.run_patiently("HSETEX", "h", "FNX", "FIELDS", 1, "a", 1)) == NOT_MERGEABLE
    assert str(client.run_patiently("HSETEX", "h", "KEEPTTL", "FIELDS", 1, "a", 1)) != NOT_MERGEABLE
    nodes.close()


def test_a_replica_that_kept_an_ended_hash_does_not_end_the_new_one():
    """The others have purged the old head, so the new one covers nothing."""
    old = change(None, ord("h"), [(b"a", b"1"), (b"its deadline", b"...")], 1000, 1000 << 16, 2 << 32)
    old = with_summary(old, (2000).to_bytes(8, "little") * 2, (1000 << 16) + 1, 2 << 32)
    new = change(None, ord("h"), [(b"a", b"1")], 3000, 3000 << 16, 2 << 32)
    for merged in (join(old, new), join(new, old)):
        assert (shown(merged, 3000), summary_of(merged)) == ({b"a": b"1"}, None)
