"""The rows of the families do what their names say on a real server, and the goals follow the figures."""

import shutil

import pytest
import redis

from benchmarks.families.generator import Generator, Result
from benchmarks.families.report import CLUSTER, REDIS, SINGLE, Sample, goals
from benchmarks.families.rows import ROWS, Row, Situation
from tests.e2e.two_servers import redis_server


@pytest.fixture(scope="module")
def generator(tmp_path_factory):
    if shutil.which("cc") is None:
        pytest.skip("there is no C compiler")
    return Generator(tmp_path_factory.mktemp("generator"))


@pytest.fixture(scope="module")
def port(tmp_path_factory):
    if shutil.which("redis-server") is None:
        pytest.skip("redis-server is not installed")
    with redis_server(tmp_path_factory.mktemp("redis")) as port:
        yield port


@pytest.fixture
def client(port):
    with redis.Redis(port=port) as client:
        client.flushall()
        yield client


@pytest.mark.slow
@pytest.mark.parametrize("row", [row for row in ROWS if row.situation is Situation.AT_LEADER],
                         ids=lambda row: row.name)
def test_a_row_has_no_errors_or_misses(generator, port, client, row):
    generator.set_up(row, port)
    result = generator.load(row, port, 0.001, 0, 1)
    assert result.operations > 0 and (result.first_error, result.misses) == ("", 0)


def test_two_operations_take_turns(generator, port, client):
    result = generator.run("INCR a | INCR b ; INCR c", p=port, c=3, n=100)
    assert (result.operations, client.mget("a", "b", "c")) == (100, [b"50"] * 3)


def test_every_connection_sends_the_greeting_first(generator, port, client):
    generator.run("INCR a", p=port, c=3, n=30, g="SELECT 1")
    with redis.Redis(port=port, db=1) as selected:
        assert (client.get("a"), selected.get("a")) == (None, b"30")


def test_a_refused_greeting_ends_the_load(generator, port):
    with pytest.raises(RuntimeError, match="SELECT 99: -ERR"):
        generator.run("PING", p=port, n=1, g="SELECT 99")


def test_each_operation_runs_once_with_one_key(generator, port, client):
    result = generator.run("HINCRBY a <key> 1 ; HINCRBY b <key> 1", p=port, c=3, P=7, r=5, n=100)
    assert result.operations == sum(map(int, client.hvals("a"))) == 100
    assert client.hgetall("a") == client.hgetall("b") and client.hlen("a") == 5


def test_no_cold_key_is_written_twice(generator, port, client):
    row = Row("cold", "HINCRBY h <key> 1", keys=300, situation=Situation.COLD_KEYS)
    for turn in range(3):
        generator.load(row, port, 60, turn, 3)
    assert client.hvals("h") == [b"1"] * 300


def test_a_run_ends_when_the_workers_have_every_job(generator, port, client):
    generator.run("LPUSH jobs <value> & BLMOVE jobs done RIGHT LEFT 0", p=port, c=2, w=4, n=50)
    assert (client.llen("jobs"), client.llen("done")) == (0, 50)


def test_errors_inside_transactions_and_misses_are_counted(generator, port, client):
    result = generator.run("GET none ; MULTI ; SET s x ; INCR s ; EXEC", p=port, n=10)
    assert (result.errors, result.misses) == (10, 10) and result.first_error.startswith("-ERR value is not")


def samples_of(cluster_usec, errors=0):
    return {store: [Sample(Result(1_000_000, 1, errors, "", 0), [usec])]
            for store, usec in {CLUSTER: cluster_usec, REDIS: 10, SINGLE: 5}.items()}


def test_each_goal_is_judged_by_its_own_figure():
    read, write = Row("read", "", only_reads=True), Row("write", "", cpu_max=2)
    lines = list(goals({read: samples_of(5), write: samples_of(32)}))
    assert [(line[:8].strip(), line.split(": ")[1][:4]) for line in lines] == [
        ("met", "1.26"), ("NOT MET", "3.20"), ("NOT MET", "3.20"), ("met", "1.00")]
    assert not any(line.startswith("met") for line in goals({read: samples_of(5, errors=1)}))


def test_values_have_the_size_of_their_row_and_pipelines_are_timed(generator, port, client):
    row = Row("large", "SET k <value>", "SET first <value>", keys=1, value_bytes=10_000)
    generator.set_up(row, port)
    result = generator.load(row, port, 0.001, 0, 1)
    assert client.strlen("k") == client.strlen("first") == 10_000
    assert 0 < result.p50_ms <= result.p99_ms <= 1000 * result.seconds
