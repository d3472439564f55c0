"""Clients of real nodes that send several commands, and leave without reading the replies."""

import socket
import ssl
import struct
from functools import partial
from itertools import product

import pytest

from tests.e2e.certificates import needs_openssl
from tests.e2e.cluster import accepted
from tests.e2e.conftest import in_databases, long_cases
from tests.e2e.server import eventually, read_reply_line, read_to_end
from tests.resp_kv.rig import encode

SCRIPT = "for i = 1, 300000 do end return redis.call('incr', KEYS[1])"      # longer than a client's share
SLOW_SCRIPT = "for i = 1, 4e7 do end return redis.call('incr', KEYS[1])"    # longer than a part of a batch


def reset(sock):
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    sock.close()


def half_close(sock):
    sock.shutdown(socket.SHUT_WR)
    read_to_end(sock)


def close(sock):
    sock.close()


def send(connect, database, text):
    sock = connect()
    sock.sendall(encode("SELECT", database))
    read_reply_line(sock)
    sock.sendall(text)
    return sock


def dropped_by(client):
    return client.info("stats")["dropped_commands"]


def check_departures(connect, client, database=0, ways=(close, reset, half_close)):
    for leave, round in product(ways, range(3)):
        first, second, queue = (f"{name}:{leave.__name__}:{round}" for name in ("first", "second", "queue"))
        transaction = encode("MULTI") + encode("INCR", first) + encode("INCR", second) + encode("EXEC")
        before = dropped_by(client)
        leave(send(connect, database, b"".join([
            encode("SET", first, 10), encode("EXPIRE", first, 600), encode("EVAL", SCRIPT, 1, first) * 2,
            transaction * 3, encode("RPUSH", queue, "own"), encode("BLPOP", queue, 0), encode("INCR", second),
            encode("BLPOP", queue, 0), encode("INCR", second)])))
        eventually(lambda before=before: dropped_by(client) > before)
        assert (client.get(first), client.get(second), client.ttl(first) > 0) == (b"15", b"4", True)
        client.rpush(queue, "for another")
        assert client.blpop(queue, 30) == (queue.encode(), b"for another")
        assert dropped_by(client) == before + 1


@pytest.mark.parametrize("appendfsync", ["everysec", "always"])
def test_one_node(node, configure, appendfsync):
    configure("appendfsync", appendfsync)
    check_departures(node.socket, node.client())


@needs_openssl
def test_tls(tls_node):
    context = ssl.create_default_context(cafile=f"{tls_node.certificates}/ca.crt")
    context.load_cert_chain(f"{tls_node.certificates}/client.crt", f"{tls_node.certificates}/client.key")

    def connect():
        sock = socket.create_connection(("127.0.0.1", tls_node.tls_port))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return context.wrap_socket(sock, server_hostname="localhost")

    check_departures(connect, tls_node.client(), ways=(close, reset))


def test_cold_keys(make_node):
    node = make_node()
    node.client().mset({f"cold{number}": b"%d" % number * 20_000 for number in range(9)})
    node.client().save()
    node.restart()
    pairs = [encode("GET", f"cold{number}") + encode("APPEND", f"cold{number}", "!") for number in range(9)]
    reset(send(node.socket, 0, b"".join(pairs) + encode("SET", "done", 1)))
    client = node.client()
    eventually(partial(client.get, "done"))
    assert [client.strlen(f"cold{number}") for number in range(9)] == [20_001] * 9


@in_databases()
def test_a_cluster(cluster, placement):
    database = 0 if placement == "spread" else 1
    client = cluster[0].client(db=database)
    eventually(lambda: accepted(partial(client.incr, "warm")))
    check_departures(cluster[0].socket, client, database)


@pytest.mark.parametrize("leave", [*long_cases(close), reset])
def test_nothing_begins_when_the_replicas_are_back_too_late(cluster, leave):
    client = cluster[0].client()
    before = dropped_by(client)
    sock = send(cluster[0].socket, 0, b"")
    cluster.freeze(1)
    cluster.freeze(2)
    sock.sendall(encode("PING") + encode("INCR", "begun") + encode("CLIENT", "ID")
                 + encode("SET", "late", "old"))
    leave(sock)
    eventually(lambda: dropped_by(client) == before + 2)
    cluster.mend()
    assert eventually(lambda: accepted(lambda: [client.get("late")])) == [None]


def test_wait_ends_the_connection(cluster):
    client = cluster[0].client()
    before = dropped_by(client)
    cluster.freeze(2)
    text = encode("SET", "a", 1) + encode("WAIT", 2, 0) + encode("SET", "a", 2)
    half_close(send(cluster[0].socket, 0, text))
    cluster.mend()
    eventually(lambda: dropped_by(client) == before + 1)
    assert client.get("a") == b"1"


@pytest.mark.parametrize("leave", [close, *long_cases(reset)])
def test_slow_scripts_that_have_gone_to_their_leader_are_dropped_too(cluster, leave):
    client = cluster[0].client(db=1)
    eventually(lambda: accepted(partial(client.set, "n", 0)))
    before, count = dropped_by(client), 80                 # they fit into one batch
    leave(send(cluster[0].socket, 1, encode("EVAL", SLOW_SCRIPT, 1, "n") * count))
    eventually(lambda: dropped_by(client) > before)
    assert int(eventually(lambda: accepted(partial(client.get, "n")))) + dropped_by(client) - before == count


def test_slow_scripts_of_a_client_that_stays_all_run_in_order(cluster):
    client = cluster[0].client(db=1)
    eventually(lambda: accepted(partial(client.set, "n", 0)))
    pipeline = client.pipeline(transaction=False)
    for _ in range(3):
        pipeline.eval(SLOW_SCRIPT, 1, "n").incr("n")
    assert pipeline.execute() == [1, 2, 3, 4, 5, 6]
