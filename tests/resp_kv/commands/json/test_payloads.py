"""DUMP and RESTORE of documents, against bytes that come from the sources of Redis's and Valkey's modules."""

import random

import pytest

from resp_kv.rdb.documents import TYPE_ID
from resp_kv.rdb.unsupported import module_name
from resp_kv.rdb.versions import sealed
from tests.resp_kv.commands.json.saved_forms import FORMS, TYPE, cbor, saved


def test_restore_reads_every_encoding(server):
    for name, (value, text) in FORMS.items():
        assert server("RESTORE d 0", sealed(value), "REPLACE") == b"OK", name
        assert server("JSON.GET d") == text.encode(), name


def test_dump_writes_the_text(server):
    server('JSON.SET d $ {"a":1.0}')
    assert server("DUMP d") == sealed(TYPE + b'\x03\x05\x09{"a":1.0}\x00', 10)
    assert module_name(TYPE_ID) == "ReJSON-RL"


@pytest.mark.parametrize(("value", "complaint"), [
    (saved(3, b"{"), "invalid JSON"), (saved(3, b"1", b"2"), "Bad data format"),
    (saved(5, b"1"), "ReJSON-RL"),
    (saved(3, b"[" * 129 + b"]" * 129), "recursion limit"), (cbor("81" * 129 + "00"), "recursion limit"),
    (saved(0, "024040 0201" * 129, "0201"), "recursion limit"),
    (cbor("9bffffffffffffffff"), "Bad data format"),
    (cbor("a1 01 01"), "Bad data format"), (cbor("a1 80 01"), "Bad data format"),
    (cbor("61ff"), "Bad data format"),
    (cbor("3bffffffffffffffff"), "Bad data format"), (cbor("d845 41 00"), "Bad data format"),
    (cbor("c2 41 01"), "Bad data format"), (saved(3, "05 c3 01 807fffffff 00"), "key plus value")],
    ids=lambda value: value if isinstance(value, str) else "")
def test_what_is_refused(alone, value, complaint):
    assert complaint in alone("RESTORE d 0", sealed(value))
    assert alone("EXISTS d") == 0


def test_decoding_has_limits(alone):
    alone("CONFIG SET json-max-steps 10000")
    assert "json-max-steps" in alone("RESTORE d 0", sealed(cbor("d855 594000" + "00" * 0x4000)))
    assert "key plus value" in alone("RESTORE d 0", sealed(cbor("7a00300000" + "00" * 0x300000)))


def test_a_long_text_is_still_checked(alone):
    alone("CONFIG SET max-expanded-bytes 1mb")
    many = b"0," * 20_000
    for text in b"[%bx]" % many, b"[%b0" % many, b'{"a":[%b0],"a":1}' % many:
        assert "max-expanded-bytes" in alone("RESTORE d 0", sealed(saved(3, text)))
    assert "recursion limit" in alone("RESTORE d 0", sealed(saved(3, b"[" + many + b"[" * 128 + b"]" * 129)))
    assert alone("EXISTS d") == 0


@pytest.mark.slow
def test_damage_gives_a_document_or_an_error(alone):
    chance = random.Random(1)
    for value, _ in FORMS.values():
        for _ in range(300):
            damaged = bytearray(value)
            damaged[chance.randrange(len(TYPE), len(value))] = chance.randrange(256)
            reply = alone("RESTORE d 0", sealed(bytes(damaged)), "REPLACE")
            assert "internal error" not in str(reply), damaged.hex()
            assert reply != b"OK" or alone("JSON.SET copy $", alone("JSON.GET d")) == b"OK"
