"""The source treats its real replicas as if the import were not there."""

import contextlib

import pytest
import redis

from tests.e2e.following.harness import assert_same, real, url, wait_for_replica
from tests.e2e.moving_in.sources import SERVERS, program
from tests.e2e.server import eventually
from tests.e2e.two_servers import _serving, free_port

LONG = pytest.mark.long
EACH_SERVER = pytest.mark.parametrize("server", [
    "redis-7.4", *[pytest.param(server, marks=LONG) for server in SERVERS if server != "redis-7.4"]])


@contextlib.contextmanager
def replica_of(master, folder, server=None):
    with real(folder / "replica", "--replicaof", "127.0.0.1", str(master.port), server=server) as replica:
        wait_for_replica(master, replica)
        yield replica


def takes_writes(client):
    try:
        return client.set("probe", 1)
    except redis.ResponseError as error:
        assert "NOREPLICAS" in str(error)
        return False


@EACH_SERVER
@pytest.mark.parametrize("has_written", [True, pytest.param(False, marks=LONG)])
def test_failover_chooses_the_real_replica(server, has_written, node, follow, tmp_path):
    with real(tmp_path / "source", "--repl-ping-replica-period", "3600", server=server) as source:
        tool = follow(source.url, url(node)).wait_until_safe()
        with replica_of(source, tmp_path, server) as replica:
            if has_written:
                source.incr("n")
                tool.catch_up(source)
                eventually(lambda: source.wait(1, 100))    # the stream may begin a second after a snapshot
                assert source.wait(2, 1200) == 1
            source.execute_command("FAILOVER")
            eventually(lambda: source.info("replication")["role"] == "slave")
            assert source.info("replication")["master_port"] == replica.port
            wait_for_replica(replica, source)
            replica.incr("n")
            tool.wait_for(lambda: f"a replica of 127.0.0.1:{replica.port}" in tool.notes())
            replica.incr("n")
            tool.switch()
            assert_same(replica, node)


@EACH_SERVER
def test_the_import_alone_holds_up_neither_failover_nor_shutdown(server, node, follow, tmp_path):
    with real(tmp_path / "source", server=server) as source:
        tool = follow(source.url, url(node)).wait_until_safe()
        source.set("a", 1)
        source.execute_command("FAILOVER")
        tool.wait_for(lambda: "FAILOVER was aborted" in tool.errors.read_text())
        assert source.set("b", 1) and source.info("replication")["role"] == "master"
    assert "Lagging replica" not in (tmp_path / "source/output").read_text()
    tool.wait_for(lambda: "run it with that address" in tool.notes())
    tool.wait_for(lambda: node.client().get("b") == b"1")


@EACH_SERVER
@pytest.mark.parametrize("wanted", [1, pytest.param(2, marks=LONG)])
def test_it_does_not_count_for_min_replicas_to_write(server, wanted, node, follow, tmp_path):
    with real(tmp_path / "source", server=server) as source, contextlib.ExitStack() as stack:
        tool = follow(source.url, url(node)).wait_until_safe()
        if wanted == 2:
            stack.enter_context(replica_of(source, tmp_path, server))
        source.config_set("min-replicas-to-write", wanted)
        tool.wait_for(lambda: "min-replicas-to-write" in tool.notes() and not takes_writes(source))
        source.config_set("min-replicas-to-write", wanted - 1)
        source.incr("n")
        tool.switch()
        assert_same(source, node)
        assert "starting over" not in tool.states()


@EACH_SERVER
@LONG
def test_sentinel_does_not_see_it_and_the_import_goes_on_at_the_new_primary(server, node, follow, tmp_path):
    port, settings = free_port(), tmp_path / "sentinel.conf"
    with real(tmp_path / "source", server=server) as source:
        tool = follow(source.url, url(node)).wait_until_safe()
        settings.write_text(f"port {port}\ndir {tmp_path}\nsentinel monitor old 127.0.0.1 {source.port} 1\n")
        with (replica_of(source, tmp_path, server) as replica,
              _serving([program(server), settings, "--sentinel"], port, tmp_path),
              redis.Redis(port=port, protocol=2) as sentinel):
            known = eventually(lambda: sentinel.sentinel_slaves("old"))
            assert [each["port"] for each in known] == [replica.port]
            source.incr("n")
            tool.catch_up(source)
            tool.kill()
            wait_for_replica(source, replica)
            eventually(lambda: fails_over(sentinel))
            eventually(lambda: replica.info("replication")["role"] == "master")
            replica.incr("n")
            follow(replica.url, url(node), "--switch").succeeds()
            assert node.client().get("n") == b"2"


def fails_over(sentinel):
    with contextlib.suppress(redis.ResponseError):
        return sentinel.execute_command("SENTINEL", "FAILOVER", "old")
    return False
