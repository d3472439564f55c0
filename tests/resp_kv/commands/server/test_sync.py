import pytest

from resp_kv.node.dump_request import DumpRequest
from resp_kv.node.host import Token
from tests.resp_kv.commands.replies import run_all


@pytest.fixture
def requests(rig, monkeypatch):
    """What the host was asked to send. It always fails, so the connection stays open."""
    asked = []
    monkeypatch.setattr(rig.node.host, "send_dump", lambda client, request, libraries: (
        asked.append(request) or Token(done=True, error="a reason")), raising=False)
    return asked


@pytest.mark.parametrize("lines, expected", [
    ([], DumpRequest()),
    (["REPLCONF capa eof"], DumpRequest(takes_mark=True)),
    (["REPLCONF CAPA EOF RDB-ONLY 1"], DumpRequest(takes_mark=True, is_rdb_only=True)),
    (["REPLCONF rdb-only 1", "REPLCONF rdb-filter-only functions"],
     DumpRequest(is_rdb_only=True, wants_keys=False)),
])
def test_what_redis_cli_sends(rig, requests, lines, expected):
    assert run_all(rig, *lines) == [b"OK"] * len(lines)
    assert str(rig.run("SYNC")) == "ERR no dump was made: a reason" and requests == [expected]


@pytest.mark.parametrize("words", [
    ("REPLCONF", "listening-port", 6380), ("REPLCONF", "capa", "eof", "capa", "psync2"), ("PSYNC", "?", -1),
    ("REPLCONF", "rdb-only", 0), ("REPLCONF", "rdb-filter-only", ""),
])
def test_whoever_expects_a_stream_is_refused(rig, requests, words):
    rig.run(*words)
    assert str(rig.run("SYNC")).startswith("ERR SYNC of a replica is not supported") and not requests


@pytest.mark.parametrize("line, text", [
    ("REPLCONF capa", "ERR syntax error"),
    ("REPLCONF rdb-only x", "ERR value is not an integer or out of range"),
    ("REPLCONF rdb-only 2", "ERR value is out of range, value must between 0 and 1"),
    ("REPLCONF rdb-filter-only keys", "ERR Unsupported rdb-filter-only option: keys"),
    ("REPLCONF Other 1", "ERR Unrecognized REPLCONF option: Other"),
])
def test_wrong_options(rig, line, text):
    assert str(rig.run(*line.split())) == text


def test_messages_would_get_into_the_file(rig, requests):
    rig.run("HELLO", 3)
    rig.run("CLIENT", "TRACKING", "ON")
    assert "gets messages" in str(rig.run("SYNC")) and not requests
