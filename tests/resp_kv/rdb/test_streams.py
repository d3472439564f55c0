"""The one encoder and the one decoder of streams, with pending entries in memory and on disk."""

import sqlite3

import pytest

from cluster.collections.stream import ID
from resp_kv.rdb import stream_state
from resp_kv.rdb.content import Unreadable
from resp_kv.rdb.decoding import decoded
from resp_kv.rdb.encoding import encoded
from resp_kv.rdb.stream_state import Consumer
from resp_kv.rdb.versions import sealed, value_in


@pytest.fixture
def payload(rig):
    """Two groups, whose consumers have read in turns."""
    for number in range(1, 5):
        rig.run("XADD", "s", f"{number}-7", "f", number)
    for group in "g", "h":
        rig.run("XGROUP", "CREATE", "s", group, 0)
        for consumer in "c2", "c1", "c2", "c1":
            rig.run("XREADGROUP", "GROUP", group, consumer, "COUNT", 1, "STREAMS", "s", ">")
    return rig.run("DUMP", "s")


@pytest.fixture(params=[0, 5, 8])
def held_max(request, monkeypatch):
    monkeypatch.setattr(stream_state, "SMALL_RECORDS", request.param)
    return request.param


def content_in(payload):
    return decoded(payload[0], lambda: value_in(payload)[1])


def test_only_many_pending_entries_move_to_disk(payload, held_max):
    content = content_in(payload)
    assert (content.stream.pending.database is None) == (held_max == 8)
    assert list(content.stream.pending.ids()) == [ID.pack(number, 7) for number in range(1, 5)]
    assert encoded(content, 10).payload() == payload


def test_dump_and_restore_open_no_database(rig, payload, held_max, monkeypatch):
    monkeypatch.delattr(sqlite3, "connect")
    assert rig.run("RESTORE", "copy", 0, payload) == b"OK"
    assert rig.run("DUMP", "copy") == payload


@pytest.mark.parametrize(("version", "kind", "active_ms"), [(9, 15, 50), (10, 19, 50), (11, 21, -1)])
def test_the_version_chooses_the_form(payload, version, kind, active_ms):
    content = content_in(payload)
    content.stream.groups[0].consumers[b"idle"] = Consumer(50, -1)
    written = encoded(content, version).payload()
    assert written[0] == kind
    assert content_in(written).stream.groups[0].consumers[b"idle"] == Consumer(50, active_ms)


@pytest.mark.parametrize(("old", "new"), [
    (b"\x02c2", b"\x02c1"),
    (ID.pack(2, 7) + ID.pack(4, 7), ID.pack(1, 7) + ID.pack(4, 7)),
    (b"\xff\x04\x04\x07", b"\x00\x04\x04\x07"),
], ids=["a consumer twice", "an entry with two owners", "a node without its end"])
def test_restore_and_import_refuse_the_same(rig, payload, held_max, old, new):
    damaged = sealed(payload[:-10].replace(old, new))
    assert str(rig.run("RESTORE", "copy", 0, damaged)) == "ERR Bad data format"
    with pytest.raises(Unreadable):
        list(content_in(damaged).items())
