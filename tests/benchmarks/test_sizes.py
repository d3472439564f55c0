"""The rows at real sizes keep their sizes on a real server, and the benchmark counts rightly."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
import redis
import zstandard

from benchmarks.cluster import compare
from benchmarks.cluster.stores import Store
from benchmarks.families.generator import Generator
from benchmarks.families.sizes.measure import check_sizes, run_rounds
from benchmarks.families.sizes.report import PEERS
from benchmarks.families.sizes.rows import ROWS, row, strings
from benchmarks.families.sizes.stores import (
    INSTALLED_REDIS,
    REDIS_PORTS,
    TREE_PORTS,
    Programs,
    started,
)
from benchmarks.server.servers import Server
from benchmarks.server.servers import redis as redis_command
from tests.e2e.two_servers import free_port

ROOT = Path(__file__).parents[2]
needs_programs = pytest.mark.skipif(not INSTALLED_REDIS.exists() or shutil.which("cc") is None,
                                    reason="Redis 8.8 (install_servers) or a C compiler is missing")


@pytest.fixture(scope="module")
def generator(tmp_path_factory):
    return Generator(tmp_path_factory.mktemp("generator"))


@pytest.fixture(scope="module")
def server():
    with Server("redis", redis_command(program=INSTALLED_REDIS), free_port()) as server:
        yield server


@pytest.fixture
def client(server):
    with redis.Redis(port=server.port) as client:
        client.flushall()
        yield client


@needs_programs
@pytest.mark.slow
@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.name)
def test_a_row_keeps_its_sizes_without_errors_or_misses(generator, server, client, row):
    """Each key gets as many operations as a row may give it, or else 50."""
    keys = row.keys if row.spread_cpu_max else min(row.keys, 4)
    operations = row.operations_max * keys // row.keys if row.operations_max else 200
    row = replace(row, keys=keys, operations_max=operations)
    generator.set_up(row, server.port)
    result = generator.load(row, server.port, 60, 0, 1)
    assert (result.operations, result.first_error, result.misses) == (operations, "", 0)
    check_sizes(row, server.port, "redis")


@needs_programs
def test_texts_differ_and_compress_by_half(generator, server, client):
    generator.run("MSET a <text:10000> b <text:10000>", p=server.port, n=1)
    first, second = client.mget("a", "b")
    assert first != second and len(first) == len(second) == 10_000
    assert 4800 < len(zstandard.compress(first)) < 5500


@needs_programs
@pytest.mark.parametrize(("operation", "complaint"), [
    ("LPUSH s:<key> item", "error replies from redis, one node: -WRONGTYPE"), ("GET none", "empty replies")])
def test_an_error_or_a_miss_ends_the_benchmark(generator, server, client, operation, complaint):
    failing = row("failing", operation, strings(10, 3))
    generator.set_up(failing, server.port)
    with pytest.raises(RuntimeError, match=complaint):
        run_rounds(failing, {PEERS[0]: Store("redis", [server])}, generator, 1, 0.001)


@needs_programs
@pytest.mark.parametrize("size", [0, 130])
def test_a_key_of_another_size_ends_the_benchmark(server, client, size):
    client.mset({"s:0": "x" * 100, "s:1": "x" * size})
    with pytest.raises(RuntimeError, match=f"STRLEN s:1 is {size} instead of 100"):
        check_sizes(row("reading", "GET s:<key>", strings(100, 2)), server.port, "redis")


@needs_programs
def test_a_server_that_has_one_of_the_ports_is_left_alone(server):
    with (pytest.raises(RuntimeError, match=f"port {server.port} is not free"),
          started(Programs(INSTALLED_REDIS), server.port)):
        pass


@pytest.mark.long
@needs_programs
@pytest.mark.parametrize(("options", "stores"), [
    pytest.param(["--", "--leader-affinity-rate", "0"], 5, marks=pytest.mark.slow, id="no affinity"),
    pytest.param(["--baseline", str(ROOT)], 8, marks=pytest.mark.long, id="baseline")])
def test_a_short_run_counts_what_goes_to_files_and_not_to_sockets(tmp_path, capsys, options, stores):
    port = free_port(REDIS_PORTS + 2 * TREE_PORTS)
    compare.main(["--only", "sizes: strings [GS]ET of 1 KB", "--rounds", "1", "--seconds", "0.02",
                  "--port", str(port), "--json", str(tmp_path / "run.json"), *options])
    reads, writes = json.loads((tmp_path / "run.json").read_text())["groups"].values()
    assert len(reads) == len(writes) == stores
    for name, (turn,) in writes.items():
        copies = len(turn["cpu_usec_by_process"])
        assert reads[name][0]["written_kb"] < 0.2
        assert turn["written_kb"] > 0.2 * copies       # a node may log a batch's writes of one key once
    assert 1 < writes["redis, one node"][0]["written_kb"] < 1.1
    assert capsys.readouterr().out.count("geometric mean of 2 of") == 3
