"""Deadlines of hash fields: the commands, and what all other commands see. On one node and on three."""

import random

import pytest

from cluster.storage.residents import Residents
from resp_kv.rdb.versions import sealed
from tests.resp_kv.commands.hashes.servers import OneNode, fill, numbered, pairs, scanned, server
from tests.resp_kv.payloads import payload_of_fields

__all__ = ["server"]

SIZES = pytest.mark.parametrize("size", [3, 300], ids=["small", "large"])
RESERVED = b"\xfe\x9b\x00deadline\xe3abcdef"


def test_setting_reading_and_removing_deadlines(server):
    server("HSET h a 1 b 2 c 3")
    now_ms = server.now_ms
    assert server("HEXPIRE h 10 FIELDS 2 a nobody") == [1, -2]
    assert server("HPEXPIRE h 1500 FIELDS 1 b") == [1]
    assert server("HTTL h FIELDS 4 a b c nobody") == [10, 2, -1, -2]
    assert server("HPTTL h FIELDS 2 a b") == [10_000, 1500]
    assert server("HPEXPIRETIME h FIELDS 2 a c") == [now_ms + 10_000, -1]
    assert server("HEXPIREAT h 4000000000 FIELDS 1 a") == [1]
    assert server("HPEXPIREAT h 4000000000001 FIELDS 1 b") == [1]
    assert server("HEXPIRETIME h FIELDS 2 a b") == [4_000_000_000, 4_000_000_001]
    assert server("HPERSIST h FIELDS 4 a a c nobody") == [1, -1, -1, -2]
    assert server("HEXPIRE h 0 FIELDS 2 b b") == [2, -2]
    assert server("HGETALL h") == [b"a", b"1", b"c", b"3"]
    assert server("HTTL nothing FIELDS 1 a") == server("HEXPIRE nothing 1 FIELDS 1 a") == [-2]
    assert server("HGETDEL h FIELDS 3 a a c") == [b"1", None, b"3"]
    assert server("DBSIZE") == 0


def test_conditions(server):
    for condition, seconds, replies in (("NX", 20, [0, 1]), ("XX", 20, [1, 0]), ("GT", 20, [1, 0]),
                                        ("GT", 10, [0, 0]), ("LT", 10, [0, 1]), ("LT", 5, [1, 1])):
        server("HSET h timed 1 lasting 2")
        server("HEXPIRE h 10 FIELDS 1 timed")
        assert server(f"HEXPIRE h {seconds} {condition} FIELDS 2 timed lasting") == replies, condition


def test_hsetex_and_hgetex(server):
    assert server("HSETEX h FXX EX 10 FIELDS 1 a 1") == 0
    assert server("HSETEX h FNX EX 10 FIELDS 2 a 1 b 2") == 1
    assert server("HSETEX h FNX FIELDS 2 b 3 c 3") == 0
    assert server("HSETEX h FXX KEEPTTL FIELDS 1 a other") == server("HSETEX h FIELDS 1 b 4") == 1
    assert server("HTTL h FIELDS 3 a b c") == [10, -1, -2]
    assert server("HGETEX h PX 5000 FIELDS 2 b c") == [b"4", None]
    assert server("HGETEX h FIELDS 1 a PERSIST") == server("HGETEX h FIELDS 1 a") == [b"other"]
    assert server("HTTL h FIELDS 2 a b") == [-1, 5]
    assert server("HGETEX h EXAT 1 FIELDS 2 a a") == [b"other", None]
    assert server("HSETEX h PXAT 1 FIELDS 1 b 5") == 1
    assert server("EXISTS h") == 0


def test_increments_keep_a_deadline_and_hset_removes_it(server):
    server("HSETEX h EX 10 FIELDS 4 a 1 b 1e1 c 1 d 1")
    assert server("HINCRBY h a 2") == 3
    assert server("HINCRBYFLOAT h b 0.5") == b"10.5"
    assert server("HSET h c 1") == server("HSETNX h d 2") == 0
    assert server("HTTL h FIELDS 4 a b c d") == [10, 10, -1, 10]
    server.advance(10_000)
    assert server("HINCRBY h a 2") == 2
    assert server("HSET h b 1") == server("HSETNX h d 2") == 1
    assert server("HTTL h FIELDS 4 a b c d") == [-1] * 4


def test_bad_arguments_change_nothing(rig):
    rig.run("HSET", "h", "a", "1")
    rig.run("SET", "text", "1")
    for line, error in {
        "HEXPIRE h 10 FIELDS 2 a": "ERR wrong number of arguments",
        "HEXPIRE h 10 FIELDS 1 a b": "ERR unknown argument: b",
        "HEXPIRE h 10 FIELDS 0 a": "ERR Parameter `numFields` should be greater than 0",
        "HEXPIRE h 10 NX XX FIELDS 1 a": "ERR Multiple condition flags specified",
        "HEXPIRE h -1 FIELDS 1 a": "ERR invalid expire time, must be >= 0",
        "HPEXPIREAT h 70368744177664 FIELDS 1 a": "ERR invalid expire time in 'hpexpireat' command",
        "HEXPIRE text x FIELDS 1 a": "WRONGTYPE Operation against a key holding the wrong kind of value",
        "HTTL h FIELD 1 a": "ERR Mandatory argument FIELDS is missing or not at the right position",
        "HGETDEL h FIELDS 2 a": "ERR The `numfields` parameter must match the number of arguments",
        "HGETEX h FIELDS 1 a EX": "ERR missing expire time",
        "HSETEX h FNX FXX FIELDS 1 a 2": "ERR Only one of FXX or FNX arguments can be specified",
        "HSETEX h EX 1 KEEPTTL FIELDS 1 a 2":
            "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified",
    }.items():
        assert str(rig.run(*line.split())) == error
    assert "max-pair-bytes" in str(rig.run("HSETEX", "h", "EX", 1, "FIELDS", 2, "a", 2, "b", "x" * 10_000))
    assert "stored deadline" in str(rig.run("HSETEX", "h", "EX", 1, "FIELDS", 2, "a", 2, RESERVED, bytes(8)))
    assert rig.run("HGETALL", "h") == [b"a", b"1"]
    assert rig.run("HTTL", "h", "FIELDS", 1, "a") == [-1]


@SIZES
def test_no_command_sees_an_expired_field(server, size):
    fill(server, "{k}h", numbered(size), "PX", 100)
    fill(server, "{k}h", [b"later"], "PX", 101)
    server("HSET {k}h lasting lasting")
    server("RPUSH {k}ids h")
    server.advance(99)
    assert server("HLEN {k}h") == size + 2
    server.advance(1)
    left = {b"later": b"later", b"lasting": b"lasting"}
    assert pairs(server("HGETALL {k}h")) == scanned(server, "{k}h") == left
    assert sorted(server("HKEYS {k}h")) == sorted(server("HVALS {k}h")) == sorted(left)
    assert pairs(server("HRANDFIELD {k}h 5 WITHVALUES")) == left
    assert {server("HRANDFIELD {k}h"), *server("HRANDFIELD {k}h -20")} <= set(left)
    assert server("HLEN {k}h") == server("EVAL", "return redis.call('HLEN', KEYS[1])", 1, "{k}h") == 2
    assert server("HMGET {k}h f0 later") == [None, b"later"]
    assert server("HGET {k}h f0") is None
    assert server("HEXISTS {k}h f0") == server("HSTRLEN {k}h f0") == server("HDEL {k}h f0") == 0
    assert server("SORT {k}ids BY nosort GET {k}*->f0 GET {k}*->later") == [None, b"later"]


@SIZES
def test_the_key_ends_with_its_last_field(server, size):
    fill(server, "h", numbered(size), "PX", 100)
    assert server("TTL h") == server("PEXPIRETIME h") == -1
    assert server("PERSIST h") == 0
    assert server("EXPIRE h 100 NX") == 1
    server.advance(99)
    assert (server("PTTL h"), server("EXISTS h")) == (99_901, 1)
    server.advance(1)
    assert (server("EXISTS h"), server("TYPE h"), server("TTL h")) == (0, b"none", -2)
    assert (server("DUMP h"), server("HLEN h"), server("DEL h")) == (None, 0, 0)
    keyspace = server.node.keyspaces[0]
    assert keyspace.size() == 0
    assert keyspace.page(0) == (0, [])
    assert server("HSET h f0 f0") == 1
    assert (server("HGETALL h"), server("TTL h"), server("HTTL h FIELDS 1 f0")) == ([b"f0", b"f0"], -1, [-1])


@SIZES
def test_a_hash_that_has_ended_makes_way_for_another_type(server, size):
    fill(server, "h", numbered(size), "PX", 100)
    server.advance(100)
    assert server("SADD h member") == 1
    server.purge()
    assert server("SMEMBERS h") == [b"member"]


@SIZES
def test_the_deadline_of_the_key_counts_when_it_is_earlier(server, size):
    server("MULTI")
    server("HSETEX h EX 100 FIELDS", size, *numbered(2 * size))
    server("PEXPIRE h 50")
    assert server("EXEC") == [1, 1]
    assert server("PERSIST h") == 1
    server.advance(100_000)
    assert server("EXISTS h") == 0
    fill(server, "h", numbered(size), "EX", 100)
    server("PEXPIRE h 50")
    server.advance(50)
    assert server("EXISTS h") == 0


@SIZES
def test_copies_have_the_same_deadlines(server, size):
    fill(server, "{k}a", numbered(size), "PX", 200)
    fill(server, "{k}a", [b"gone"], "PX", 100)
    server.advance(100)
    assert server("COPY {k}a {k}b") == 1
    assert server("RENAME {k}a {k}c") == b"OK"
    for key in ("{k}b", "{k}c"):
        assert (server("HPTTL", key, "FIELDS", 2, "f0", "gone"), server("HLEN", key)) == ([100, -2], size)
        assert server("TTL", key) == -1
    server.advance(100)
    assert server("EXISTS {k}a {k}b {k}c") == 0


@SIZES
def test_dump_and_restore(server, size):
    fill(server, "h", numbered(size), "PX", 300)
    fill(server, "h", [b"gone"], "PX", 100)
    fill(server, "h", [b"goes"], "PX", 200)
    server.advance(100)
    payload = server("DUMP h")
    assert b"gone" not in payload
    server.advance(100)
    assert server("RESTORE copy 5000", payload) == b"OK"
    assert (server("HPTTL copy FIELDS 2 f0 goes"), server("HLEN copy")) == ([100, -2], size)
    assert server("PTTL copy") == 5000
    server.advance(100)
    assert server("EXISTS copy") == 0
    server("SET copy text")
    assert (server("RESTORE copy 0", payload, "REPLACE"), server("EXISTS copy")) == (b"OK", 0)


def test_a_dump_without_fields_or_with_one_twice_is_refused(rig):
    twice = payload_of_fields([(b"a", b"1", 2**42), (b"a", b"2", 0)])
    for payload in (twice, sealed(b"\x18" + bytes(9), 12)):
        assert str(rig.run("RESTORE", "h", 0, payload)) == "ERR Bad data format"


def test_random_fields_of_a_large_hash_are_distinct_and_live(server):
    fill(server, "h", numbered(300), "PX", 100)
    fill(server, "h", numbered(200), "PX", 200)
    server.advance(100)
    for count in (3, 10, 199, 200, 500):
        drawn = server("HRANDFIELD h", count)
        assert len(set(drawn) & set(numbered(200))) == len(drawn) == min(count, 200)


@SIZES
def test_a_field_that_expires_fails_a_transaction_that_watches_its_key(server, size):
    fill(server, "h", numbered(size))
    server("HPEXPIRE h 100 FIELDS 1 f0")
    for passing_ms, reply in ((99, [size]), (1, None)):
        server("WATCH h")
        server.advance(passing_ms)
        server("MULTI")
        server("HLEN h")
        assert server("EXEC") == reply


def test_a_hash_without_deadlines_is_stored_as_before(tmp_path):
    """Also after its last deadline has gone."""
    one = OneNode(tmp_path)
    one("HSET h a 1 b 2")
    before = one.node.keyspaces[0].record(b"h").stored_head
    one("HEXPIRE h 10 FIELDS 1 a")
    assert one.node.keyspaces[0].record(b"h").stored_head != before
    one("HPERSIST h FIELDS 1 a")
    assert one.node.keyspaces[0].record(b"h").stored_head == before
    one.close()


class Model:
    """{field: (value, deadline or 0)} with the commands that the random test uses."""

    def __init__(self):
        self.fields = {}

    def at(self, now_ms):
        self.fields = {field: entry for field, entry in self.fields.items() if not 0 < entry[1] <= now_ms}
        return self.fields

    def step(self, server, chance, names):
        now_ms, fields = server.now_ms, self.at(server.now_ms)
        some = chance.sample(names, chance.choice((1, 2, len(names) // 2)))
        life_ms, value = chance.choice((30, 100, 400, 5000)), chance.choice((b"7", b"x", b"y" * 40))
        words = [word for field in some for word in (field, value)]
        there = [field for field in some if field in fields]
        match chance.randrange(7):
            case 0:
                assert server("HSET h", *words) == len(some) - len(there)
                fields.update(dict.fromkeys(some, (value, 0)))
            case 1 | 2:
                assert server("HSETEX h PX", life_ms, "FIELDS", len(some), *words) == 1
                fields.update(dict.fromkeys(some, (value, now_ms + life_ms)))
            case 3:
                assert server("HPEXPIRE h", life_ms, "FIELDS", len(some), *some).count(1) == len(there)
                fields.update({field: (fields[field][0], now_ms + life_ms) for field in there})
            case 4:
                server("HPERSIST h FIELDS", len(some), *some)
                fields.update({field: (fields[field][0], 0) for field in there})
            case 5:
                assert server("HDEL h", *some) == len(there)
                self.fields = {field: entry for field, entry in fields.items() if field not in there}
            case 6:
                old, deadline_ms = fields.get(some[0], (b"0", 0))
                if old.isdigit():
                    fields[some[0]] = b"%d" % server("HINCRBY h", some[0], 1), deadline_ms

    def check(self, server, names, whole):
        fields = self.at(server.now_ms)
        assert server("HPEXPIRETIME h FIELDS", len(names), *names) == [
            fields[field][1] or -1 if field in fields else -2 for field in names]
        if whole:
            values = {field: value for field, (value, _) in fields.items()}
            assert server("HLEN h") == len(fields)
            assert scanned(server, "h") == pairs(server("HGETALL h")) == values


def run_model(server, seed, size, steps, between=lambda: None):
    chance, model, names = random.Random(seed), Model(), numbered(size)
    for _ in range(steps):
        model.step(server, chance, names)
        between()
        server.advance(chance.choice((0, 1, 20, 150)))
        for _ in range(chance.choice((0, 0, 1, 3))):
            server.purge_step()
        model.check(server, names, chance.random() < 0.4)
        if size <= 128:
            assert server("EXISTS h") == bool(model.fields)
    server.advance(5000)
    server.purge()
    model.check(server, names, True)
    assert server("EXISTS h") == bool(model.fields)
    assert server("KV.HPURGE h") == 0


@pytest.mark.parametrize("size", [4, 60, 400])
def test_random_commands_against_a_model(server, size):
    run_model(server, size, size, 200 if size == 4 else 50)


def test_the_same_with_cold_reads_and_no_cache(tmp_path):
    one = OneNode(tmp_path)
    shared = one.node.keyspaces[0].shared

    def forget():
        one.rig.flush_to_tables()
        shared.residents = Residents(shared)

    run_model(one, 1, 400, 30, forget)
    one.close()
