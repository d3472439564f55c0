"""Clients whose requests and replies do not fit in memory: all are answered, in whatever order they go on."""

import os
import threading

import pytest
import redis

from resp_kv.shell.sockets.closing import SOCKETS_MAX
from tests.e2e.certificates import needs_openssl
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually
from tests.e2e.test_tls import client_of
from tests.e2e.two_servers import encoded

pytestmark = pytest.mark.slow

MIB = 1 << 20
VALUE = os.urandom(10_000)
UNDELIVERED_BYTES = 240_000          # more than a socket receives unread, and less than its sender's takes


def spools_of(node):
    """Return how many files without a name it has open."""
    folder, count = f"/proc/{node.process.pid}/fd", 0
    for name in os.listdir(folder):
        try:
            target = os.readlink(f"{folder}/{name}")
        except FileNotFoundError:
            continue
        count += target.endswith("(deleted)") and ("/#" in target or "spool-" in target)
    return count


def bulk(value):
    return b"$%d\r\n%b\r\n" % (len(value), value)


def check_long_pipeline(client, count):
    pipe = client.pipeline(transaction=False)
    for number in range(count):
        pipe.set(number, VALUE[number % 100:]).get(number)
    assert pipe.execute()[1::2] == [VALUE[number % 100:] for number in range(count)]


def check_clients_that_stop_halfway(node, count):
    """One thread serves all sockets, and goes on with the last one first."""
    links, values = [node.link() for _ in range(count)], [os.urandom(16) * (MIB // 4) for _ in range(count)]
    requests = [encoded([b"SET", b"{a}%d" % number, value]) for number, value in enumerate(values)]
    for link, request in zip(links, requests, strict=True):
        link.socket.sendall(request[:-100])
    eventually(lambda: spools_of(node) > count // 2)
    for link, request in reversed(list(zip(links, requests, strict=True))):
        link.socket.sendall(request[-100:])
        assert link.reply() == b"+OK\r\n"
    for number, (link, value) in enumerate(zip(links, values, strict=True)):
        assert link.ask_all([[b"MULTI"], [b"APPEND", b"{a}%d" % number, value]])[1] == b"+QUEUED\r\n"
    eventually(lambda: spools_of(node) > count // 2)
    for number, link in enumerate(links):
        link.send([[b"EXEC"], [b"GET", b"{a}%d" % number], [b"PING"]])
    for link, value in reversed(list(zip(links, values, strict=True))):
        replies = [link.reply() for _ in range(3)]
        assert replies == [b"*1\r\n:%d\r\n" % (8 * MIB), bulk(2 * value), b"+PONG\r\n"]
    eventually(lambda: spools_of(node) == 0)


def test_one_node(make_node):
    node = make_node("--maxmemory", "128mb")
    check_long_pipeline(node.client(), 8000)
    check_clients_that_stop_halfway(node, 12)


@pytest.mark.long
@pytest.mark.parametrize("database", [0, pytest.param(1, marks=pytest.mark.long)], ids=["spread", "whole"])
def test_three_nodes(tmp_path, database):
    with Cluster(tmp_path, *FEW_PARTITIONS, "--maxmemory", "160mb") as cluster:
        node = cluster.nodes[1]
        node.database = database
        check_long_pipeline(node.client(), 5000)
        check_clients_that_stop_halfway(node, 10)
        pairs = {f"item:{number}": b"%100d" % number for number in range(50_000)}
        assert node.client().mset(pairs) and node.client().mget(pairs) == list(pairs.values())


@needs_openssl
def test_spooled_replies_over_tls(tls_node):
    client = client_of(tls_node)
    client.config_set("maxmemory", "100mb")
    value = os.urandom(15 * MIB)
    assert client.set("large", value) and client.get("large") == value
    check_long_pipeline(client, 4000)


def test_subscribers_get_a_message_that_is_too_large_for_all_their_buffers(make_node):
    node, message = make_node("--maxmemory", "128mb"), os.urandom(8 * MIB)
    links = [node.link() for _ in range(8)]
    for link in links:
        link.ask(b"SUBSCRIBE", b"news")
    assert [node.client().publish("news", text) for text in (message, b"last")] == [8, 8]
    eventually(lambda: spools_of(node) > 4)
    for link in links:
        assert link.reply().endswith(bulk(message)) and link.reply().endswith(bulk(b"last"))


@pytest.mark.parametrize("transaction", [False, True])
def test_beyond_the_limit_the_connection_ends_and_the_log_says_why(make_node, transaction):
    node = make_node("--client-query-buffer-limit", "8mb")
    pipe = node.client().pipeline(transaction=transaction)
    for number in range(6000):
        pipe.set(number, VALUE).get(number)
    with pytest.raises(redis.ConnectionError):
        pipe.execute()
    assert "closed (directive client-query-buffer-limit)" in node.log


def test_a_client_that_is_being_closed_may_finish_sending(make_node):
    node = make_node()
    node.client().set("large", bytes(15 * MIB))
    node.client().config_set("client-output-buffer-limit", "normal 64mb 0 0")
    link = node.link()
    sender = threading.Thread(target=link.socket.sendall, daemon=True, args=[
        encoded([b"GET", b"large"]) + b"*x\r\n" + bytes(40 * MIB)])
    sender.start()
    sender.join(60)
    assert not sender.is_alive() and len(link.reply()) > 15 * MIB


def closed_with_a_reply_under_way(node, client):
    """Return a link that the server has closed, while its kernel still has the end of the last reply."""
    link = node.link()
    client_id = str(link.value(b"CLIENT", b"ID"))
    link.socket.sendall(encoded([b"GET", b"large"]) + b"*x\r\n")
    eventually(lambda: not client.client_list(client_id=[client_id]))
    return link


def test_a_client_that_sends_after_it_was_closed_gets_its_last_replies(make_node):
    node = make_node()
    client = node.client()
    client.set("large", bytes(UNDELIVERED_BYTES))
    link = closed_with_a_reply_under_way(node, client)
    link.send([[b"PING"]])
    assert len(link.reply()) > UNDELIVERED_BYTES
    assert link.reply().startswith(b"-ERR Protocol error") and link.stream.read() == b""


def test_closed_clients_that_never_read_keep_few_descriptors_and_not_for_long(make_node):
    def descriptors():
        return len(os.listdir(f"/proc/{node.process.pid}/fd"))

    node = make_node()
    client = node.client()
    client.set("large", bytes(UNDELIVERED_BYTES))
    before = descriptors()
    links = [closed_with_a_reply_under_way(node, client) for _ in range(3 * SOCKETS_MAX)]
    assert descriptors() < before + 2 * SOCKETS_MAX
    eventually(lambda: descriptors() < before + SOCKETS_MAX // 2)
    for link in links:
        link.close()
