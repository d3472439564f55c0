"""/healthz and /readyz, as the probes of Kubernetes see them."""

import contextlib
import http.client
import os
import select
import shutil
import socket
import time

import pytest

from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import Node, eventually, read_to_end
from tests.e2e.test_metrics import get
from tests.e2e.two_servers import encoded, free_port

OK = 200, "ok\n"
ENDLESS = b"redis.log(redis.LOG_WARNING, 'begun ' .. KEYS[1]) while true do end"
SLOW_COPIES = ("--repair-rate-limit", "1kb")


def with_probes(node):
    node.metrics_port = free_port()
    node.options += ("--metrics-port", str(node.metrics_port))
    return node


def readiness(node):
    with contextlib.suppress(OSError, http.client.HTTPException):
        return get(node.metrics_port, "/readyz")
    return 0, ""


def send(node, *words):
    sock = node.socket()
    sock.sendall(encoded(list(words)))
    return sock


def is_answered(sock):
    return bool(select.select([sock], [], [], 0)[0])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("probes"), *FEW_PARTITIONS)
    for node in cluster.nodes:
        with_probes(node)
    with cluster:
        client = cluster[0].client()
        client.execute_command("KV.CONSISTENCY", "WRITE", "ALL")
        for number in range(300):
            client.set(f"key:{number}", os.urandom(10_000))
        yield cluster


def wait_until_ready(*nodes):
    eventually(lambda: all(readiness(node) == OK for node in nodes))


def first_verdict(node):
    """Return the first answer of a starting node that has met the others."""
    return eventually(lambda: (found := readiness(node))[0] and not found[1].startswith("waits") and found)


def allow_copying(nodes, rate="auto"):
    for node in nodes:
        node.client().config_set("repair-rate-limit", rate)


def refilling(node):
    return node.client().info("everything")["repair_partitions_refilling"]


# -- /healthz ---------------------------------------------------------------------------------


def test_a_node_is_healthy_during_a_script(make_node):
    node = with_probes(make_node("--busy-reply-threshold", "0", start=False))
    node.start()
    script = send(node, b"EVAL", ENDLESS, b"1", b"key")
    eventually(lambda: "begun key" in node.log)
    for _ in range(50):                    # more than wait for the loop, and more than are read at once
        node.opened.append(socket.create_connection(("127.0.0.1", node.metrics_port)))
        node.opened[-1].sendall(b"GET /readyz HTTP/1.1\r\n\r\n" if len(node.opened) % 2 else b"GET /")
    assert get(node.metrics_port, "/healthz") == get(node.metrics_port, "/healthz?verbose") == OK
    assert get(node.metrics_port, "/healthz", "HEAD") == (200, "") and not is_answered(script)


def test_a_node_is_healthy_during_a_compiled_command(make_node):
    node = with_probes(make_node(start=False))
    node.start()
    node.client().mset({"a": os.urandom(10_000), "b": os.urandom(10_000)})
    sock = node.socket()
    sock.sendall(b"MULTI\r\n" + b"LCS a b LEN\r\n" * 5000)
    replies = sock.makefile("rb")
    assert [replies.readline() for _ in range(5001)][-1] == b"+QUEUED\r\n"
    sock.sendall(b"EXEC\r\n")
    for _ in range(100):
        assert get(node.metrics_port, "/healthz") == OK
    assert not is_answered(sock)


@pytest.mark.long
def test_a_leader_is_healthy_during_the_script_of_any_node(cluster):
    for number, node in enumerate(cluster.nodes):
        node.client().config_set("busy-reply-threshold", 100)
        key = b"{one leader}%d" % number
        script = send(node, b"EVAL", ENDLESS, b"1", key)
        eventually(lambda key=key: any(f"begun {key.decode()}" in one.log for one in cluster.nodes))
        assert [get(one.metrics_port, "/healthz") for one in cluster.nodes] == [OK] * 3
        assert not is_answered(script)
        for one in cluster.nodes:
            one.hang_up()
        eventually(lambda node=node: node.link().ask(b"SCRIPT", b"KILL") == b"+OK\r\n")


@pytest.mark.parametrize("how", ["sleep", pytest.param("spin", marks=pytest.mark.long)])
def test_a_loop_that_hangs_outside_a_command_is_not_healthy(tmp_path, monkeypatch, how):
    monkeypatch.setattr(Node, "module", "tests.e2e.hanging_server")
    with with_probes(Node(tmp_path, "--cluster-enabled", "yes")) as node:
        assert node.client().eval("return redis.call('INCR', KEYS[1])", 1, "key") == 1
        (node.data / how).touch()
        eventually((node.data / "hangs").exists)
        assert get(node.metrics_port, "/healthz") == (503, "the event loop hangs\n")
        (node.data / how).unlink()
        assert get(node.metrics_port, "/healthz") == OK


def test_a_request_may_come_in_pieces(cluster):
    with socket.create_connection(("127.0.0.1", cluster[0].metrics_port), 30) as sock:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for byte in b"GET /healthz HTTP/1.0\r\n\r\n":
            sock.sendall(bytes([byte]))
            time.sleep(0.002)
        assert read_to_end(sock).endswith(b"\r\n\r\nok\n")
    assert get(cluster[0].metrics_port, "/healthzz")[0] == 404


# -- /readyz ----------------------------------------------------------------------------------


def test_a_node_is_not_ready_while_it_refills_unless_it_only_waits(cluster):
    wait_until_ready(*cluster.nodes)
    cluster.kill(2)
    shutil.rmtree(cluster[2].data)
    cluster[2].start(*SLOW_COPIES, wait=False)
    status, text = first_verdict(cluster[2])
    assert status == 503 and "copies" in text
    cluster.wait_for("ok")
    assert cluster[2].client().exists("key:1") and refilling(cluster[2])
    assert [readiness(node)[0] for node in cluster.nodes] == [200, 200, 503]
    cluster.kill(1)
    cluster.wait_for_loss(1)
    assert readiness(cluster[2])[0] == 503         # it still copies from the first
    allow_copying([cluster[2]])
    wait_until_ready(cluster[0], cluster[2])
    assert refilling(cluster[2])
    cluster.start(1)
    eventually(lambda: not refilling(cluster[2]))
    wait_until_ready(*cluster.nodes)


@pytest.mark.long
def test_a_node_that_returns_is_ready_when_it_has_what_it_missed(cluster):
    cluster.kill(2)
    cluster.wait_for_loss(2)
    cluster[0].client().mset({f"{{missed}}{number}": "x" * 100 for number in range(20_000)})
    cluster[2].start(wait=False)
    wait_until_ready(cluster[2])
    assert cluster[2].client().info("everything")["partitions_behind"] == 0


@pytest.mark.long
def test_moves_keep_only_a_newcomer_from_being_ready(cluster):
    """When a node leaves, all others receive its partitions, and a Service must not lose them all."""
    wait_until_ready(*cluster.nodes)
    newcomer = with_probes(cluster.newcomer("newcomer"))
    newcomer.options += SLOW_COPIES
    with newcomer:
        status, text = first_verdict(newcomer)
        assert status == 503 and "copies" in text
        eventually(lambda: refilling(newcomer))
        assert [readiness(node)[0] for node in (*cluster.nodes, newcomer)] == [200, 200, 200, 503]
        allow_copying([newcomer])
        wait_until_ready(newcomer)
        assert not refilling(newcomer)
        allow_copying(cluster.nodes, "1kb")
        newcomer.client().execute_command("KV.LEAVE")
        eventually(lambda: all(map(refilling, cluster.nodes)))
        assert list(map(readiness, cluster.nodes)) == [OK] * 3
