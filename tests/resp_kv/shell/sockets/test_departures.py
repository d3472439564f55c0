"""Clients that leave while their commands wait. Each turn runs one command, so all others are waiting."""

import socket

import pytest

from tests.resp_kv.rig import encode
from tests.resp_kv.shell.sockets.test_driver import Served, read

INCR = encode("INCR", "n")
LEAVE = {
    "close": socket.socket.close,
    "half close": lambda sock: sock.shutdown(socket.SHUT_WR),
    "deaf": lambda sock: sock.shutdown(socket.SHUT_RD),        # only a write shows it
}


@pytest.fixture
def served(tmp_path):
    made = Served(tmp_path / "node")
    made.driver.share_ns = 0
    made.node.host.close_client = made.driver.close
    yield made
    made.close()


def send_and_leave(served, text, way="close"):
    sock = served.connect()
    connection = served.connection_of(sock)
    sock.sendall(text)
    LEAVE[way](sock)
    return sock, connection


def finish(served, connection):
    """Return the commands that were dropped."""
    served.turns_until(lambda: connection.closed and not served.loop.soon, most=100_000)
    assert not served.driver.upkeep.departed and not served.node.waiting.waiters
    return served.node.stats.dropped_commands


def count_of(served):
    return int(served.run("GET", "n") or 0)


@pytest.mark.parametrize("way", LEAVE)
def test_all_runs_in_order(served, way):
    text = b"".join(encode("RPUSH", "list", number) for number in range(50))
    sock, connection = send_and_leave(served, text, way)
    served.turns_until(lambda: served.run("LLEN", "list") == 50)
    if way == "half close":
        assert read(sock).count(b":") == 50
    sock.close()
    assert finish(served, connection) == 0
    assert served.run("LRANGE", "list", 0, -1) == [b"%d" % number for number in range(50)]


def test_what_the_kernel_still_holds_runs_too(served):
    sock = served.connect()
    connection = served.connection_of(sock)
    sock.sendall(INCR * 20)
    served.turn()
    sock.sendall(INCR * 20)
    sock.close()
    assert (finish(served, connection), count_of(served)) == (0, 40)


def test_unread_replies_hold_nothing_back(served):
    served.driver.share_ns = 10**12
    served.run("SET", "long", "x" * 9000)
    sock = served.connect()
    connection = served.connection_of(sock)
    sock.sendall((encode("GET", "long") + INCR) * 1000)
    served.turns_until(lambda: connection.output_bytes)
    assert count_of(served) < 1000
    sock.close()
    assert (finish(served, connection), count_of(served)) == (0, 1000)


@pytest.mark.parametrize("way", ["close", "deaf"])
def test_nothing_begins_two_seconds_after_a_reset(served, way):
    _, connection = send_and_leave(served, b"INCR n\n" * 25_000 + b"INCR", way)
    served.turns_until(lambda: connection.is_reset)
    done = count_of(served)
    connection.left_ms -= 2000
    assert connection.is_long_gone(served.node.monotonic_ms)
    assert (finish(served, connection), count_of(served)) == (25_000 - done, done)
    assert b"dropped_commands:%d\r\n" % (25_000 - done) in served.raw(encode("INFO", "stats"))


def test_a_client_that_still_reads_has_no_time_limit(served):
    sock, connection = send_and_leave(served, INCR * 50, "half close")
    served.turns_until(lambda: connection.left_ms)
    connection.left_ms -= 60_000
    served.driver.upkeep.tick(10)
    assert (finish(served, connection), count_of(served), read(sock).count(b":")) == (0, 50, 50)


def test_a_long_read_is_given_up(served):
    served.run("EVAL", "for i = 1, 20000 do redis.call('set', i, i) end", 0)
    served.store.commit()
    _, connection = send_and_leave(served, encode("KEYS", "*") + INCR)
    served.driver.turn()
    assert connection.is_reset and connection.is_waiting
    connection.left_ms -= 2000
    served.driver.upkeep.tick(10)
    assert connection.closed
    assert (finish(served, connection), count_of(served)) == (1, 0)


def test_a_transaction_that_is_cut_off_counts_with_its_commands(served):
    _, connection = send_and_leave(served, encode("MULTI") + INCR * 50 + encode("EXEC"))
    served.turns_until(lambda: connection.transaction is not None and connection.transaction.count > 5)
    connection.left_ms -= 2000
    assert (finish(served, connection), count_of(served)) == (51, 0)


@pytest.mark.parametrize("way", LEAVE)
def test_a_command_that_would_block_ends_the_connection(served, way):
    served.run("RPUSH", "queue", "first")
    sock, connection = send_and_leave(served, (encode("BLPOP", "queue", 0) + INCR) * 3, way)
    assert (finish(served, connection), count_of(served)) == (3, 1)
    served.run("RPUSH", "queue", "second")
    assert served.run("LRANGE", "queue", 0, -1) == [b"second"]
    if way == "half close":
        assert read(sock) == b"*2\r\n$5\r\nqueue\r\n$5\r\nfirst\r\n:1\r\n"


@pytest.mark.parametrize("way", ["close", "half close"])
def test_a_pause_ends_the_connection(served, way):
    served.run("CLIENT", "PAUSE", 10**9, "WRITE")
    sock = served.connect()
    connection = served.connection_of(sock)
    sock.sendall(INCR * 3)
    served.turns_until(lambda: connection.blocked)
    sock.sendall(INCR)
    served.turn()
    LEAVE[way](sock)
    assert finish(served, connection) == 4
    served.run("CLIENT", "UNPAUSE")
    served.driver.resume_paused()
    assert count_of(served) == 0


@pytest.mark.parametrize(("held_ms", "dropped"), [(0, 0), (2000, 3)])
def test_a_node_that_holds_its_clients_is_only_slow(served, held_ms, dropped):
    served.node.hold_clients(True)
    _, connection = send_and_leave(served, INCR * 3)
    served.turns_until(lambda: connection.waiting)
    connection.left_ms -= held_ms
    served.driver.upkeep.tick(10)
    assert connection.closed == bool(dropped)
    served.node.hold_clients(False)
    served.driver.resume_paused()
    assert (finish(served, connection), count_of(served)) == (dropped, 3 - dropped)


@pytest.mark.parametrize("stop", ["CLIENT KILL USER alice", "ACL DELUSER alice", "ACL SETUSER alice -incr"])
def test_an_administrator_can_stop_it(served, stop):
    served.run("ACL", "SETUSER", "alice", "on", ">word", "~*", "+@all")
    _, connection = send_and_leave(served, encode("AUTH", "alice", "word") + INCR * 50)
    served.turns_until(lambda: connection.is_reset and count_of(served))
    done = count_of(served)
    served.run(*stop.split())
    finish(served, connection)
    assert count_of(served) == done < 50


def test_the_limit_on_queries_still_holds(served):
    served.run("CONFIG", "SET", "client-query-buffer-limit", "1mb")
    sock = served.connect()
    connection = served.connection_of(sock)
    sock.sendall(encode("MULTI") + INCR)
    for _ in range(10):
        sock.sendall(encode("ECHO", "x" * 100_000))
        served.turns_until(lambda: connection.query_buffer_bytes == 0)
    sock.sendall(encode("ECHO", "x" * 100_000) + encode("EXEC"))
    sock.close()
    finish(served, connection)
    assert served.node.stats.client_query_buffer_limit_disconnections == 1
    assert count_of(served) == 0
