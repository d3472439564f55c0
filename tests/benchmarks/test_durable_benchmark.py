"""The benchmark of synced writes sends the loads that it names, and notices errors and late replies."""

import socketserver
import subprocess
import sys
import threading
from types import SimpleNamespace

import pytest

from benchmarks.durable.measure import SOURCE, Sample, take_turn
from benchmarks.durable.report import goals
from benchmarks.durable.rows import Row
from benchmarks.durable.stores import KVROCKS, OURS, REDIS
from benchmarks.sustained.generator import compiled
from tests.benchmarks.test_sustained import ROOT, needs_compiler
from tests.e2e.two_servers import free_port

pytestmark = needs_compiler


class Handler(socketserver.StreamRequestHandler):
    """Answers nothing before it has `server.awaited` commands."""

    disable_nagle_algorithm = True

    def handle(self):
        for line in self.rfile:
            if line in (b"INCR\r\n", b"WAITAOF 1 1 0\r\n"):
                self.server.names.append(line.split()[0])
                count, awaited = len(self.server.names), self.server.awaited
                if count >= awaited:
                    self.wfile.write(self.server.reply * (awaited if count == awaited else 1))


@pytest.fixture(scope="module")
def generator(tmp_path_factory):
    return compiled(SOURCE, tmp_path_factory.mktemp("generator"))


@pytest.fixture
def server():
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.names, server.awaited, server.reply = [], 0, b":1\r\n"
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server
        server.shutdown()


def store_of(server, name=OURS, nodes=1):
    process = SimpleNamespace(cpu_seconds=lambda: 0)
    return SimpleNamespace(name=name, port=server.server_address[1], servers=[process] * nodes,
                           cpu_seconds=lambda: [0])


def test_replicated_redis_gets_a_barrier_after_each_pipeline(generator, server):
    sample = take_turn(generator, Row("INCR", 1, pipeline=3), store_of(server, REDIS, 3), 0.02, seed=1)
    assert sample.operations > 0
    assert server.names == [b"INCR", b"INCR", b"INCR", b"WAITAOF"] * (sample.operations // 3)


def test_a_fixed_rate_does_not_wait_for_replies_and_counts_from_when_a_command_was_due(generator, server):
    server.awaited = 10
    sample = take_turn(generator, Row("INCR", 1, rate=100), store_of(server), 0.099, seed=1)
    assert sample.operations >= 10
    assert sample.p99_ms >= 90          # the first was due that long before the tenth


def test_error_replies_are_counted(generator, server):
    server.reply = b'-ERR "no"\r\n'
    sample = take_turn(generator, Row("INCR", 2), store_of(server), 0.02, seed=1)
    assert (sample.errors, sample.first_error) == (len(server.names), "-ERR  no ")


@pytest.mark.parametrize(("errors", "verdict"), [(0, "met"), (1, "NOT MET")])
def test_each_row_is_compared_with_its_best_peer(errors, verdict):
    def samples(*rates):
        return {name: [Sample(1, 1, rate, 1, 1, 0, errors, "")]
                for name, rate in zip((OURS, REDIS, KVROCKS), rates, strict=True)}

    measured = {Row("SET", 1): samples(8, 2, 1), Row("SET", 50): samples(4, 1, 4),
                Row("SET", 50, rate=100): samples(1, 1, 1)}
    first = next(goals(measured, 1, "always"))
    assert first.startswith(verdict) and "of 2 rows: 2.00" in first


@pytest.mark.long
def test_a_short_run_prints_its_figures_and_leaves_no_data(tmp_path):
    done = subprocess.run(
        [sys.executable, "-m", "benchmarks.durable", "--only", "INCR", "--rounds", "1", "--seconds", "0.1",
         "--redis", "", "--kvrocks", "", "--port", str(free_port(3)), "--dir", tmp_path],
        cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("| INCR, 50 clients |") == 2
    assert not list(tmp_path.iterdir())
