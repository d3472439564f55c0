"""Who gets a dump, and in which form."""

import pytest
import redis

from tests.e2e.certificates import needs_openssl
from tests.e2e.conftest import tool
from tests.e2e.dumps.fetching import begin_sync, dump, installed, parsed, run_cli
from tests.e2e.server import eventually, read_to_end
from tests.e2e.two_servers import redis_server

ONE_KEY = {(0, b"a"): b"1"}


@pytest.mark.parametrize("server", ["redis-6.2", "redis-8.8", "valkey-9.1"])
def test_each_cli_replaces_a_longer_file(node, tmp_path, server):
    node.client().set("a", "1")
    (path := tmp_path / "dump.rdb").write_bytes(b"x" * 10_000)
    assert run_cli(node.port, "--rdb", path, cli=installed(server, "redis-cli")).returncode == 0
    assert parsed(path)[0] == ONE_KEY


def test_standard_output(node, tmp_path):
    node.client().set("a", "1")
    (path := tmp_path / "dump.rdb").write_bytes(run_cli(node.port, "--rdb", "-").stdout)
    assert parsed(path)[0] == ONE_KEY


def test_a_bare_sync_gets_the_length_and_then_the_end_of_the_connection(node, tmp_path):
    node.client().set("a", "1")
    sock, size = begin_sync(node)
    (path := tmp_path / "dump.rdb").write_bytes(read_to_end(sock))
    assert path.stat().st_size == size and parsed(path)[0] == ONE_KEY


@needs_openssl
def test_tls(tls_node, tmp_path):
    value, folder = b"v" * 9000, tls_node.certificates
    tls_node.client().mset(dict.fromkeys(range(300), value))
    done = run_cli(tls_node.tls_port, "--tls", "--cacert", folder / "ca.crt", "--cert", folder / "client.crt",
                   "--key", folder / "client.key", "--rdb", tmp_path / "dump.rdb")
    assert done.returncode == 0, done.stderr
    assert list(parsed(tmp_path / "dump.rdb")[0].values()) == [value] * 300


def test_the_right_to_sync_is_enough_and_needed(make_node, tmp_path):
    node, path = make_node("--requirepass", "secret"), tmp_path / "dump.rdb"
    client = node.client(password="secret")
    client.set("a", "1")
    client.execute_command("ACL", "SETUSER", "reader", "on", ">r", "~*", "+@all", "-@dangerous")
    client.execute_command("ACL", "SETUSER", "backup", "on", ">b", "+sync", "+replconf")
    client.execute_command("ACL", "SETUSER", "least", "on", ">l", "+sync")
    for login, error in (((), b"NOAUTH"), (("--user", "reader", "--pass", "r"), b"NOPERM")):
        done = run_cli(node.port, *login, "--rdb", path)
        assert done.returncode == 1 and error in done.stderr and not path.exists()
    for login in (("-a", "secret"), ("--user", "backup", "--pass", "b"), ("--user", "least", "--pass", "l")):
        assert parsed(dump(node, path, *login))[0] == ONE_KEY
        path.unlink()


def test_a_real_replica_is_refused_and_keeps_its_data(node, tmp_path):
    def refusals():
        return node.client().info("commandstats").get("cmdstat_sync", {}).get("failed_calls", 0)

    node.client().set("a", "1")
    before = refusals()
    with redis_server(tmp_path, program=tool("redis-server")) as port, redis.Redis(port=port) as replica:
        replica.set("own", "1")
        replica.replicaof("127.0.0.1", node.port)
        eventually(lambda: refusals() > before)
        assert replica.keys() == [b"own"] and replica.info("replication")["master_link_status"] == "down"


@pytest.mark.long
def test_a_cluster_backup_has_all_keys_in_the_file_of_each_master(cluster, tmp_path):
    cluster[0].client().set("a", "1")
    done = run_cli(cluster[0].port, "--cluster", "backup", f"127.0.0.1:{cluster[0].port}", tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    assert [parsed(path)[0] for path in tmp_path.glob("*.rdb")] == [ONE_KEY] * 3
