"""A link's bytes may be cut anywhere."""

import io
import socket
import threading
from types import SimpleNamespace

import pytest

from resp_kv.cli.transfer import wire
from resp_kv.cli.transfer.follow.source import spool, stream
from resp_kv.cli.transfer.follow.source.link import Feed
from resp_kv.cli.transfer.follow.source.timeline import Timeline
from resp_kv.resp.encoding import encoded_commands

MARK = b"0123456789" * 4


@pytest.mark.parametrize("size", [1, 7, 39, 41, 1000])
def test_a_snapshot_ends_at_its_mark_or_length(size, monkeypatch):
    monkeypatch.setattr(wire, "READ_BYTES", size)
    ours, theirs = socket.socketpair()
    with ours, theirs:
        snapshot = b"\nREDIS" + MARK[:-1] + b"\r\n" * 30
        theirs.sendall(b"\n\n+FULLRESYNC\r\n\n$EOF\r\n" + snapshot + MARK + snapshot + b"*")
        link, file = wire.Wire(SimpleNamespace(_sock=ours), threading.Event()), io.BytesIO()
        assert (link.line(), link.line()) == (b"+FULLRESYNC", b"$EOF")
        link.copy_until(MARK, file)
        link.copy(len(snapshot), file)
        assert file.getvalue() == 2 * snapshot and link.poll() == b"*"


@pytest.mark.parametrize("size", [1, 10, 1000])
def test_only_whole_transactions_are_read_and_every_byte_counts(size, monkeypatch):
    monkeypatch.setattr(spool, "SEGMENT_BYTES", 16)
    whole = encoded_commands([[b"INCR", b"a"], [b"EXEC"], [b"ping"]]) + b"\n" + encoded_commands(
        [[b"MULTI"], [b"SET", b"b", b"\n*"], [b"SELECT", b"3"], [b"DEL", b"c"], [b"EXEC"]])
    text = whole + encoded_commands([[b"MULTI"], [b"SELECT", b"4"], [b"DEL", b"d"]])
    feed = Feed("id", 100, 100, 100)
    reader, transactions = stream.Stream(0, feed, 100, 2), []
    for start in range(0, len(text), size):
        feed.spool.append(text[start:start + size])
        feed.received = 100 + min(start + size, len(text))
        while reader.has_more:
            transactions += reader.read()
    feed.close()
    assert [[(entry.database, entry.name) for entry in each] for each in transactions] == [
        [(2, b"incr")], [(2, b"set"), (3, b"del")]]
    assert all(text[entry.start - 100:entry.end - 100] == encoded_commands([entry.words])
               for each in transactions for entry in each)
    assert (reader.offset, reader.database) == (100 + len(whole), 3)


def test_the_timeline_bounds_when_an_offset_was_written():
    timeline = Timeline()
    for offset, time_ms in (10, 5000), (10, 5100), (30, 5200), (90, 9000):
        timeline.add(offset, time_ms, time_ms + 1)
    assert timeline.covered_until_ms(9) is None
    assert [timeline.written_by_ms(offset, 9050) for offset in (5, 10, 30, 90)] == [
        (5001, False), (5201, True), (9001, False), (9050, True)]
    assert [timeline.covered_until_ms(offset) for offset in (29, 30, 100)] == [5100, 5200, 9000]
