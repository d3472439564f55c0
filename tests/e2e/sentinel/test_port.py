"""The Sentinel port of a single node: TLS, its own password, and the limit of clients."""

import pytest
import redis
from redis.sentinel import Sentinel

from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.network import Network, why_not
from tests.e2e.server import Node, eventually, read_reply_line
from tests.e2e.two_servers import Link, free_port

pytestmark = pytest.mark.slow


@needs_openssl
def test_with_tls_and_two_passwords(make_node, tmp_path):
    folder, tls_port, port = make_certificates(tmp_path), free_port(), free_port(2)
    make_node("--tls-port", str(tls_port), *tls_options(folder), "--requirepass", "for data",
              "--sentinel-port", str(port), "--sentinel-tls", "yes", "--sentinel-read-port", str(port + 1),
              "--sentinel-requirepass", "for addresses")
    tls = {"ssl": True, "ssl_ca_certs": folder / "ca.crt", "ssl_certfile": folder / "client.crt",
           "ssl_keyfile": folder / "client.key", "retry": None}
    sentinel = Sentinel([("127.0.0.1", port)], sentinel_kwargs=tls | {"password": "for addresses"})
    assert sentinel.discover_master("mymaster") == ("127.0.0.1", tls_port)
    assert sentinel.master_for("mymaster", password="for data", **tls).set("a", "1")
    assert sentinel.slave_for("mymaster", password="for data", **tls).get("a") == b"1"
    with pytest.raises(redis.AuthenticationError):
        redis.Redis("127.0.0.1", port, password="for data", **tls).ping()
    with pytest.raises(redis.ConnectionError):
        redis.Redis("127.0.0.1", port, retry=None).ping()
    reader = redis.Redis("127.0.0.1", port + 1, password="for data", **tls)
    assert reader.get("a") == b"1" and reader.role()[:3] == [b"slave", b"127.0.0.1", tls_port]
    with pytest.raises(redis.AuthenticationError):
        redis.Redis("127.0.0.1", port + 1, **tls).get("a")
    with pytest.raises(redis.ConnectionError):
        redis.Redis("127.0.0.1", port + 1, password="for data", retry=None).ping()


def test_its_clients_have_their_own_limit_and_hear_nothing_of_the_client_port(make_node):
    port = free_port()
    node = make_node("--sentinel-port", str(port), "--maxclients", "2")
    eventually(lambda: node.client().info("clients")["connected_clients"] == 1 or node.hang_up())
    client, subscriber, idle = node.opened[-1], Link(port), Link(port)
    assert subscriber.value(b"PSUBSCRIBE", b"*") == [b"psubscribe", b"*", 1]
    assert client.publish("+switch-master", "mymaster 127.0.0.1 1 127.0.0.1 2") == 0
    assert subscriber.value(b"PING") == [b"pong", b""]
    assert idle.ask(b"PING") == node.link().ask(b"PING") == b"+PONG\r\n"
    assert Link(port).reply() == read_reply_line(node.socket()) == b"-ERR max number of clients reached\r\n"
    subscriber.close()
    eventually(lambda: Link(port).ask(b"PING") == b"+PONG\r\n")


@pytest.mark.long
@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
def test_protected_mode(tmp_path):
    with Network(1) as network:
        host = network.address(0)
        with Node(tmp_path, "--bind", host, "--sentinel-port", "26379", host=host, inside=network.inside(0)):
            assert Link(26379, host).reply().startswith(b"-DENIED")
