"""RESTORE of the forms that the newest and the oldest servers write."""

import pytest

from resp_kv.cli.transfer.values import Value
from resp_kv.rdb.reader import written_string
from resp_kv.rdb.stream_nodes import written_listpack
from resp_kv.rdb.versions import sealed
from tests.resp_kv.payloads import payload_of_fields
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]

BAD = "ERR Bad data format"
NAMES = b"\x01\x02\x01a\x02bb"
PACKED_NAMES = b"\x00" + written_string(written_listpack([b"a", b"bb"]))
PACKED_VALUES = written_string(written_listpack([5, b"x", 1]))
HASHES = [
    (15, b"\x1d" + NAMES + PACKED_VALUES), (15, b"\x1d" + PACKED_NAMES + PACKED_VALUES),
    (15, b"\x1f" + NAMES + b"\x01x\xc0\x01"), (15, b"\x1f" + PACKED_NAMES + b"\x01x\xc0\x01"),
    (3, b"\x09" + written_string(b"\x02\x01a\x01\x00x\x02bb\x01\x011?\xff")),
    (13, b"\xf3\x01meta\x02\x05\x00\x04\x02\x01a\x01x\x02bb\x011"),
]
LATER_MS = 4_102_444_800_000
LATER = LATER_MS.to_bytes(8, "little")
PACKED_FIELDS = written_string(written_listpack([b"a", b"x", LATER_MS, b"bb", 1, 0]))
EXPIRING = [
    (12, b"\x18" + LATER + b"\x02\x01\x01a\x01x\x00\x02bb\x011"), (12, b"\x19" + LATER + PACKED_FIELDS),
    (12, b"\x16\x02\x81" + LATER[::-1] + b"\x01a\x01x\x00\x02bb\x011"), (12, b"\x17" + PACKED_FIELDS),
    (80, b"\x16\x02\x01a\x01x" + LATER + b"\x02bb\x011" + b"\xff" * 8),
]


def test_a_string_that_redis_8_8_has_dumped(rig):
    assert rig.run("RESTORE", "k", 0, bytes.fromhex("0001760e00e35316cd4a0b9ebf")) == b"OK"
    assert rig.run("GET", "k") == b"v"


@pytest.mark.parametrize(("version", "body"), HASHES)
def test_hashes(rig, version, body):
    assert rig.run("RESTORE", "k", 0, sealed(body, version)) == b"OK"
    assert rig.run("HGETALL", "k") == [b"a", b"x", b"bb", b"1"]


@pytest.mark.parametrize(("version", "body"), EXPIRING)
def test_hashes_with_field_deadlines(rig, nodes, version, body):
    for client in rig, nodes.clients[1]:
        client.run("HSET", "k", "old", 1)
        assert client.run("RESTORE", "k", LATER_MS + 1, sealed(body, version), "REPLACE", "ABSTTL") == b"OK"
        assert client.run("HGETALL", "k") == [b"a", b"x", b"bb", b"1"]
        assert client.run("HPEXPIRETIME", "k", "FIELDS", 2, "a", "bb") == [LATER_MS, -1]
        assert client.run("PEXPIRETIME", "k") == LATER_MS + 1
        assert client.run("DUMP", "k") == payload_of_fields([(b"a", b"x", LATER_MS), (b"bb", b"1", 0)])


def test_a_large_hash_with_expired_and_expiring_fields(rig, nodes):
    fields = [(b"%d" % number, b"v", (0, 1, LATER_MS + number)[number % 3]) for number in range(600)]
    for client in rig, nodes.clients[1]:
        assert client.run("RESTORE", "k", 0, payload_of_fields(fields)) == b"OK"
        assert client.run("HLEN", "k") == 400
        dumped = Value(b"k", client.run("DUMP", "k")).decoded().content.items()
        assert sorted(dumped) == sorted([field for field in fields if field[2] != 1])
        assert client.run("RESTORE", "k", 0, payload_of_fields([(b"a", b"x", 1)]), "REPLACE") == b"OK"
        assert client.run("EXISTS", "k") == 0


def test_field_deadlines_move_with_the_clock_of_the_target():
    value = Value(b"k", payload_of_fields([(b"a", b"x", 5000), (b"b", b"y", 0)]), 9000)
    value = value.decoded().shifted(-1000)
    assert (list(value.content.items()), value.deadline_ms) == ([(b"a", b"x", 4000), (b"b", b"y", 0)], 8000)


def test_a_field_that_is_named_twice(rig):
    assert str(rig.run("RESTORE", "k", 0, payload_of_fields([(b"a", b"x", LATER_MS)] * 2))) == BAD


@pytest.mark.parametrize(("version", "body"), HASHES + EXPIRING)
def test_a_damaged_hash_is_an_error_or_another_hash(rig, version, body):
    for at in range(len(body)):
        assert str(rig.run("RESTORE", "k", 0, sealed(body[:at], version), "REPLACE")) == BAD
        for byte in (0, 0x7f, 0xfe, 0xff):
            reply = rig.run("RESTORE", "k", 0, sealed(body[:at] + bytes([byte]) + body[at + 1:], version),
                            "REPLACE")
            assert reply == b"OK" or str(reply) == BAD


@pytest.mark.parametrize(("version", "body"), [(15, b"\x1e" + PACKED_VALUES), (80, HASHES[0][1])],
                         ids=["needs the templates of a file", "a number of Redis from Valkey"])
def test_types_that_no_payload_has(rig, version, body):
    assert str(rig.run("RESTORE", "k", 0, sealed(body, version))) == BAD


def test_a_type_that_we_do_not_have_is_named(rig):
    payload = sealed(b"\x07\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\x00\x02\x02\x00", 14)
    assert str(rig.run("RESTORE", "k", 0, payload)) == f"{BAD}: resp-kv does not have the type vectorset"


@pytest.mark.parametrize("version", [14, 80])
def test_libraries_of_newer_servers(rig, version):
    code = b"#!lua name=shop\nredis.register_function('price', function() return 7 end)"
    assert rig.run("FUNCTION", "RESTORE", sealed(b"\xf5" + written_string(code), version)) == b"OK"
    assert rig.run("FCALL", "price", 0) == 7
