"""The sustained benchmark notices wrong replies, counts a backlog as latency, and reports what it counted."""

import contextlib
import shutil
import socketserver
import subprocess
import sys
import threading
import zlib
from pathlib import Path
from xml.etree import ElementTree

import hiredis
import pytest

from benchmarks.sustained.generator import VALUE_BYTES, Generator, Load
from tests.e2e.two_servers import free_port

ROOT = Path(__file__).parents[2]
LOAD = Load(keys=60, seconds=1, rate=2000)
needs_compiler = pytest.mark.skipif(shutil.which("cc") is None, reason="there is no C compiler")


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        reader = hiredis.Reader()
        while received := self.request.recv(65536):
            reader.feed(received)
            while command := reader.gets():
                name, *arguments = command
                self.request.sendall((self.server.get if name == b"GET" else self.server.set)(*arguments))


class DictServer(socketserver.ThreadingTCPServer):
    """A correct server. A test replaces `get` or `set` to give it a fault."""

    request_queue_size = 100

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.port = self.server_address[1]
        self.values = {}

    def get(self, key):
        return bulk(self.values[key])

    def set(self, key, value):
        self.values[key] = value
        return b"+OK\r\n"


def bulk(value):
    return b"$%d\r\n%b\r\n" % (len(value), value)


@pytest.fixture(scope="module")
def generator(tmp_path_factory):
    return Generator(tmp_path_factory.mktemp("generator"))


@pytest.fixture
def server(generator):
    with DictServer() as server, contextlib.ExitStack() as afterwards:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        afterwards.callback(server.shutdown)
        generator.fill(server.port, LOAD.keys)
        yield server


@pytest.mark.slow
@needs_compiler
def test_the_fill_gives_each_key_its_own_value_that_compresses_by_half(server):
    assert sorted(server.values) == [b"key:%012d" % number for number in range(LOAD.keys)]
    assert {len(value) for value in server.values.values()} == {VALUE_BYTES}
    together = b"".join(server.values.values())
    assert 0.48 < len(zlib.compress(together)) / len(together) < 0.6


@needs_compiler
def test_a_correct_server_gets_all_writes_and_has_no_wrong_reply(generator, server):
    result, latencies_ms = generator.mix(server.port, LOAD)
    assert (result.commands, result.errors, result.wrong, result.first_problem) == (2000, 0, 0, "")
    assert len(latencies_ms) == 2000 and min(latencies_ms) > 0
    versions = [int(value[:8], 16) for value in server.values.values()]
    assert sum(versions) == 1000 and min(versions) > 0


@needs_compiler
@pytest.mark.parametrize(("reply", "errors", "wrong", "problem"), [
    (lambda values, key: b"$-1\r\n", 0, 50, "no value of the right size"),
    (lambda values, key: bulk(values[key][:-1] + b"x"), 0, 50, "a value that was never written"),
    (lambda values, key: bulk(values[min(values.keys() - {key})]), 0, 50, "a value that was never written"),
    (lambda values, key: b'-NOQUORUM "too" few\r\n', 50, 0, "-NOQUORUM  too  few"),
], ids=["nil", "damaged", "of another key", "error"])
def test_each_bad_reply_to_a_read_is_counted(generator, server, reply, errors, wrong, problem):
    server.get = lambda key: reply(server.values, key)
    result = generator.run("mixed", server.port, LOAD.keys, 100, 10_000, generator.latency_file)
    assert (result.errors, result.wrong) == (errors, wrong)
    assert result.first_problem.startswith("GET key:") and result.first_problem.endswith(problem)


@needs_compiler
def test_a_lost_write_is_noticed(generator, server):
    """Reads wait until more writes have come than can be in flight, so later ones follow an OK."""
    writes, some_acknowledged, get = [], threading.Event(), server.get

    def lose_write(key, value):
        writes.append(key)
        if len(writes) > 500:
            some_acknowledged.set()
        return b"+OK\r\n"

    server.set = lose_write
    server.get = lambda key: get(key) if some_acknowledged.wait(30) else b"-ERR writes are held\r\n"
    result = generator.run("mixed", server.port, LOAD.keys, 2000, 100_000, generator.latency_file)
    assert result.wrong and result.first_problem.endswith("a stale value")


@needs_compiler
def test_a_refused_write_fails_the_fill(generator, server):
    server.set = lambda key, value: b"-OOM the disk is full\r\n"
    with pytest.raises(RuntimeError, match="the disk is full"):
        generator.fill(server.port, LOAD.keys)


@needs_compiler
def test_writes_that_could_not_be_sent_count_from_when_they_were_due(generator, server):
    """No write is answered before the last read has come. By then most writes wait in the generator."""
    reads, all_read, get, store = [], threading.Event(), server.get, server.set

    def count_read(key):
        reads.append(key)
        if len(reads) >= 1000:
            all_read.set()
        return get(key)

    server.get = count_read
    server.set = lambda key, value: store(key, value) if all_read.wait(30) else b"-ERR reads are held\r\n"
    result, latencies_ms = generator.mix(server.port, LOAD)
    assert result.first_problem == ""
    last_read = 1998
    assert all(latencies_ms[write] >= 1000 * (last_read - write) / LOAD.rate for write in range(1, 2000, 2))


@needs_compiler
@pytest.mark.long
def test_a_short_run_prints_its_figures_and_leaves_no_data(tmp_path):
    done = subprocess.run(
        [sys.executable, "-m", "benchmarks.sustained", "--only", "standalone", "--keys", "500",
         "--seconds", "1", "--rate", "200", "--port", str(free_port(3)), "--dir", tmp_path,
         "--plot", tmp_path / "plot.svg", "--", "--compression-level", "2"],
        cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "|  | three standalone nodes |" in done.stdout
    assert ": 0 errors and 0 wrong replies" in done.stdout
    assert [path.name for path in tmp_path.iterdir()] == ["plot.svg"]
    assert "three standalone nodes" in ElementTree.parse(tmp_path / "plot.svg").getroot().itertext()
