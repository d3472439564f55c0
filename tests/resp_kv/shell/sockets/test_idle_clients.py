"""What idle connections hold and cost (resp/pool.pyx, node/client_totals.py, sockets/upkeep.py)."""

import gc
import math
import os
import random
import socket
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest

from cluster.bus.wire import frame_of
from resp_kv.commands.server import info_sections
from resp_kv.dispatch.connection import Connection
from resp_kv.node.client_totals import CONNECTION_BYTES
from resp_kv.resp import spool
from resp_kv.resp.buffered import limit_buffers, take_peak_bytes
from resp_kv.resp.client_spool import EXTENT_BYTES, ClientSpool, punch_stale_extents
from resp_kv.resp.pool import count_allocations, count_spare_bytes, free_unused_spares
from resp_kv.shell.file_limit import raised
from resp_kv.shell.host import ServerHost
from resp_kv.shell.sockets.link import Link
from tests.resp_kv.rig import encode
from tests.resp_kv.shell.sockets.test_driver import Served, read

VALUE = random.Random(1).randbytes(50_000)
BULK = b"$50000\r\n%b\r\n" % VALUE
WRITE, MANY_WORDS = encode("SET", "k", VALUE), encode("EXISTS", *range(3000))
BOUND_BYTES = 256 * 1024


class Pool(Served):
    def say(self, sock, *pieces):
        """Send each piece in a batch of its own, and return what has come back."""
        for piece in pieces:
            sock.sendall(piece)
            self.turn()
        return read(sock)

    def tick(self, passed_ms=0):
        self.node.monotonic_ms += passed_ms
        self.driver.upkeep.tick(10)

    def info(self):
        return dict(info_sections.clients(self.node) + info_sections.memory(self.node))


@pytest.fixture
def pool(tmp_path, monkeypatch):
    monkeypatch.setattr(spool, "folder", str(tmp_path))
    with closing(Pool(tmp_path / "node", max_pair_bytes="1mb")) as made:
        assert made.run("SET", "k", VALUE) == b"OK"
        made.node.leave(made.client.connection)
        yield made
        for client in list(made.node.clients.values()):
            made.driver.close(client)
    limit_buffers(1 << 62)


def buffered_bytes():
    take_peak_bytes()
    return take_peak_bytes()


@pytest.mark.parametrize("pieces", [
    [b"GET k\r\n"], [WRITE[:-5], WRITE[-5:]], [MANY_WORDS], [b"MULTI\r\n", WRITE, b"EXEC\r\n"],
    [b"GET k\r\n", b"PING\r\n"], [b"SUBSCRIBE news\r\n"], [b"MONITOR\r\n"],
], ids=["reply", "request", "arguments", "transaction", "health check", "subscriber", "monitor"])
def test_a_connection_keeps_no_buffer(pool, pieces):
    sock, publisher = pool.connect(), pool.connect()
    assert pool.say(sock, *pieces)
    pool.say(publisher, encode("PUBLISH", "news", b"m" * 30_000))
    assert pool.connection_of(sock).buffer_bytes <= 1024
    pool.tick()
    assert pool.connection_of(sock).buffer_bytes == 0
    assert pool.info()["mem_clients_normal"] == 2 * CONNECTION_BYTES


def test_a_blocked_client_keeps_only_its_command(pool):
    sock = pool.connect()
    pool.say(sock, WRITE[:-5], WRITE[-5:] + b"BLPOP q 0\r\n")
    pool.tick()
    assert pool.connection_of(sock).buffer_bytes == 256
    pool.say(pool.connect(), b"RPUSH q x\r\n")
    assert read(sock) == encode("q", "x")


@pytest.mark.parametrize("pieces, field, least", [
    ([WRITE[:-5]], b"qbuf", 50_000), ([MANY_WORDS[:-5]], b"argv-mem", 47_000),
    ([b"MULTI\r\n", WRITE], b"multi-mem", 50_000), ([encode("MGET", *"k" * 20)], b"rbs", 500_000),
], ids=["request", "arguments", "transaction", "reply"])
def test_every_buffer_is_shown(pool, pieces, field, least):
    sock = pool.connect()
    pool.say(sock, *pieces)
    pool.tick()
    total = pool.info()["mem_clients_normal"]
    line = dict(pair.split(b"=") for pair in pool.run("CLIENT", "LIST").split())
    assert least <= int(line[field]) < int(line[b"tot-mem"]) == total


def test_busy_connections_allocate_nothing_and_unused_spares_are_freed(pool):
    sock, counts = pool.connect(), []
    for _ in range(6):
        pool.say(sock, b"PING\r\n", b"GET k\r\n", WRITE[:-5], WRITE[-5:], MANY_WORDS)
        pool.tick()
        free_unused_spares()
        counts.append(count_allocations())
    assert counts[2] == counts[-1] and count_spare_bytes() > len(VALUE)
    free_unused_spares()
    assert count_spare_bytes() == 0


@pytest.mark.parametrize("first, second, reply", [
    (encode("ECHO", VALUE)[:-5], encode("ECHO", VALUE)[-5:], BULK),
    (b"MULTI\r\n" + encode("ECHO", VALUE), b"EXEC\r\n", b"*1\r\n" + BULK),
    (MANY_WORDS[:-5], MANY_WORDS[-5:], b":0\r\n"),
], ids=["request", "transaction", "arguments"])
def test_many_small_buffers_wait_in_one_file(pool, first, second, reply):
    socks = [pool.connect() for _ in range(60)]
    before, descriptors = buffered_bytes(), len(os.listdir("/proc/self/fd"))
    limit_buffers(BOUND_BYTES)
    for sock in socks:
        pool.say(sock, first)
    assert take_peak_bytes() - before <= 3 * BOUND_BYTES
    assert len(os.listdir("/proc/self/fd")) <= descriptors + 1
    pool.tick()
    assert pool.node.client_totals.current().buffer_bytes <= BOUND_BYTES
    assert [pool.say(sock, second) for sock in socks] == [reply] * len(socks)
    punch_stale_extents(math.inf)
    assert len(os.listdir("/proc/self/fd")) <= descriptors


def test_one_message_to_many_subscribers_keeps_to_the_bound(pool):
    socks = [pool.connect() for _ in range(60)]
    for sock in socks:
        pool.say(sock, b"SUBSCRIBE news\r\n")
    before = buffered_bytes()
    limit_buffers(BOUND_BYTES)
    pool.say(pool.connect(), encode("PUBLISH", "news", VALUE))
    assert take_peak_bytes() - before <= 3 * BOUND_BYTES
    assert {read(sock) for sock in socks} == {encode("message", "news", VALUE)}


def add_link(pool):
    ours, theirs = socket.socketpair()
    pool.sockets += [ours, theirs]
    ours.setblocking(False)
    link = Link(SimpleNamespace(gossiped=lambda *_: None), True)
    link.ready = True
    pool.driver.add_link(link, theirs)
    return link, ours


def test_a_link_keeps_no_buffer_after_a_burst(pool):
    (link, sock), frame = add_link(pool), frame_of("G", body=VALUE)
    pool.driver.send_link(link, frame)
    assert pool.say(sock, frame[:-5]) == frame and link.buffer_bytes > len(VALUE)
    pool.say(sock, frame[-5:])
    pool.driver.look_at_links()
    assert link.frames_in == 1 and link.buffer_bytes == 0


def test_a_link_does_not_wait_behind_all_ready_clients(pool):
    raised()
    for _ in range(520):
        pool.connect().sendall(b"PING\r\n")
    link, sock = add_link(pool)
    pool.say(sock, frame_of("G"))
    assert link.frames_in == 1


def test_a_spool_that_outgrows_its_extent_spares_its_neighbour(pool):
    growing, neighbour = ClientSpool(), ClientSpool()
    neighbour.append(VALUE)
    growing.append(b"used" + VALUE)
    growing.use(4)
    growing.append(b"x" * EXTENT_BYTES)
    for one, expected in (growing, VALUE + b"x" * EXTENT_BYTES), (neighbour, VALUE):
        one.read_into(found := bytearray(len(one)))
        assert found == expected


def test_closing_a_spool_leaves_the_disk_to_the_thread(pool, monkeypatch):
    first, second, punched = ClientSpool(), ClientSpool(), []
    monkeypatch.setattr(spool.Spool, "punch", lambda one, offset, _: punched.append((one.fd, offset)))
    for one in first, second:
        one.append(VALUE)
        one.close()
    successor = ClientSpool()
    assert (successor.extent, len(successor), punched) == (second.extent, 0, [])
    punch_stale_extents(math.inf)
    assert [offset for fd, offset in punched if fd == successor.fd] == [first.extent]


def test_the_time_above_the_soft_limit_begins_anew_with_each_burst(pool):
    host = SimpleNamespace(server=SimpleNamespace(node=pool.node, output_limits={"normal": (0, 1, 1000)}))
    pool.node.host.output_too_large = lambda client: ServerHost.output_too_large(host, client)
    sock = pool.connect()
    client = pool.connection_of(sock)
    pool.say(sock, encode("MGET", *"k" * 20))
    assert client.soft_limit_since is not None
    pool.turns_until(lambda: not read(sock) and not client.output_bytes)
    pool.tick()
    assert client.soft_limit_since is None


def test_the_totals_equal_a_count_of_all_clients(pool):
    draw, socks = random.Random(1), [pool.connect() for _ in range(12)]
    commands = ["GET k", "WATCH a b", "WATCH c", "UNWATCH", "MULTI", "EXEC", "SUBSCRIBE news", "UNSUBSCRIBE",
                "RESET", "PUBLISH news x", "BLPOP a b 0", "RPUSH a x", "RPUSH b x"]
    for _ in range(1000):
        pool.say(draw.choice(socks), encode(*draw.choice(commands).split()))
        if draw.random() < 0.1:
            pool.driver.close(pool.connection_of(socks.pop(0)))
            socks.append(pool.connect())
        if draw.random() < 0.5:
            pool.tick()
        if draw.random() < 0.3:
            clients = pool.node.clients.values()
            assert pool.info().items() >= {
                "blocked_clients": sum(one.blocked for one in clients),
                "pubsub_clients": sum(bool(one.subscriptions) for one in clients),
                "watching_clients": sum(bool(one.watched) for one in clients),
                "total_watched_keys": len({key for one in clients for key in one.watched}),
                "total_blocking_keys": len(pool.node.waiting.queues),
                "client_recent_max_input_buffer": max(one.query_buffer_bytes for one in clients),
                "client_recent_max_output_buffer": max(one.output_bytes for one in clients),
                "mem_clients_normal": sum(CONNECTION_BYTES + one.buffer_bytes for one in clients)}.items()


def test_neither_a_tick_nor_info_looks_at_idle_connections(pool):
    def trace(frame, *_):
        lines[-1] += "/resp_kv/" in frame.f_code.co_filename
        return trace

    pool.say(pool.connect(), b"CONFIG SET timeout 100000\r\n")
    lines, tracer = [], sys.gettrace()
    for count in 1, 30:
        for request in [b"GET k\r\n", b"BLPOP q 0\r\n", b"SUBSCRIBE news\r\n", b"WATCH k\r\n"] * count:
            pool.say(pool.connect(), request)
        pool.tick()
        pool.info()
        lines.append(0)
        sys.settrace(trace)
        pool.tick()
        pool.info()
        sys.settrace(tracer)
    assert 0 < lines[1] < lines[0] + 30


def test_timeout_closes_only_those_that_are_idle_and_wait_for_nothing(pool):
    idle, blocked, subscriber, busy = [pool.connect() for _ in range(4)]
    clients = [pool.connection_of(sock) for sock in (idle, blocked, subscriber, busy)]
    pool.say(blocked, b"BLPOP q 0\r\n")
    pool.say(subscriber, b"SUBSCRIBE news\r\n")
    pool.say(idle, b"PING\r\n")
    pool.tick()
    pool.say(busy, b"CONFIG SET timeout 1000\r\n")
    pool.tick(600_000)
    assert not any(client.closed for client in clients)
    pool.tick(600_000)
    assert [client.closed for client in clients] == [True, False, False, False]
    pool.say(busy, b"RPUSH q x\r\n", b"PING\r\n")
    pool.tick()
    pool.tick(1_000_000)
    assert [client.closed for client in clients] == [True, True, False, True]


@pytest.mark.slow
def test_a_closed_connection_is_freed_without_the_garbage_collector(pool, request):
    gc.disable()
    request.addfinalizer(gc.enable)
    pool.loop.call_later = lambda *_: None
    for text in (b"CONFIG SET timeout 100000", b"BLPOP q 0", b"SUBSCRIBE news", b"MONITOR", b"WATCH absent",
                 b"MULTI\r\n" + WRITE, b"CLIENT TRACKING ON\r\nGET k", b"WAIT 1 0", b"INCR k", b"NOTHING",
                 WRITE[:-50], encode("MGET", *"k" * 20)):
        sock = pool.connect()
        pool.say(sock, text + b"\r\n")
        pool.tick()
        pool.info()
        pool.driver.close(pool.connection_of(sock))
    assert [one.last_command for one in gc.get_objects()
            if type(one) is Connection and one.node is pool.node and one.closed] == []
    assert pool.info()["mem_clients_normal"] == 0
