"""MIGRATE between a real Redis and one node."""

import shutil
import socket

import pytest

from tests.e2e.two_servers import Link, encoded, redis_server

pytestmark = pytest.mark.skipif(
    shutil.which("redis-server") is None, reason="redis-server is not installed")


@pytest.fixture(scope="module")
def ports(tmp_path_factory, shared_node):
    with redis_server(tmp_path_factory.mktemp("redis")) as real:
        yield real, shared_node.port


@pytest.fixture
def links(ports):
    """(real, ours), emptied."""
    pair = [Link(port) for port in ports]
    for link in pair:
        link.ask(b"FLUSHALL")
    yield pair
    for link in pair:
        link.close()


def test_keys_of_a_redis_move_over(links, ports):
    """MIGRATE, with deadlines, over what is there."""
    real, ours = links
    real.ask(b"MSET", b"a", b"1", b"b", b"x" * 5000)
    real.ask(b"PEXPIREAT", b"a", b"4000000000000")
    ours.ask(b"SET", b"a", b"old")
    assert real.ask(b"MIGRATE", b"127.0.0.1", b"%d" % ports[1], b"", b"0", b"5000", b"COPY", b"REPLACE",
                    b"KEYS", b"a", b"b", b"none") == b"+OK\r\n"
    for words in ([b"MGET", b"a", b"b"], [b"DBSIZE"]):
        assert real.ask(*words) == ours.ask(*words)
    # MIGRATE sends how long the key has still to live, so its way there counts.
    deadlines = [int(link.ask(b"PEXPIRETIME", b"a")[1:]) for link in links]
    assert abs(deadlines[0] - deadlines[1]) < 60_000


def test_migrate_answers_as_redis_does(ports):
    """Both send to databases of ours, each to its own."""
    with socket.create_server(("127.0.0.1", 0)) as silent, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        go = f"MIGRATE 127.0.0.1 {ports[1]}"
        lines = ["MSET a 1 b 2 c 3", f"{go} none DB 0", f"{go} a DB x", f"{go} a x 0",
                 f"{go} a DB 0 AUTH2 me", f"{go} a DB 0 AUTH", f"{go} a DB 0 NEITHER",
                 f"{go} a DB 0 KEYS b", f"{go} a DB 60000 COPY", f"{go}  DB 60000 KEYS a b", "MGET a b",
                 f"{go} a DB 60000 AUTH2 nobody wrong", f"{go} a DB 60000 REPLACE AUTH2 default any",
                 f"MIGRATE 127.0.0.1 {closed.getsockname()[1]} c 0 60000",
                 f"MIGRATE 127.0.0.1 {silent.getsockname()[1]} c 0 20", f"{go} c 99 60000", "MGET a b c",
                 f"COMMAND GETKEYS {go}  0 0 AUTH KEYS KEYS a b"]
        replies = []
        for db, link in zip("78", map(Link, ports), strict=True):
            replies.append([link.ask(*line.replace("DB", db).encode().split(b" ")) for line in lines])
            link.close()
    for line, expected, reply in zip(lines, *replies, strict=True):
        is_hasty = line.endswith(" 20")          # a busy machine may not even connect in that time
        assert reply.startswith(b"-IOERR error or timeout" if is_hasty else expected), line


def test_others_are_served_while_migrate_waits(ports):
    mover, other = Link(ports[1]), Link(ports[1])
    other.ask(b"SET", b"a", b"1")
    with socket.create_server(("127.0.0.1", 0)) as target:
        port = b"%d" % target.getsockname()[1]
        mover.socket.sendall(encoded([b"MIGRATE", b"127.0.0.1", port, b"a", b"0", b"600000"]))
        with target.accept()[0] as accepted:
            assert b"SELECT" in accepted.recv(100) and other.value(b"INCR", b"a") == 2
    assert mover.reply() == b"-IOERR error or timeout reading to target instance\r\n"
    assert other.value(b"GET", b"a") == b"2"
    mover.close()
    other.close()
