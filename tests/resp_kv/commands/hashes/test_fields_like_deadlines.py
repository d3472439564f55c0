"""A field whose name begins like that of a stored deadline is the user's, or is refused. It is never lost."""

import pytest

from tests.resp_kv.commands.hashes.servers import OneNode, fill, numbered, pairs, scanned, server
from tests.resp_kv.payloads import payload_of_fields

__all__ = ["server"]

LATER_MS = 4_000_000_000_000
DEADLINE_OF_N = b"\xfe\x9b\x00deadline\xe3" + bytes(4) + b"n"      # while the field n holds a number
SIMILAR = b"\xfe\x9b\x00deadline\xe3 and more"
REFUSED = "ERR a hash cannot have both field deadlines and a field that looks like a stored deadline"


@pytest.mark.parametrize("size", [1, 200])
def test_a_similar_name_is_a_field_like_any_other(server, size):
    fields = dict.fromkeys(numbered(size), b"v") | {SIMILAR: b"text", DEADLINE_OF_N: b"text", b"n": b"1"}
    assert server("HSETEX h PXAT", LATER_MS, "FIELDS", 1, "f0", "v") == 1
    server("HSET h", *[word for pair in list(fields.items())[1:] for word in pair])
    assert server("HPEXPIREAT h", LATER_MS + 1, "FIELDS", 1, SIMILAR) == [1]
    assert server("RESTORE copy 0", server("DUMP h")) == b"OK"
    for key in ("h", "copy"):
        assert pairs(server("HGETALL", key)) == scanned(server, key) == fields
        assert server("HPEXPIRETIME", key, "FIELDS", 3, SIMILAR, "f0", "n") == [LATER_MS + 1, LATER_MS, -1]


def test_a_field_does_not_become_a_deadline(server):
    past = (1).to_bytes(8, "little")
    server("HSET h n 1 other 2", DEADLINE_OF_N, past)
    assert server("HEXPIRE h 100 FIELDS 1 other") == REFUSED
    assert pairs(server("HGETALL h")) == {b"n": b"1", b"other": b"2", DEADLINE_OF_N: past}
    payload = payload_of_fields([(b"other", b"2", LATER_MS), (DEADLINE_OF_N, past, 0)])
    assert server("RESTORE copy 0", payload) == REFUSED


def test_a_field_and_a_deadline_do_not_replace_each_other(server):
    server("HSET h n 1", DEADLINE_OF_N, "text")
    assert server("HPEXPIREAT h", LATER_MS, "FIELDS", 1, "n") == REFUSED
    assert server("HGETDEL h FIELDS 1", DEADLINE_OF_N) == [b"text"]
    assert server("HPEXPIREAT h", LATER_MS, "FIELDS", 1, "n") == [1]
    assert server("HSET h", DEADLINE_OF_N, "text") == REFUSED
    assert server("HDEL h", DEADLINE_OF_N) == 0
    assert server("HPEXPIRETIME h FIELDS 1 n") == [LATER_MS]
    payload = payload_of_fields([(b"n", b"1", LATER_MS), (DEADLINE_OF_N, b"text", 0)])
    assert server("RESTORE copy 0", payload) == REFUSED


@pytest.mark.parametrize("size", [129, 3000])
@pytest.mark.parametrize("first", ["HEXPIRE h 100 FIELDS 1 f0", "HGETEX h EX 100 FIELDS 1 f0",
                                   "HSETEX h EX 100 FIELDS 1 f0 new"])
def test_nor_does_it_in_a_large_hash(server, size, first):
    past = (1).to_bytes(8, "little")
    fill(server, "h", numbered(size))
    server("HSET h n 1", DEADLINE_OF_N, past)
    assert server(first) == REFUSED
    assert server("HMGET h n f0", DEADLINE_OF_N) == [b"1", b"f0", past]
    assert server("HDEL h", DEADLINE_OF_N) == 1
    assert server(first) != REFUSED and server("HTTL h FIELDS 2 f0 n") == [100, -1]


@pytest.mark.parametrize("command", ["HSET", "HSETNX", "HINCRBY", "HINCRBYFLOAT"])
def test_a_large_hash_is_searched_again_when_such_a_field_may_have_come(server, command):
    fill(server, "h", numbered(3000))
    assert server("HEXPIRE h 100 FIELDS 1 f0") == server("HPERSIST h FIELDS 1 f0") == [1]
    server(command, "h", DEADLINE_OF_N, 12345678)
    assert server("HEXPIRE h 100 FIELDS 1 f0") == REFUSED
    assert server("HGET h", DEADLINE_OF_N) == b"12345678"


@pytest.mark.parametrize("command", ["HINCRBY", "HINCRBYFLOAT"])
def test_a_counter_does_not_grow_into_a_deadline(server, command):
    server("HSETEX h EX 100 FIELDS 1 other 1")
    server("HSET h", DEADLINE_OF_N, 9999999)
    assert server(command, "h", DEADLINE_OF_N, 1) == REFUSED
    assert server("HGET h", DEADLINE_OF_N) == b"9999999"


def test_a_hash_is_searched_even_if_it_is_too_large_to_be_read_at_once(tmp_path):
    server = OneNode(tmp_path)
    try:
        fill(server, "h", numbered(20_000))
        server("HSET h", DEADLINE_OF_N, bytes(8))
        cache = server.node.keyspaces[0].shared.residents.cache
        cache.bytes_max = cache.whole_bytes_max = 100_000
        assert isinstance(server("HGETALL h"), str)
        assert server("HEXPIRE h 100 FIELDS 1 f0") == REFUSED
        server("HDEL h", DEADLINE_OF_N)
        assert server("HEXPIRE h 100 FIELDS 1 f0") == [1]
    finally:
        server.close()
