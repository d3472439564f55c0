"""`serve --processes`: several nodes of one machine behind one port."""

import contextlib
import os
import signal

import pytest
import redis

from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.server import Node, eventually
from tests.e2e.test_advice import topology
from tests.e2e.two_servers import free_port

pytestmark = pytest.mark.slow


def process_of(client):
    return client.info("server")["process_id"]


def processes(node):
    """{process number: a client of it}"""
    found = {}

    def look():
        with contextlib.suppress(redis.ConnectionError):       # to one that has just died
            client = node.client()
            found.setdefault(process_of(client), client)
        return len(found) == 2

    eventually(look)
    return found


def new_pair(folder, *options):
    """Two behind one port, or a node that can become such."""
    folder.mkdir(exist_ok=True)
    node = Node(folder, "--processes", "2", *FEW_PARTITIONS, *options)
    node.port = free_port(3)
    return node


@pytest.fixture
def pair(tmp_path):
    with new_pair(tmp_path) as node:
        yield node


def test_each_serves_every_key_and_a_second_pair_is_refused(pair, tmp_path):
    one, other = processes(pair).values()
    for number in range(100):
        assert one.set(f"k{number}", number)
    assert [other.get(f"k{number}") for number in range(100)] == [b"%d" % number for number in range(100)]
    assert other.incr("k1") == 2 and one.get("k1") == b"2"
    with redis.RedisCluster("127.0.0.1", pair.port) as client:
        assert {node.port - pair.cluster_client_port for node in client.get_nodes()} == {1, 2}
        assert sum(int(client.get(f"k{number}")) for number in range(100)) == sum(range(100)) + 1
    assert "2 members" in pair.log and "of 3 copies" not in pair.log
    assert topology(pair)["copies"] == 1
    second = new_pair(tmp_path / "second")
    second.port = pair.port
    second.start(wait=False)
    assert second.process.wait(60) == 1 and f"port {pair.port} is already in use" in second.log


def test_one_that_dies_comes_back_and_shutdown_is_for_all(pair):
    found = processes(pair)
    for number in range(100):
        found[min(found)].set(number, number)
    os.kill(max(found), signal.SIGKILL)
    processes(pair)                                            # there are two again

    def is_whole():
        with contextlib.suppress(redis.ResponseError):         # those that stayed have to find it first
            return pair.client().mget(range(100)) == [b"%d" % number for number in range(100)]

    eventually(is_whole)
    assert "was killed by SIGKILL, and is started again" in pair.log
    with pytest.raises(redis.ConnectionError):
        pair.client().execute_command("SHUTDOWN")
        pair.client().ping()
    assert pair.process.wait(60) == 0


def test_one_stop_for_all_and_the_data_of_all_again(pair):
    pair.client().mset({f"k{number}": number for number in range(100)})
    found = processes(pair)
    assert pair.stop() == 0
    for number in found:
        with pytest.raises(ProcessLookupError):
            os.kill(number, 0)
    with pytest.raises(RuntimeError, match="holds the data of 2 processes: start with --processes 2"):
        pair.start("--processes", "1")
    pair.start()
    eventually(lambda: len(processes(pair)) == 2)
    assert None not in pair.client().mget([f"k{number}" for number in range(100)])


def test_nobody_is_left_when_the_watching_process_is_killed(pair):
    processes(pair)
    pair.kill()
    eventually(lambda: not answers(pair.port + 1) and not answers(pair.port + 2))
    pair.start()
    processes(pair)


def answers(port):
    with contextlib.suppress(redis.RedisError):
        return redis.Redis(port=port, socket_timeout=60, retry=None).ping()


@pytest.mark.long
def test_a_node_with_data_gets_company(tmp_path):
    with contextlib.ExitStack() as stack:
        node = stack.push(new_pair(tmp_path))
        node.start("--processes", "1")
        node.client().mset({f"k{number}": number for number in range(100)})
        node.client().rpush("list", *range(10))
        node.stop()
        node.start()
        found = processes(node)
        for client in found.values():
            assert None not in client.mget([f"k{number}" for number in range(100)])
            assert client.lrange("list", 0, -1) == [b"%d" % number for number in range(10)]


@pytest.mark.long
def test_one_leaves_and_another_machine_comes(pair, tmp_path):
    last = redis.Redis(port=pair.port + 2)
    [client] = [each for pid, each in processes(pair).items() if pid != process_of(last)]
    client.mset({f"k{number}": number for number in range(100)})
    last.execute_command("KV.LEAVE")
    eventually(lambda: "process 2 has left the cluster" in pair.log)
    secret, bus_port = (pair.data / "secret").read_text().strip(), pair.port + 10_000
    with new_pair(tmp_path / "other", "--cluster-seeds", f"127.0.0.1:{bus_port}", "--cluster-secret", secret,
                  "--node-server", "another") as other:
        eventually(lambda: len(processes(other)) == 2 and client.cluster(
            "INFO")["cluster_known_nodes"] == "3")
        assert None not in other.client().mget([f"k{number}" for number in range(100)])
