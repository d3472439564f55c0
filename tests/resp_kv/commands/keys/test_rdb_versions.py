"""RESTORE of the forms that the newest and the oldest servers write."""

import pytest

from resp_kv.commands.keys.rdb_reader import written_string
from resp_kv.commands.keys.rdb_streams import written_listpack
from resp_kv.commands.keys.rdb_versions import sealed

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


def test_a_string_that_redis_8_8_has_dumped(rig):
    assert rig.run("RESTORE", "k", 0, bytes.fromhex("0001760e00e35316cd4a0b9ebf")) == b"OK"
    assert rig.run("GET", "k") == b"v"


@pytest.mark.parametrize(("version", "body"), HASHES)
def test_hashes(rig, version, body):
    assert rig.run("RESTORE", "k", 0, sealed(body, version)) == b"OK"
    assert rig.run("HGETALL", "k") == [b"a", b"x", b"bb", b"1"]


@pytest.mark.parametrize(("version", "body"), HASHES)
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
