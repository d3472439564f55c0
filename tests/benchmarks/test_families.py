"""The rows of the families do what their names say on a real server."""

import shutil

import pytest
import redis

from benchmarks.families.generator import Generator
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


def test_every_connection_sends_the_greeting_first(generator, port, client):
    generator.run("INCR a", p=port, c=3, n=30, g="SELECT 1")
    with redis.Redis(port=port, db=1) as selected:
        assert (client.get("a"), selected.get("a")) == (None, b"30")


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
