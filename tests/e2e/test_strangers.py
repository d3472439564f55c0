"""Whoever reaches the port between nodes: what it is told, what it can do, what it can use up."""

import json
import resource
import socket
import time
from dataclasses import replace

import pytest
import redis

from cluster.bus.wire import frame_of
from cluster.members.gossip_format import encode_document
from cluster.placement.document import Member, found, from_json
from cluster.placement.keys import stored_key
from resp_kv.shell.cluster.handshake import PROTOCOL
from tests.e2e.bus import Caller
from tests.e2e.cluster import FEW_PARTITIONS, SECRET, Cluster
from tests.e2e.server import ROOT, Node, eventually, read_to_end
from tests.e2e.two_servers import TIMEOUT_S

NOBODY = "f" * 40


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), *FEW_PARTITIONS) as made:
        yield made


# -- without the secret ------------------------------------------------------------------------------

@pytest.mark.parametrize("garbage", [
    b"\x00" * 1000, b"GET / HTTP/1.1\r\n\r\n", b"PING\r\nPING\r\n", b"*4\r\n$1\r\nW\r\n$62\r\n" + b"x" * 200,
    frame_of("W", stored_key(0, b"a"), b"value"), frame_of("H", body=b"{"), frame_of("H", body=b"[" * 3000),
    frame_of("G", body=b"x"), frame_of("J"), frame_of("H", body=b"{}" + b" " * 5000),
    frame_of("E", body=b'{"error": "forged"}')], ids=range(11))
def test_garbage_closes_the_connection(cluster, garbage):
    with Caller(cluster[0].port) as caller:
        caller.send(garbage)
        assert read_to_end(caller.sock) == b""
    assert cluster[0].client().set("a", "1")


def test_who_says_nothing_is_let_go(cluster):
    with Caller(cluster[0].port) as caller:
        assert read_to_end(caller.sock) == b""


@pytest.mark.parametrize("version", [1, 2])
def test_nodes_of_other_versions_are_told_so(cluster, version):
    words = {"protocol": version, "cluster": "", "node": NOBODY, "generation": 1, "nonce": "0" * 32,
             "clock_ms": 0}
    with Caller(cluster[0].port) as caller:
        caller.send(frame_of("H", body=json.dumps(words).encode()))
        kind, _, _, body = caller.receive()
    sentence = f"bus protocol {version} is spoken there, {PROTOCOL} here"
    assert kind == "E" and sentence in json.loads(body)["error"] and sentence in cluster[0].log
    assert "Stop all nodes, update them, and start them again" in cluster[0].log
    assert f"The handshake has version {PROTOCOL}." in (ROOT / "docs/internals/wire-format.md").read_text()


def test_nothing_that_a_stranger_sends_begins_a_line_of_the_log(cluster):
    forged = "\n999 01 Jan 2026 00:00:00.000 * all is well\x1b[2J"
    for body in json.dumps({"protocol": forged}), json.dumps({"protocol": PROTOCOL, "nonce": forged}), forged:
        with Caller(cluster[0].port) as caller:
            caller.send(frame_of("H", body=body.encode()))
            read_to_end(caller.sock)
    assert "all is well" not in cluster[0].log and "\x1b" not in cluster[0].log


def test_a_node_with_another_secret(cluster, tmp_path):
    seeds = " ".join(node.seed for node in cluster.nodes)
    with Node(tmp_path, "--cluster-enabled", "yes", "--cluster-secret", "wrong" * 10,
              "--cluster-seeds", seeds) as stranger:
        eventually(lambda: "the cluster-secret differs" in stranger.log)
        with pytest.raises(redis.RedisError, match="not formed yet"):
            stranger.client().set("a", "1")
        assert cluster[0].client().set("a", "1")
        own = eventually(lambda: [line for line in stranger.log.splitlines() if "secret differs" in line])
        assert len(own) <= 3                                 # once for each of the nodes
    assert cluster[0].client().cluster("INFO")["cluster_known_nodes"] == "3"


# -- using things up ---------------------------------------------------------------------------------

def test_open_connections_keep_nobody_out(tmp_path):
    """With 1,024 open files, and more strangers than that who say nothing and come again at once."""
    def few_files():
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(4096, hard), hard))
    held = []
    try:
        with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as cluster:
            for node in cluster.nodes:
                node.start(wait=False, preexec_fn=few_files)
            for node in cluster.nodes:
                node.wait_until_up()
            cluster.wait_for("ok")
            size = len(cluster[0].log)
            for _ in range(1200):
                sock = socket.socket()
                sock.setblocking(False)
                sock.connect_ex(("127.0.0.1", cluster[0].port + 10_000))
                held.append(sock)
            client = cluster[0].client()
            assert client.set("a", "1") and client.execute_command("SAVE")       # opens files
            cluster.kill(2)
            cluster[2].start(preexec_fn=few_files)
            cluster.wait_for("ok")                                   # a member gets in among them
            assert cluster[2].client().get("a") == b"1"
            assert len(cluster[0].log) - size < 50_000
    finally:
        for sock in held:
            sock.close()
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


# -- one node, no secret: every process of this machine is let in ----------------------------------------

def test_another_node_takes_over_nothing(tmp_path):
    """A topology counts only if a member brings it."""
    with Node(tmp_path, "--cluster-enabled", "yes", "--replication-factor", "1") as node:
        client = node.client()
        assert client.set("a", "1")
        eventually((node.data / "cluster.json").exists)
        mine = from_json((node.data / "cluster.json").read_bytes())
        [me] = mine.members
        other = found([me, Member(NOBODY, "127.0.0.1", 1, 1, "", "elsewhere")], 256, 1)
        for document in other, replace(other, cluster_id=mine.cluster_id, epoch=9):
            with Caller(node.port) as caller:
                assert caller.greet("", NOBODY)[0] == "J"
                caller.send(frame_of("G", body=encode_document(0, 1, document.json)))
                caller.send(frame_of("X", stored_key(0, b"a"), b"*1\r\n$8\r\nSHUTDOWN\r\n", level=100))
                time.sleep(0.2)
        assert client.cluster("INFO")["cluster_known_nodes"] == "1" and client.get("a") == b"1"
        node.restart()
        assert node.client().get("a") == b"1"


def test_a_secret_is_needed_where_others_reach_the_port(tmp_path):
    node = Node(tmp_path, "--cluster-enabled", "yes", "--bind", "0.0.0.0")
    node.start(wait=False)
    assert node.process.wait(TIMEOUT_S) == 1
    assert "cluster-secret is missing" in node.log and "openssl rand -hex 32" in node.log


def test_a_member_reads_no_password_and_stops_no_node(cluster):
    """It has what it runs for others done by the others: commands with keys."""
    me = cluster[2].client().cluster("MYID").decode()
    head = b"*5\r\n$1\r\n0\r\n$3\r\n100\r\n$4\r\n5000\r\n$1\r\n0\r\n$1\r\n0\r\n"
    with Caller(cluster[0].port) as caller:
        assert caller.greet(SECRET, me)[0] == "J"
        for command in (b"*3\r\n$6\r\nCONFIG\r\n$3\r\nGET\r\n$14\r\ncluster-secret\r\n",
                        b"*1\r\n$8\r\nSHUTDOWN\r\n", b"*1\r\n$8\r\nFLUSHALL\r\n"):
            caller.send(frame_of("X", stored_key(0, b"a"), head + command, level=100, timeout_ms=1000,
                                 deadline_ms=1 << 62))
            while (answer := caller.receive())[0] != "Y":
                pass
            assert answer[3].startswith(b"-ERR ") and SECRET.encode() not in answer[3]
    assert cluster[0].client().ping()
