"""The Python client takes URLs and redis-py's options, for TLS, users and Unix sockets."""

import asyncio

import pytest
import redis

from resp_kv.client import AsyncClient, Client, Unavailable
from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.server import Node
from tests.e2e.two_servers import free_port

pytestmark = needs_openssl
PASSWORD, ENCODED = "a/b#c", "a%2Fb%23c"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = make_certificates(tmp_path_factory.mktemp("tls"))
    tls_port = free_port()
    with Node(folder, "--tls-port", str(tls_port), *tls_options(folder), "--unixsocket", f"{folder}/socket",
              "--user", f"app on >{PASSWORD} ~* +@all") as node:
        node.tls_port = tls_port
        node.files = {"ssl_ca_certs": f"{folder}/ca.crt", "ssl_certfile": f"{folder}/client.crt",
                      "ssl_keyfile": f"{folder}/client.key"}
        yield node


def blocking_put(nodes, value, **options):
    with Client(nodes, retries=1, **options) as client:
        client.put("key", value)


def async_put(nodes, value, **options):
    async def main():
        async with AsyncClient(nodes, retries=1, **options) as client:
            await client.put("key", value)

    asyncio.run(main())


@pytest.fixture(params=[blocking_put, async_put])
def put(request):
    return request.param


def test_each_way_to_name_a_node_reaches_its_database(node, put):
    login, address = f"app:{ENCODED}@", f"127.0.0.1:{node.tls_port}"
    query = "&".join(f"{name}={path}" for name, path in node.files.items())
    ways = [
        (f"redis://{login}127.0.0.1:{node.port}/2", {}),
        (f"rediss://{login}{address}/2", node.files),
        (f"rediss://{login}{address}?db=2&{query}", {"db": 3}),
        (address, {"ssl": True, "username": "app", "password": PASSWORD, "db": 2, **node.files}),
        (f"127.0.0.1:{node.port}", {"ssl": False, "db": 2, **node.files}),
        (f"unix://{login}{node.folder}/socket?db=2", {}),
        ([f"rediss://127.0.0.1:{free_port()}/2", f"rediss://{login}{address}/2"], node.files),
    ]
    for number, (nodes, options) in enumerate(ways):
        put(nodes, f"{put.__name__} {number}", **options)
        assert node.client(db=2).get("key").decode() == f"{put.__name__} {number}"


def test_a_failed_handshake_has_written_nothing(node, put):
    url = f"rediss://127.0.0.1:{node.tls_port}/4"
    with pytest.raises(Unavailable, match="CERTIFICATE_VERIFY_FAILED"):
        put(url, "v", **node.files | {"ssl_ca_certs": f"{node.folder}/other.crt"})
    with pytest.raises(Unavailable):
        put(url, "v", ssl_ca_certs=node.files["ssl_ca_certs"])
    with pytest.raises(redis.AuthenticationError):
        put(url, "v", username="app", password="wrong", **node.files)
    assert node.client(db=4).dbsize() == 0
