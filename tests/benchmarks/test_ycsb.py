"""The YCSB benchmark sends the loads that it names, and notices wrong replies."""

import contextlib
import socketserver
import subprocess
import sys
import threading
from collections import Counter

import hiredis
import pytest
from redis.crc import key_slot

from benchmarks.ycsb.generator import Generator
from benchmarks.ycsb.loads import Size
from tests.benchmarks.test_sustained import ROOT, DictServer, bulk, needs_compiler
from tests.e2e.two_servers import free_port

KEYS = 100
pytestmark = needs_compiler


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        reader = hiredis.Reader()
        while received := self.request.recv(65536):
            reader.feed(received)
            while command := reader.gets():
                name, key, *rest = command
                self.server.commands.append((name, key))
                self.request.sendall(getattr(self.server, name.decode().lower())(key, *rest))


class RecordingServer(DictServer):
    def __init__(self):
        super().__init__()
        self.RequestHandlerClass = Handler
        self.commands = []

    def hset(self, key, *words):
        fields = self.values.setdefault(key, {})
        before = len(fields)
        fields.update(zip(words[::2], words[1::2], strict=True))
        return b":%d\r\n" % (len(fields) - before)

    def hgetall(self, key):
        pairs = [bulk(field) + bulk(value) for field, value in reversed(self.values[key].items())]
        return b"*%d\r\n%b" % (2 * len(pairs), b"".join(pairs))

    def wait(self, replicas, timeout_ms):
        return b":1\r\n:2\r\n"


@contextlib.contextmanager
def serving():
    with RecordingServer() as server, contextlib.ExitStack() as afterwards:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        afterwards.callback(server.shutdown)
        yield server


@pytest.fixture(scope="module")
def generator(tmp_path_factory):
    return Generator(tmp_path_factory.mktemp("generator"), Size(KEYS, 1, 1, 1, 1))


@pytest.fixture
def server():
    with serving() as server:
        yield server


def fill(generator, server, has_hashes=False):
    assert generator.fill(server, has_hashes).first_problem == ""
    assert len(server.values) == KEYS
    server.commands.clear()


def test_keys_follow_zipfs_law_and_the_popular_ones_are_scattered(generator, server):
    fill(generator, server)
    assert generator.run(["-n", 2000, server.port]).first_problem == ""
    popular = Counter(int(key[4:]) for _, key in server.commands).most_common(4)
    weights = [rank ** -0.99 for rank in range(1, KEYS + 1)]
    assert [count / 2000 for _, count in popular] == pytest.approx(
        [weight / sum(weights) for weight in weights[:4]], rel=0.2)
    assert max(popular)[0] - min(popular)[0] > KEYS / 4


@pytest.mark.parametrize(("flags", "counts"), [
    (["-u", 50], {b"GET": 300, b"SET": 300}),
    (["-u", 50, "-m"], {b"GET": 600, b"SET": 300}),
    (["-u", 50, "-h", "-w"], {b"HGETALL": 300, b"HSET": 300, b"WAIT": 300}),
], ids=["A", "F", "hashes, and a WAIT that is answered twice"])
def test_a_correct_server_gets_the_mix_and_has_no_wrong_reply(generator, server, flags, counts):
    fill(generator, server, "-h" in flags)
    assert generator.run([*flags, "-n", 600, server.port]).first_problem == ""
    assert Counter(name for name, _ in server.commands) == pytest.approx(counts, abs=40)


@pytest.mark.parametrize("flags", [[], ["-h"]])
def test_a_lost_write_is_noticed(generator, server, flags):
    fill(generator, server, bool(flags))
    server.set = lambda *_: b"+OK\r\n"
    server.hset = lambda *_: b":0\r\n"
    assert generator.run([*flags, "-u", 50, "-n", 300, server.port]).first_problem.endswith("a stale value")


@pytest.mark.parametrize("flags", [[], ["-h"]])
def test_the_record_of_another_key_is_noticed(generator, server, flags):
    fill(generator, server, bool(flags))
    server.values = dict(zip(server.values, reversed(server.values.values()), strict=True))
    assert generator.run([*flags, "-n", 50, server.port]).wrong == 50


def test_a_cluster_client_sends_each_key_to_the_port_of_its_slot(generator, server, tmp_path):
    (tmp_path / "slots").write_bytes(b"\0\1" * 8192)
    with serving() as other:
        generator.run(["-f", "-t", tmp_path / "slots", server.port, other.port])
    assert [{key_slot(key) % 2 for key in one.values} for one in (server, other)] == [{0}, {1}]


def test_operations_that_wait_for_a_client_count_from_when_they_were_due(generator, server):
    fill(generator, server)
    result = generator.run(["-n", 500, "-r", 10**9, "-o", generator.latency_file(server), server.port])
    assert max(generator.latencies_ms(server)) == pytest.approx(1000 * result.seconds, abs=0.01)


@pytest.mark.long
def test_a_short_run_prints_its_figures_and_leaves_no_data(tmp_path):
    done = subprocess.run(
        [sys.executable, "-m", "benchmarks.ycsb", "--only", "current", "--keys", "300", "--rate", "500",
         "--turns", "1", "--turn-seconds", "0.2", "--warm-up-seconds", "0.1", "--workloads", "F",
         "--variants", "all-nodes", "cluster-client", "cold", "--port", str(free_port(3)), "--dir", tmp_path],
        cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "| F with cluster clients |" in done.stdout
    assert ": 0 errors and 0 wrong replies" in done.stdout
    assert not list(tmp_path.iterdir())
