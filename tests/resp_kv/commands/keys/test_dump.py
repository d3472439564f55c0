import random
import tracemalloc

import pytest

from cluster.collections.stream import ID
from resp_kv.rdb.crc_lzf import crc64, lzf_decompressed
from resp_kv.rdb.reader import written_length, written_string
from resp_kv.rdb.stream_nodes import written_listpack, written_node
from resp_kv.rdb.streams import SAME_FIELDS

WRONG = "ERR DUMP payload version or checksum are wrong"
BAD = "ERR Bad data format"


def sealed(body, version=10):
    text = body + version.to_bytes(2, "little")
    return text + crc64(text).to_bytes(8, "little")


def test_crc64_of_the_usual_example():
    assert crc64(b"123456789") == 0xe9c6d914c4b8d9ca
    assert crc64(b"") == 0


@pytest.mark.parametrize(("value", "body"), [
    ("10", b"\x00\xc0\x0a"), ("-1", b"\x00\xc0\xff"), ("1000", b"\x00\xc1\xe8\x03"),
    ("2147483647", b"\x00\xc2\xff\xff\xff\x7f"), ("2147483648", b"\x00\x0a2147483648"),
    ("", b"\x00\x00"), ("text", b"\x00\x04text"), ("x" * 64, b"\x00\x40\x40" + b"x" * 64)])
def test_payloads(rig, value, body):
    rig.run("SET", "k", value)
    assert rig.run("DUMP", "k") == sealed(body)
    assert rig.run("RESTORE", "copy", 0, sealed(body)) == b"OK"
    assert rig.run("GET", "copy") == value.encode()


def test_dump_of_nothing(rig):
    assert rig.run("DUMP", "absent") is None


def test_a_payload_that_redis_wrote(rig):
    """Redis 7.0.15: SET k (20 times 'a'); DUMP k. It packs with LZF."""
    payload = sealed(b"\x00\xc3\x04\x14\x01aa\xe0\x09\x00\x01aa"[:4] + b"", 10)
    assert str(rig.run("RESTORE", "k", 0, payload)) == BAD
    packed = b"\x01aa\xe0\x07\x00\x01aa"
    assert lzf_decompressed(packed, 20) == b"a" * 20
    payload = sealed(b"\x00\xc3" + bytes([len(packed), 20]) + packed, 10)
    assert rig.run("RESTORE", "k", 0, payload) == b"OK"
    assert rig.run("GET", "k") == b"a" * 20


@pytest.mark.parametrize(("packed", "size"), [
    (b"", 1), (b"\x05a", 6), (b"\x20\x00", 3), (b"\x00a\x20\x01", 4), (b"\x00a\xe0", 9),
    (b"\x00a\xe0\x00", 9), (b"\x00a", 2), (b"\x01aa", 1), (b"\x00a\x20\x00", 3)])
def test_damaged_lzf(packed, size):
    assert lzf_decompressed(packed, size) is None


@pytest.mark.parametrize("length", [2**31, 2**32, 2**62, 2**63 - 1, 2**63, 2**64 - 1])
@pytest.mark.parametrize("packed", [True, False])
def test_a_length_that_no_value_has(rig, length, packed):
    """Lengths of eight bytes: as the size of an unpacked value, and of the bytes themselves."""
    text = b"\x81" + length.to_bytes(8, "big")
    body = b"\x00\xc3\x01" + text + b"a" if packed else b"\x00" + text + b"abc"
    error = str(rig.run("RESTORE", "k", 0, sealed(body)))
    assert "directive max-pair-bytes" in error if packed else error == BAD
    assert rig.run("GET", "k") is None


def test_busy_key_and_replace(rig):
    rig.run("SET", "k", "old", "EX", 100)
    payload = sealed(b"\x00\x03new")
    assert str(rig.run("RESTORE", "k", 0, payload)) == "BUSYKEY Target key name already exists."
    assert rig.run("RESTORE", "k", 0, payload, "REPLACE") == b"OK"
    assert rig.run("GET", "k") == b"new"
    assert rig.run("TTL", "k") == -1


def test_deadlines(rig):
    payload = sealed(b"\x00\x01v")
    assert rig.run("RESTORE", "a", 100_000, payload) == b"OK"
    assert rig.run("TTL", "a") == 100
    assert rig.run("RESTORE", "b", 5_000_000_000_000, payload, "ABSTTL") == b"OK"
    assert rig.run("PEXPIRETIME", "b") == 5_000_000_000_000
    assert rig.run("RESTORE", "b", 1, payload, "absttl", "replace") == b"OK"
    assert rig.run("EXISTS", "b") == 0


def test_access_times_are_checked_and_forgotten(rig):
    payload = sealed(b"\x00\x01v")
    assert rig.run("RESTORE", "a", 0, payload, "IDLETIME", 100) == b"OK"
    assert rig.run("RESTORE", "b", 0, payload, "FREQ", 255) == b"OK"
    assert str(rig.run("RESTORE", "c", 0, payload, "IDLETIME", -1)) == \
        "ERR Invalid IDLETIME value, must be >= 0"
    assert str(rig.run("RESTORE", "c", 0, payload, "FREQ", 256)) == \
        "ERR Invalid FREQ value, must be >= 0 and <= 255"
    for words in (["IDLETIME", 1, "FREQ", 1], ["FREQ"], ["junk"]):
        assert str(rig.run("RESTORE", "c", 0, payload, *words)) == "ERR syntax error"


def test_bad_times(rig):
    payload = sealed(b"\x00\x01v")
    assert str(rig.run("RESTORE", "k", -1, payload)) == "ERR Invalid TTL value, must be >= 0"
    assert str(rig.run("RESTORE", "k", "x", payload)) == "ERR value is not an integer or out of range"


def test_every_damaged_byte_is_noticed(rig):
    payload = sealed(b"\x00\x05hello")
    for at in range(len(payload)):
        damaged = payload[:at] + bytes([payload[at] ^ 1]) + payload[at + 1:]
        assert str(rig.run("RESTORE", "k", 0, damaged)) == WRONG
        assert str(rig.run("RESTORE", "k", 0, payload[:at])) == WRONG


@pytest.mark.parametrize("version", [1, 9, 11, 12, 14, 17, 80, 81])
def test_versions_we_read(rig, version):
    assert rig.run("RESTORE", "k", 0, sealed(b"\x00\x01v", version)) == b"OK"


@pytest.mark.parametrize("version", [18, 79, 82])
def test_a_version_of_the_future(rig, version):
    assert str(rig.run("RESTORE", "k", 0, sealed(b"\x00\x01v", version))) == WRONG


@pytest.mark.parametrize("body", [
    b"", b"\x01\x00", b"\x01\x02\x01a", b"\x02\x02\x01a\x01a", b"\x07\x01", b"\x00",
    b"\x00\x05hell", b"\x00\x82a", b"\x00\xc4", b"\x00\xc1\x01",
    b"\x00\x80\xff\xff\xff\xff", b"\x00\x81\xff\xff\xff\xff\xff\xff\xff\xff", b"\x00\xc3\xc0\x01\x01"])
def test_bad_formats(rig, body):
    assert str(rig.run("RESTORE", "k", 0, sealed(body))) == BAD


def test_a_value_over_the_limit_is_refused_before_it_is_unpacked(rig):
    packed = b"\x00a" + b"\xe0\xff\x00" * 10
    body = b"\x00\xc3" + bytes([len(packed)]) + b"\x80\x7f\xff\xff\xff" + packed
    assert "max-pair-bytes" in str(rig.run("RESTORE", "k", 0, sealed(body)))
    assert "max-pair-bytes" in str(rig.run("RESTORE", "k", 0, sealed(b"\x00\x67\x10" + b"x" * 10_000)))


# What a Redis 7.0 made of small collections: packed forms, some of them with LZF.
PACKED = {
    "hash": b"\x10\x11\x11\x00\x00\x00\x04\x00\x81a\x02\x01\x01\x81b\x02\x02\x01\xff",
    "set of integers": b"\x0b\x0e\x02\x00\x00\x00\x03\x00\x00\x00\x01\x00\x02\x00\x2c\x01",
    "zset": b"\x11\x14\x14\x00\x00\x00\x04\x00\x81a\x02\x01\x01\x81b\x02\x832.5\x04\xff",
    "list": b"\x12\x01\x02\x0f\x0f\x00\x00\x00\x03\x00\x81a\x02\x81b\x02\x05\x01\xff",
}


def test_packed_collections(rig):
    for name, body in PACKED.items():
        assert rig.run("RESTORE", name, 0, sealed(body, 10)) == b"OK", name
    assert rig.run("HGETALL", "hash") == [b"a", b"1", b"b", b"2"]
    assert rig.run("SMEMBERS", "set of integers") == [b"1", b"2", b"300"]
    assert rig.run("ZRANGE", "zset", 0, -1, "WITHSCORES") == [b"a", b"1", b"b", b"2.5"]
    assert rig.run("LRANGE", "list", 0, -1) == [b"a", b"b", b"5"]


@pytest.mark.slow
def test_hostile_collections(rig):
    """Damage below a checksum that fits: an error in words, or some value, and nothing else."""
    draw = random.Random(5)
    rig.run("XADD", "stream", "1-1", "a", "1")
    rig.run("XADD", "stream", "2-1", "a", "x" * 70)
    rig.run("XGROUP", "CREATE", "stream", "g", 0)
    rig.run("XREADGROUP", "GROUP", "g", "me", "STREAMS", "stream", ">")
    bodies = [*PACKED.values(), rig.run("DUMP", "stream")[:-10]]
    for number in range(6000):
        body = bytearray(draw.choice(bodies))
        for _ in range(draw.randrange(1, 4)):
            body[draw.randrange(len(body))] = draw.choice([0, 1, 0x7f, 0x80, 0xff, draw.randrange(256)])
        if draw.random() < 0.2:
            body = body[:draw.randrange(1, len(body))]
        reply = rig.run("RESTORE", "k", 0, sealed(bytes(body)), "REPLACE")
        assert reply == b"OK" or str(reply) == BAD or "max-pair-bytes" in str(reply), (number, body, reply)
        assert reply != b"OK" or rig.run("DUMP", "k") is not None


def test_copies_of_every_type(rig):
    rig.run("HSET", "hash", "f", "1")
    rig.run("ZADD", "zset", "0.5", "m", "inf", "n")
    rig.run("XADD", "stream", "5-1", "a", "1")
    rig.run("XGROUP", "CREATE", "stream", "g", "0")
    for key in ("hash", "zset", "stream"):
        assert rig.run("RESTORE", "copy", 100_000, rig.run("DUMP", key), "REPLACE") == b"OK"
        assert rig.run("DUMP", "copy") == rig.run("DUMP", key) and rig.run("TTL", "copy") == 100
        assert rig.run("TYPE", "copy") == key.encode()


def test_a_group_from_redis_6_gets_its_count_of_entries_read(rig):
    entry = bytes(7) + b"\x01" + bytes(8), (b"f", b"v")
    nodes = b"\x01" + written_string(entry[0]) + written_string(written_node([entry]))
    length_and_last_id, groups = b"\x01\x01\x00", b"\x01\x01g\x01\x00\x00\x00"
    assert rig.run("RESTORE", "x", 0, sealed(b"\x0f" + nodes + length_and_last_id + groups, 9)) == b"OK"
    assert rig.run("XINFO", "GROUPS", "x")[0][-4:] == [b"entries-read", 1, b"lag", 0]


@pytest.mark.parametrize("ids", [("1-1", f"{2**64 - 1}-1"), (f"1-{2**64 - 1}", "2-0"), ("1-0", f"1-{2**63}")])
def test_ids_of_a_stream_that_lie_far_apart(rig, ids):
    for id in ids:
        rig.run("XADD", "s", id, "f", "v")
    assert rig.run("RESTORE", "copy", 0, rig.run("DUMP", "s")) == b"OK"
    assert rig.run("XRANGE", "copy", "-", "+") == rig.run("XRANGE", "s", "-", "+")


def test_fields_that_entries_share_are_refused_before_they_are_multiplied(rig):
    count, field = 300, b"f" * 100_000
    entries = [item for number in range(count) for item in (SAME_FIELDS, 0, number, b"v", 4)]
    node = written_string(written_listpack([count, 0, 1, field, 0, *entries]))
    payload = sealed(b"\x0f\x01" + written_string(ID.pack(1, 0)) + node + written_length(count) + b"\x02\0\0")
    tracemalloc.start()
    try:
        assert "max-pair-bytes" in str(rig.run("RESTORE", "k", 0, payload))
        assert tracemalloc.get_traced_memory()[1] < count * len(field) / 10
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("name", [b"\x02g2", b"\x02c2"])
def test_a_group_or_consumer_that_is_named_twice(rig, name):
    for group in ("g1", "g2"):
        rig.run("XGROUP", "CREATE", "s", group, 0, "MKSTREAM")
    for consumer in ("c1", "c2"):
        rig.run("XGROUP", "CREATECONSUMER", "s", "g1", consumer)
    body = rig.run("DUMP", "s")[:-10].replace(name, name[:-1] + b"1")
    assert str(rig.run("RESTORE", "k", 0, sealed(body))) == BAD
