"""Every limit that a client can meet: it gets an error or is closed, and the others go on."""

import contextlib
import os
import re
import select
import socket
import struct
import time

import pytest
import redis

from tests.e2e.server import Node, eventually, read_reply_line, read_to_end
from tests.resp_kv.rig import encode


def still_serves(node):
    assert node.client().ping()


# -- who may come in ------------------------------------------------------------------------------


def test_maxclients(node, configure):
    configure("maxclients", "5")
    first = node.link()
    eventually(lambda: client_count(first) == 1)      # those of earlier tests have left
    links = [first, *(node.link() for _ in range(4))]
    assert [link.ask(b"PING") for link in links] == [b"+PONG\r\n"] * 5
    assert read_to_end(node.socket()) == b"-ERR max number of clients reached\r\n"
    links[0].close()
    eventually(lambda: reply_of(node, b"PING\r\n") == b"+PONG\r\n")
    assert links[1].ask(b"CONFIG", b"SET", b"maxclients", b"100") == b"+OK\r\n"
    assert node.client().info("stats")["rejected_connections"] >= 1


def reply_of(node, request):
    """The first line of the reply on a connection of its own."""
    with socket.create_connection(("127.0.0.1", node.port), 60) as sock:
        try:
            sock.sendall(request)
            return read_reply_line(sock)
        except ConnectionError:
            return b""


def client_count(link):
    return len(link.value(b"CLIENT", b"LIST").splitlines())


def flags_of(link, number):
    """The field of CLIENT LIST; None when that client is gone."""
    line = link.value(b"CLIENT", b"LIST", b"ID", b"%d" % number)
    return re.search(rb"flags=(\S+)", line)[1] if line else None


def test_an_idle_client_is_closed(node, configure):
    """A busy one stays, unless this machine has kept it from being busy for a second."""
    configure("timeout", "1")
    last_s = time.monotonic()
    idle, busy = node.socket(), node.link()
    while not select.select([idle], [], [], 0.1)[0]:
        sent_s = time.monotonic()
        try:
            assert busy.ask(b"PING") == b"+PONG\r\n"
        except OSError:
            assert time.monotonic() - last_s > 0.9
            busy = node.link()
        last_s = sent_s
    assert read_to_end(idle) == b""
    still_serves(node)


@pytest.fixture(scope="module")
def own_address():
    """An address of this machine that is not the loopback."""
    probe = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    try:
        probe.connect(("192.0.2.1", 9))
        address = probe.getsockname()[0]
    except OSError:
        pytest.skip("this machine has no address but the loopback")
    finally:
        probe.close()
    return address


@pytest.fixture(scope="module")
def locked_node(tmp_path_factory):
    """With a password, and open to other machines."""
    with Node(tmp_path_factory.mktemp("locked"), "--bind", "*", "--requirepass", "secret") as node:
        yield node


def test_protected_mode_lets_only_this_machine_in_without_a_password(locked_node, own_address):
    with stranger_at(own_address, locked_node, password="secret") as stranger:
        assert stranger.ping()
    operator = locked_node.client(password="secret")
    operator.config_set("requirepass", "")
    with stranger_at(own_address, locked_node) as stranger:
        with pytest.raises((redis.ResponseError, redis.ConnectionError), match="protected mode"):
            stranger.ping()
        still_serves(locked_node)
        operator.config_set("protected-mode", "no")
        assert stranger.ping()
    operator.config_set("protected-mode", "yes")
    operator.config_set("requirepass", "secret")
    with stranger_at(own_address, locked_node) as stranger, pytest.raises(redis.AuthenticationError):
        stranger.ping()


def stranger_at(address, node, **options):
    """redis-py that gives up at once."""
    never = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
    return redis.Redis(address, node.port, retry=never, **options)


# -- passwords ------------------------------------------------------------------------------------


def test_nothing_goes_without_the_password(locked_node):
    link = locked_node.link()
    for words in ((b"GET", b"a"), (b"SET", b"a", b"1"), (b"INFO",), (b"PING",)):
        assert link.ask(*words) == b"-NOAUTH Authentication required.\r\n"
    assert link.ask(b"EXEC") == (
        b"-EXECABORT Transaction discarded because of: NOAUTH Authentication required.\r\n")
    assert link.ask(b"AUTH", b"wrong").startswith(b"-WRONGPASS ")
    assert link.ask(b"AUTH", b"secret") == b"+OK\r\n"
    assert link.ask(b"SET", b"a", b"1") == b"+OK\r\n"
    assert link.ask(b"RESET") == b"+RESET\r\n"
    assert link.ask(b"GET", b"a") == b"-NOAUTH Authentication required.\r\n"


@pytest.mark.parametrize(("request_bytes", "error"), [
    (b"*11\r\n", b"-ERR Protocol error: unauthenticated multibulk length\r\n"),
    (b"*2\r\n$4\r\nAUTH\r\n$16385\r\n", b"-ERR Protocol error: unauthenticated bulk length\r\n"),
])
def test_strangers_have_narrow_limits(locked_node, request_bytes, error):
    sock = locked_node.socket()
    sock.sendall(request_bytes)
    assert read_to_end(sock) == error


# -- bytes ----------------------------------------------------------------------------------------


def test_a_protocol_error_closes_one_connection(node):
    other = node.link()
    assert other.ask(b"SET", b"a", b"1") == b"+OK\r\n"
    sock = node.socket()
    sock.sendall(encode("GET", "a") + b"*x\r\n*1\r\n$4\r\nPING\r\n")
    assert read_to_end(sock) == b"$1\r\n1\r\n-ERR Protocol error: invalid multibulk length\r\n"
    assert other.ask(b"GET", b"a") == b"$1\r\n1\r\n"


def test_an_http_request_is_not_taken_for_commands(node):
    sock = node.socket()
    sock.sendall(b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\nSET a 1\r\n")
    read_to_end(sock)
    assert node.client().get("a") is None
    assert "speaks HTTP" in node.log


def test_proto_max_bulk_len(node, configure):
    configure("proto-max-bulk-len", "1mb")
    sock = node.socket()
    sock.sendall(b"*2\r\n$4\r\nECHO\r\n$1048577\r\n")
    assert read_to_end(sock) == b"-ERR Protocol error: invalid bulk length\r\n"


def test_a_slow_reader_costs_no_more_than_its_limit(node, configure):
    """It asks for 80 MB and reads nothing; the limit is 1 MB. It is closed, or its commands wait: that is up
    to how much the kernel takes at the last moment."""
    configure("client-output-buffer-limit", "normal 1mb 0 0")
    link = node.link()
    link.ask(b"SET", b"a", b"x" * 9000)
    slow = node.socket()
    before = node.rss_bytes
    with contextlib.suppress(OSError):
        slow.sendall(encode("GET", "a") * 9000)
    with contextlib.suppress(AssertionError):
        eventually(lambda: client_count(link) == 1, 3)
    assert node.rss_bytes - before < 50 * 2**20
    with contextlib.suppress(OSError):
        slow.shutdown(socket.SHUT_WR)
    assert 0 < len(read_to_end(slow)) <= 9000 * len(b"$9000\r\n" + 9000 * b"x" + b"\r\n")


def is_busy(node):
    """Whoever was answered in the turn in which the script began gets the answer when it ends."""
    link = node.link()
    link.socket.settimeout(1)
    try:
        return link.ask(b"GET", b"a").startswith(b"-BUSY")
    except TimeoutError:
        return False
    finally:
        link.close()


def test_a_script_without_end(node, configure):
    """Others hear that the server is busy, also those who come meanwhile, and one of them ends it."""
    configure("busy-reply-threshold", "100")
    before, script = node.link(), node.socket()
    script.sendall(encode("EVAL", "while true do end", "0"))
    eventually(lambda: is_busy(node))
    assert before.ask(b"GET", b"a").startswith(b"-BUSY")
    assert node.link().ask(b"SCRIPT", b"KILL") == b"+OK\r\n"
    assert b"killed by user" in script.recv(1000)
    eventually(lambda: before.ask(b"GET", b"a") == b"$-1\r\n")


def test_the_server_ends_while_a_script_runs_that_has_written(tmp_path):
    """As if it had never run: nobody was told of anything since it began."""
    with Node(tmp_path, "--busy-reply-threshold", "100") as server:
        server.link().ask(b"SET", b"a", b"before")
        script = server.socket()
        script.sendall(encode("EVAL", "redis.call('set', 'a', 'half') while true do end", "0"))
        eventually(lambda: is_busy(server))
        link = server.link()
        assert link.ask(b"SCRIPT", b"KILL").startswith(b"-UNKILLABLE")
        assert link.ask(b"SHUTDOWN").startswith(b"-BUSY")
        link.socket.sendall(encode("SHUTDOWN", "NOSAVE"))
        server.process.wait(60)
    with Node(tmp_path) as server:
        assert server.link().ask(b"GET", b"a") == b"$6\r\nbefore\r\n"


def test_a_slow_monitor_is_closed_at_its_limit(node, configure):
    configure("client-output-buffer-limit", "pubsub 1mb 0 0")
    link, slow = node.link(), node.socket()
    slow.sendall(encode("MONITOR"))
    eventually(lambda: b" flags=O " in link.value(b"CLIENT", b"LIST"))
    for _ in range(1000):
        link.ask(b"ECHO", b"x" * 100_000)
        if client_count(link) == 1:
            return
    raise AssertionError("it may owe for ever")


def test_a_slow_listener_is_closed_at_its_limit(node, configure):
    configure("client-output-buffer-limit", "pubsub 1mb 0 0")
    link, slow = node.link(), node.socket()
    slow.sendall(encode("SUBSCRIBE", "a"))
    eventually(lambda: link.value(b"PUBLISH", b"a", b"first"))
    sent = 0
    while link.value(b"PUBLISH", b"a", b"x" * 100_000):
        sent += 1
        assert sent < 1000, "it may owe for ever"
    assert len(read_to_end(slow)) <= 100_100 * (sent + 1)


# -- pairs ----------------------------------------------------------------------------------------


def test_max_pair_bytes(node, configure):
    configure("max-pair-bytes", "10000")
    client = node.client()
    limit = r"the limit is 10000 \(directive max-pair-bytes\); nothing was stored"
    assert client.set("k" * 1000, "v" * 9000)
    for write in (lambda: client.set("a", "v" * 10_000), lambda: client.set("k" * 10_001, ""),
                  lambda: client.mset({"b": "1", "a": "v" * 10_000}),
                  lambda: client.setrange("a", 10_000, "x"), lambda: client.setbit("a", 80_000, 1),
                  lambda: client.append("k" * 1000, "x"), lambda: client.getset("a", "v" * 10_000)):
        with pytest.raises(redis.ResponseError, match=limit):
            write()
    assert client.dbsize() == 1
    assert client.strlen("k" * 1000) == 9000


def test_keys_of_10000_bytes(node):
    client = node.client()
    keys = [bytes([byte]) * 10_000 for byte in range(0, 256, 16)]
    for key in keys:
        assert client.set(key, "")
    assert client.mget(keys) == [b""] * len(keys)
    assert set(client.scan_iter()) == set(keys)
    assert client.delete(*keys) == len(keys)


def test_a_larger_limit_can_be_set_while_running(node):
    client = node.client()
    client.config_set("max-pair-bytes", "20mb")
    value = os.urandom(17 << 20)
    assert client.set("a", value)
    node.restart()
    assert node.client().get("a") == value


# -- CLIENT ---------------------------------------------------------------------------------------


def test_client_kill(node):
    victim, killer = node.link(), node.link()
    number = victim.value(b"CLIENT", b"ID")
    assert killer.ask(b"CLIENT", b"KILL", b"ID", b"%d" % number) == b":1\r\n"
    assert read_to_end(victim.socket) == b""
    own = killer.value(b"CLIENT", b"ID")
    assert killer.ask(b"CLIENT", b"KILL", b"ID", b"%d" % own, b"SKIPME", b"no") == b":1\r\n"
    assert read_to_end(killer.socket) == b""
    still_serves(node)


def test_client_pause_ends_by_itself(node):
    admin, reader = node.link(), node.link()
    began = time.monotonic()
    assert admin.ask(b"CLIENT", b"PAUSE", b"300") == b"+OK\r\n"
    assert reader.ask(b"GET", b"none") == b"$-1\r\n"
    assert time.monotonic() - began >= 0.25


def test_a_paused_client_that_leaves_is_forgotten(node):
    admin = node.link()
    assert admin.ask(b"CLIENT", b"PAUSE", b"600000", b"WRITE") == b"+OK\r\n"
    leaving = node.link()
    number = leaving.value(b"CLIENT", b"ID")
    leaving.socket.sendall(encode("SET", "left", "1"))
    eventually(lambda: flags_of(admin, number) == b"b")
    leaving.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    leaving.close()
    eventually(lambda: flags_of(admin, number) is None)
    assert admin.ask(b"CLIENT", b"UNPAUSE") == b"+OK\r\n"
    assert admin.ask(b"GET", b"left") == b"$-1\r\n"


# -- sockets --------------------------------------------------------------------------------------


def test_a_half_closed_socket_gets_its_replies_when_each_waits_for_fsync(node, configure):
    configure("appendfsync", "always")
    for i in range(50):
        sock = node.socket()
        sock.sendall(encode("SET", f"key:{i}", "1"))
        sock.shutdown(socket.SHUT_WR)
        assert read_to_end(sock) == b"+OK\r\n"


def test_clients_that_vanish_in_the_middle_of_a_command(node):
    link = node.link()
    before = client_count(link)
    for i in range(200):
        sock = node.socket()
        sock.sendall(encode("SET", "partial", "x" * 100)[:-(1 + i % 90)])
        if i % 2:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        sock.close()
    eventually(lambda: client_count(link) <= before)
    assert link.ask(b"GET", b"partial") == b"$-1\r\n"


def test_a_thousand_connections_at_once(node):
    sockets = [node.socket() for _ in range(1000)]
    for number, sock in enumerate(sockets):
        sock.sendall(encode("SET", f"key:{number}", number) + encode("GET", f"key:{number}"))
    for number, sock in enumerate(sockets):
        assert read_reply_line(sock) == b"+OK\r\n"
        read_reply_line(sock)
        assert read_reply_line(sock) == b"%d\r\n" % number
    assert node.client().info("clients")["connected_clients"] >= 1001
    for sock in sockets:
        sock.close()
    client = node.client()
    eventually(lambda: client.info("clients")["connected_clients"] < 10)


def test_a_unix_socket(make_node, tmp_path):
    path = tmp_path / "node.sock"
    node = make_node("--unixsocket", str(path), "--unixsocketperm", "700")
    assert path.stat().st_mode & 0o777 == 0o700
    with redis.Redis(unix_socket_path=str(path)) as client:
        assert client.set("a", "1")
        assert client.client_info()["addr"] == f"{path}:0"
    assert node.stop() == 0
    assert not path.exists()
