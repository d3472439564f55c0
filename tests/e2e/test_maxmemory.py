"""Real nodes under a memory limit. `make bench NAME=memory` does so with ten times the limit in data."""

import resource

import pytest
import redis

from benchmarks.memory import load
from benchmarks.memory.cases import peak_mb
from tests.e2e import forking
from tests.e2e.local_cluster import LocalCluster
from tests.e2e.server import eventually
from tests.e2e.test_processes import new_pair

pytestmark = pytest.mark.slow

MIB = 1 << 20
VALUE = b"v" * 100_000
TAKES_70_MB = "local t = {} for i = 1, 70 do t[i] = ('x'):rep(2 ^ 20 + i) end return 1"


def write(client, megabytes):
    for first in range(0, 10 * megabytes, 10):
        client.mset({f"key:{number}": VALUE for number in range(first, first + 10)})


def read(client, megabytes):
    assert all(client.get(f"key:{number}") == VALUE for number in range(10 * megabytes))


def doctor(node):
    return forking.run("doctor", "--at", f"127.0.0.1:{node.port}").stdout


def test_memory_goes_back_when_maxmemory_is_lowered(make_node):
    node = make_node("--maxmemory", "1gb")
    client = node.client()
    write(client, 100)
    client.save()
    read(client, 100)
    write(client, 60)
    assert node.rss_bytes > 160 * MIB
    client.config_set("maxmemory", "100mb")
    eventually(lambda: node.rss_bytes < 100 * MIB)
    read(client, 100)
    assert client.info("engine")["cache_bytes"] <= int(client.config_get("block-*")["block-cache-bytes"])
    with pytest.raises(redis.ResponseError, match="not enough memory"):
        client.eval(TAKES_70_MB, 0)
    client.config_set("maxmemory", "1gb")
    assert client.eval(TAKES_70_MB, 0) == 1
    eventually(lambda: read(client, 100) or client.info("engine")["cache_bytes"] > 50 * MIB)


def test_the_start_and_doctor_name_what_exceeds_maxmemory(make_node):
    node = make_node("--maxmemory", "256mb", "--maxmemory-policy", "allkeys-lru", "--memtable-bytes", "512mb")
    client = node.client()
    assert "To bound a cache on disk, set eviction-databases" in node.log
    assert all("memtable-bytes 512mb exceeds" in said for said in (node.log, doctor(node)))
    client.config_set("memtable-bytes", "auto")
    info = client.info("memory")
    assert [info[name] for name in ("maxmemory", "maxmemory_policy", "memory_limit", "memory_warnings")] == [
        256 * MIB, "noeviction", 256 * MIB, ""]


@pytest.mark.parametrize("kind", [resource.RLIMIT_AS,
                                  pytest.param(resource.RLIMIT_DATA, marks=pytest.mark.long)])
def test_a_node_works_with_little_address_space(make_node, kind):
    node = make_node(start=False)
    node.start(preexec_fn=lambda: resource.setrlimit(kind, (256 * MIB, 256 * MIB)))
    client = node.client()
    assert client.info("memory")["memory_limit_source"] == "ulimit"
    load.run([node.port], 16 * MIB)
    write(client, 260)
    read(client, 260)
    assert node.stop() == 0 and "Traceback" not in node.log


@pytest.mark.long
def test_a_start_after_a_crash_keeps_to_a_lower_limit(make_node):
    node = make_node()
    write(node.client(), 120)
    node.kill()
    node.start("--maxmemory", "100mb")
    assert peak_mb(node) < 100
    read(node.client(), 120)


@pytest.mark.long
def test_processes_divide_maxmemory(tmp_path):
    with new_pair(tmp_path, "--maxmemory", "512mb") as node:
        info = node.client().info("memory")
        assert (info["maxmemory"], info["memory_limit"]) == (512 * MIB, 256 * MIB)
        assert node.stop() == 0


@pytest.mark.long
def test_a_local_cluster_divides_a_limit_again_when_it_grows(tmp_path):
    def limit():
        resource.setrlimit(resource.RLIMIT_DATA, (2048 * MIB, 2048 * MIB))

    with LocalCluster(tmp_path, "--nodes", "2", preexec_fn=limit) as cluster:
        client = cluster.client(1)
        half = client.info("memory")["memory_limit"]
        assert 700 * MIB < half < 1024 * MIB
        cluster.run("--nodes", "3")
        eventually(lambda: client.info("memory")["memory_limit"] // MIB == half * 2 // 3 // MIB)
