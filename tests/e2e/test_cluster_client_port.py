"""cluster-client-port on real nodes: how it reaches the others, what applies to it, and our own tools on it.

What a node answers there is tested without sockets, in tests/resp_kv/routing.
"""

import json
import socket

import pytest
import redis

from resp_kv.client import Client
from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.cluster import SECRET, Cluster, accepted
from tests.e2e.server import Node, eventually, read_to_end
from tests.e2e.test_backup import run
from tests.e2e.test_tls import options_of
from tests.e2e.two_servers import TIMEOUT_S, Link, free_port

NAMES = [f"name:{number}" for number in range(100)]


@pytest.fixture(scope="module")
def mixed(tmp_path_factory):
    """Three nodes, of which the last has the default port."""
    cluster = Cluster(tmp_path_factory.mktemp("mixed"), "--cluster-partitions", "16")
    for node in cluster.nodes[:2]:
        node.cluster_port = free_port()
        node.options += ("--cluster-client-port", str(node.cluster_port))
    cluster[2].cluster_port = cluster[2].cluster_client_port
    with cluster:
        cluster[0].client().mset(dict.fromkeys(NAMES, "v"))
        cluster.catch_up()
        yield cluster


def ports_told_by(client):
    return {row[2][1] for row in client.execute_command("CLUSTER", "SLOTS")}


def all_tell(cluster, ports):
    return all(ports_told_by(client) == set(ports) for client in cluster.clients())


def test_a_cluster_client_starts_at_any_port(mixed):
    for seed in mixed[0].port, mixed[1].cluster_port, mixed[2].port:
        with redis.RedisCluster("127.0.0.1", seed, decode_responses=True, socket_timeout=TIMEOUT_S) as client:
            assert {node.port for node in client.get_nodes()} == {node.cluster_port for node in mixed.nodes}
            assert sorted(client.scan_iter()) == sorted(NAMES)
            assert client.mget_nonatomic(NAMES) == ["v"] * len(NAMES)
            assert mixed[0].client().dbsize() == client.dbsize(target_nodes=client.PRIMARIES) == len(NAMES)


def test_info_counts_a_masters_own_keys_there(mixed):
    with redis.Redis(port=mixed[0].cluster_port) as master:
        assert master.info("keyspace")["db0"]["keys"] == master.dbsize() < len(NAMES)
    assert mixed[0].client().info("keyspace")["db0"]["keys"] == len(NAMES)


@pytest.mark.parametrize("port", ["port", "cluster_port"])
def test_our_tools_work_at_both_ports(mixed, tmp_path, port):
    at = f"127.0.0.1:{getattr(mixed[0], port)}"
    assert run("export", tmp_path / "all.rdb", "--from", f"redis://{at}").startswith("100 keys")
    mixed.flush()
    run("import", tmp_path / "all.rdb", "--to", f"redis://{at}")
    mixed.catch_up()
    assert mixed[1].client().dbsize() == len(NAMES)
    with Client(at) as client:
        assert [client.get(name, level="ALL") for name in NAMES[:10]] == ["v"] * 10
    for name in NAMES[:10]:
        assert len(json.loads(run("where", name, "--at", at, "--json"))["replicas"]) == 3


def test_a_node_is_named_by_either_address(mixed):
    for port in mixed[1].port, mixed[1].cluster_port:
        assert mixed[0].client().execute_command("KV.TOPOLOGY", "PLAN", "WEIGHT", f"127.0.0.1:{port}", 2)


def test_the_others_hear_of_another_port(mixed):
    first, second, third = mixed.nodes
    first.client().config_set("cluster-announce-client-port", 999)
    eventually(lambda: all_tell(mixed, [999, second.cluster_port, third.cluster_port]))
    link = Link(second.cluster_port)
    eventually(lambda: any(link.ask(b"GET", name.encode()).endswith(b" 127.0.0.1:999\r\n") for name in NAMES))
    link.close()
    first.client().config_set("cluster-announce-client-port", 0)
    third.cluster_port = free_port()
    mixed.kill(2)
    mixed.start(2, "--cluster-client-port", str(third.cluster_port))
    eventually(lambda: all_tell(mixed, [node.cluster_port for node in mixed.nodes]))


def test_the_default_port_is_named_from_the_upgrade_on_and_not_behind_a_nat(tmp_path):
    def exports_each_key_once():
        said = run("export", tmp_path / "all.rdb", "--scan", "--from", f"redis://127.0.0.1:{first.port}")
        (tmp_path / "all.rdb").unlink()
        return said.startswith("100 keys")

    with Cluster(tmp_path, "--cluster-partitions", "8", "--cluster-version", "5") as cluster:
        first, second, third = cluster.nodes
        first.client().mset(dict.fromkeys(NAMES, "v"))
        assert all_tell(cluster, [node.port for node in cluster.nodes]) and exports_each_key_once()
        first.client().execute_command("KV.TOPOLOGY", "UPGRADE")
        assert ports_told_by(first.client()) == {node.cluster_client_port for node in cluster.nodes}
        second.client().config_set("cluster-announce-port", second.port)
        eventually(lambda: first.link().ask(b"CLUSTER", b"SLOTS").startswith(b"-ERR no map of slots"))
        assert first.client().dbsize() == len(NAMES) and exports_each_key_once()
        second.client().config_set("cluster-announce-client-port", 999)
        eventually(lambda: accepted(lambda: all_tell(
            cluster, [first.cluster_client_port, 999, third.cluster_client_port])))


def test_a_node_does_not_start_if_another_program_has_the_default_port(tmp_path):
    node = Node(tmp_path, "--cluster-enabled", "yes")
    with socket.create_server(("127.0.0.1", node.cluster_client_port)):
        node.start(wait=False)
        assert node.process.wait(TIMEOUT_S) == 1 and "another one with --cluster-client-port" in node.log


def test_users_and_limits_apply(make_node):
    port = free_port()
    node = make_node("--cluster-enabled", "yes", "--cluster-client-port", str(port),
                     "--requirepass", "secret", "--cluster-secret", SECRET)
    admin, link = node.client(password="secret"), Link(port)
    admin.execute_command("ACL SETUSER reader on >word ~* +get")
    assert link.ask(b"GET", b"a").startswith(b"-NOAUTH")
    assert link.ask(b"AUTH", b"reader", b"word") == b"+OK\r\n"
    assert link.ask(b"SET", b"a", b"1").startswith(b"-NOPERM")
    admin.config_set("maxclients", 2)
    with socket.create_connection(("127.0.0.1", port), TIMEOUT_S) as third:
        assert read_to_end(third) == b"-ERR max number of clients reached\r\n"
    link.close()


@needs_openssl
def test_it_speaks_tls_on_a_node_with_a_tls_port(make_node, tmp_path):
    folder, tls_port, port = make_certificates(tmp_path), free_port(), free_port()
    node = make_node("--cluster-enabled", "yes", "--cluster-client-port", str(port),
                     "--tls-port", str(tls_port), *tls_options(folder))
    with redis.RedisCluster("127.0.0.1", tls_port, **options_of(folder)) as client:
        assert [master.port for master in client.get_nodes()] == [port] and client.set("a", "1")
    for options in {}, options_of(folder, "other"):
        with pytest.raises(redis.ConnectionError), redis.Redis(port=port, retry=None, **options) as refused:
            refused.ping()
    with pytest.raises(redis.ResponseError, match="Connect with TLS, or set cluster-client-tls no"):
        ports_told_by(node.client())
    node.kill()
    node.start("--cluster-client-tls", "no")
    with redis.RedisCluster("127.0.0.1", node.port) as client:
        assert [master.port for master in client.get_nodes()] == [port] and client.get("a") == b"1"
    with pytest.raises(redis.ResponseError, match="Connect without TLS"), redis.Redis(
            port=tls_port, **options_of(folder)) as secure:
        ports_told_by(secure)
