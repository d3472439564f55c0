"""TLS for clients and between nodes, and whoever must not come in."""

import os
import signal
import socket
import ssl
import subprocess

import pytest
import redis

from tests.e2e import forking
from tests.e2e.certificates import make_certificates, needs_openssl, renew, tls_options
from tests.e2e.cluster import FEW_PARTITIONS, Cluster, reached_by
from tests.e2e.conftest import tool
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port

pytestmark = needs_openssl


def options_of(folder, name="client"):
    return {"ssl": True, "ssl_ca_certs": f"{folder}/ca.crt", "ssl_certfile": f"{folder}/{name}.crt",
            "ssl_keyfile": f"{folder}/{name}.key"}


def client_of(node, **options):
    return redis.Redis(port=node.tls_port, **options_of(node.certificates), **options)


def test_redis_cli(tls_node):
    said = subprocess.run(
        [tool("redis-cli"), "-p", str(tls_node.tls_port), "--tls", "--cacert", "ca.crt",
         "--cert", "client.crt", "--key", "client.key", "ping"],
        cwd=tls_node.certificates, capture_output=True, text=True, timeout=60)
    assert said.stdout == "PONG\n"


@pytest.mark.parametrize("protocol", [pytest.param(2, marks=pytest.mark.long), 3])
def test_much_in_both_directions(tls_node, protocol):
    """Pipelines of many records, and replies that the socket cannot take at once."""
    client = client_of(tls_node, protocol=protocol)
    values = {f"key:{number}": b"%d" % number * 1000 for number in range(3000)}
    client.mset(values)
    with client.pipeline(transaction=False) as pipe:
        for _ in range(5):
            pipe.mget(values)
        assert all(reply == list(values.values()) for reply in pipe.execute())
    client.config_set("max-pair-bytes", "20mb")
    client.set("large", bytes(15_000_000))
    assert client.get("large") == bytes(15_000_000)
    client.delete("large")


def test_messages(tls_node):
    client = client_of(tls_node)
    listener = client.pubsub()
    listener.subscribe("news")
    assert listener.get_message(timeout=10)["type"] == "subscribe"
    client.publish("news", "hello")
    assert listener.get_message(timeout=10)["data"] == b"hello"


@pytest.mark.parametrize("options", [
    {"ssl_certfile": None, "ssl_keyfile": None}, {"name": "other"}, {"ssl_ca_certs": "other.crt"},
    {"ssl": False},
], ids=["without a certificate", "with one of nobody known", "that does not know ours", "without TLS"])
def test_who_is_not_let_in(tls_node, options):
    folder = tls_node.certificates
    mine = options_of(folder, options.get("name", "client")) | {
        name: value and f"{folder}/{value}" if name == "ssl_ca_certs" else value
        for name, value in options.items() if name != "name"}
    if not mine["ssl"]:
        mine = {}
    with pytest.raises((redis.ConnectionError, OSError)):
        redis.Redis(port=tls_node.tls_port, retry=None, **mine).ping()
    assert client_of(tls_node).ping()


def test_strangers_harm_nobody(tls_node):
    client, strangers = client_of(tls_node), []
    for text in (b"", b"PING\r\n", b"\x16\x03\x01", b"\x16\x03\x01\x40\x00" + bytes(16_384), bytes(100_000)):
        for _ in range(20):
            strangers.append(socket.create_connection(("127.0.0.1", tls_node.tls_port), 10))
            strangers[-1].sendall(text[:50_000])
    for number, stranger in enumerate(strangers):
        if number % 2:
            stranger.close()
    assert client.ping()
    for stranger in strangers:
        stranger.close()
    eventually(lambda: client.info("clients")["connected_clients"] <= 10)


def serial_of(node):
    """That of the certificate which it shows."""
    context = ssl.create_default_context(cafile=f"{node.certificates}/ca.crt")
    context.load_cert_chain(f"{node.certificates}/client.crt", f"{node.certificates}/client.key")
    with socket.create_connection(("localhost", node.tls_port)) as plain, \
            context.wrap_socket(plain, server_hostname="localhost") as sock:
        return sock.getpeercert()["serialNumber"]


def test_certificates_are_read_again(tls_node):
    seen, client = [serial_of(tls_node)], client_of(tls_node)
    renew(tls_node.certificates, "node")
    client.config_set("tls-cert-file", f"{tls_node.certificates}/node.crt")
    seen.append(serial_of(tls_node))
    renew(tls_node.certificates, "node")
    tls_node.process.send_signal(signal.SIGHUP)
    eventually(lambda: serial_of(tls_node) not in seen)
    with pytest.raises(redis.ResponseError, match="tls-cert-file: No such file"):
        client.config_set("tls-cert-file", "/nowhere.crt")
    assert client.config_get("tls-cert-file")["tls-cert-file"].endswith("/node.crt")
    assert serial_of(tls_node) not in seen and client.ping()


@pytest.mark.parametrize(("options", "said"), [
    (("--tls-port", "7000"), "tls-cert-file is missing"),
    (("--tls-port", "7000", "--tls-cert-file", "x"), "tls-ca-cert-file is missing"),
    (("--tls-port", "7000", "--tls-cert-file", "x", "--tls-auth-clients", "no"),
     "tls-cert-file: No such file"),
    (("--tls-protocols", "TLSv1.1"), "older ones are not safe"),
])
def test_what_the_start_says(tmp_path, options, said):
    done = forking.run("serve", "--port", free_port(), "--dir", tmp_path, *options)
    assert done.returncode and said in done.stdout + done.stderr


@pytest.fixture(scope="module")
def tls_cluster(tmp_path_factory):
    folder = make_certificates(tmp_path_factory.mktemp("certificates"))
    with Cluster(tmp_path_factory.mktemp("cluster"), "--tls-cluster", "yes", *tls_options(folder),
                 *FEW_PARTITIONS) as cluster:
        cluster.certificates = folder
        yield cluster


@pytest.mark.slow
def test_nodes_speak_tls_with_each_other(tls_cluster):
    clients = [node.client() for node in tls_cluster.nodes]
    for number in range(300):
        clients[number % 3].set(f"key:{number}", bytes(5000))
    assert all(len(value) == 5000 for value in clients[0].mget([f"key:{number}" for number in range(300)]))
    tls_cluster.kill(2)
    tls_cluster.wait_for_loss(2)
    clients[0].incr("n")
    tls_cluster.start(2)
    eventually(lambda: tls_cluster[2].client().get("n") == b"1")


@pytest.mark.slow
def test_who_cannot_join(tls_cluster):
    """A node without TLS, and one with a certificate of nobody known: with a word in its log."""
    folder = tls_cluster.certificates
    plain = tls_cluster.newcomer("plain")
    plain.options += ("--tls-cluster", "no")
    other = tls_cluster.newcomer("other")
    other.options += ("--tls-cert-file", f"{folder}/other.crt", "--tls-key-file", f"{folder}/other.key")
    for node in (plain, other):
        with node:
            eventually(lambda node=node: "TLS" in node.log or "handshake" in node.log)
            assert node.client().cluster("INFO")["cluster_state"] != "ok"
    assert len(tls_cluster[0].client().execute_command("KV.NODES")) == 3


@pytest.mark.slow
def test_the_command_line(tls_cluster):
    """A node whose only port is one for TLS tells that one, and `resp-kv cluster` finds it."""
    folder, node = tls_cluster.certificates, tls_cluster.newcomer("guest")
    node.options += ("--port", "0", "--tls-port", str(node.port))
    environment = {"RESP_KV_CACERT": f"{folder}/ca.crt", "RESP_KV_CERT": f"{folder}/client.crt",
                   "RESP_KV_KEY": f"{folder}/client.key"}
    node.start(wait=False)
    client = redis.Redis(port=node.port, **options_of(folder))
    eventually(lambda: answers(client) and client.cluster("INFO")["cluster_state"] == "ok")
    eventually(lambda: node.port in reached_by(tls_cluster[0].client()))
    done = forking.run("cluster", "leave", client.cluster("MYID"), "--at", f"127.0.0.1:{node.port}",
                       env=os.environ | environment)
    assert done.returncode == 0, done.stdout + done.stderr
    assert node.process.wait(120) == 0


@pytest.mark.parametrize(("environment", "said"), [
    ({}, "set RESP_KV_CACERT"), ({"RESP_KV_CACERT": "nowhere.crt"}, "cannot read RESP_KV_CACERT"),
    ({"RESP_KV_CACERT": "{}/ca.crt"}, "RESP_KV_CERT"),
])
def test_the_command_line_says_what_tls_lacks(tls_node, environment, said):
    environment = {name: value.format(tls_node.certificates) for name, value in environment.items()}
    done = forking.run("status", "--at", f"127.0.0.1:{tls_node.tls_port}", env=os.environ | environment)
    assert done.returncode == 1 and said in done.stderr


def answers(client):
    try:
        return client.ping()
    except (redis.RedisError, OSError):
        return False
