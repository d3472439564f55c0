"""A client program sends one stream of commands while a leader fails, and each command counts once."""

import subprocess

import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

from tests.e2e.counters import UNHARMED, Counters
from tests.e2e.failover.rig import new_name, scenario
from tests.e2e.server import eventually

REQUESTS = 20_000


@scenario(fault=("kill", "freeze"))
def test_redis_benchmark_counts_exactly(cluster, redis_benchmark, fault):
    key = new_name()
    victim, other, _ = cluster.ranked(key)
    node = cluster[other]
    client = node.client()
    with subprocess.Popen([redis_benchmark, "-h", node.host, "-p", str(node.port),
                           "-q", "-c", "50", "-P", "4", "-n", str(REQUESTS), "INCR", key],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        eventually(lambda: client.exists(key))
        cluster.strike(fault, victim)
        output, _ = process.communicate(timeout=120)
    assert process.returncode == 0 and "rror" not in output, output
    assert int(client.get(key)) == REQUESTS


@scenario(kinds=["spread"])
def test_redis_benchmark_as_a_cluster_client_counts_exactly(cluster, redis_benchmark):
    """It has connections to all nodes and ends when one breaks, so the node only freezes, and returns."""
    name, node = new_name(), cluster[0]
    client = node.client()
    with subprocess.Popen([redis_benchmark, "--cluster", "-h", node.host, "-p", str(node.port), "-q",
                           "-c", "30", "-n", str(REQUESTS), "INCR", f"{name}:{{tag}}"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        eventually(lambda: len(client.keys(f"{name}:{{*")) == len(cluster))
        cluster.freeze(2)
        cluster.wait_for_loss(2)
        assert process.poll() is None
        cluster.thaw(2)
        output, _ = process.communicate(timeout=120)
    assert process.returncode == 0 and "rror" not in output, output
    assert sum(map(int, client.mget(client.keys(f"{name}:{{*")))) == REQUESTS


@scenario(kinds=["spread"], fault=("kill", "freeze", "cut"))
def test_redis_py_as_a_cluster_client_repeats_only_what_it_sent_to_the_failed_node(cluster, fault):
    """It sends each command to the master of its key, and again to the next master if it gets no reply."""
    name, steps = new_name(), ("INCR", "RPUSH", "HINCRBY", "EVAL", "MGET")
    ports = [node.cluster_client_port for node in cluster.nodes]
    clients = [redis.RedisCluster(cluster[0].host, cluster[0].port, socket_timeout=3,
                                  socket_connect_timeout=3, retry=Retry(ConstantBackoff(0.1), 100))
               for _ in range(15)]
    masters = [ports.index(client.get_node_from_key(f"{name}:{number}").port)
               for number, client in enumerate(clients)]
    victim = masters[0]
    with Counters(clients, name, steps, interval_s=0.005) as counters:
        assert counters.go_on(10)
        cluster.strike(fault, victim)
        assert counters.go_on(10), counters.harm()
    assert counters.harm() | {"repeated": 0} == UNHARMED, cluster.logs
    repeats = [(master, counter.repeated) for counter, master in zip(counters, masters)]
    assert all(repeated <= (master == victim) for master, repeated in repeats), (victim, repeats)


@scenario(("whole", "freeze"), fault=("kill", "freeze"))
def test_redis_cli_counts_exactly(cluster, redis_cli, fault):
    key = new_name()
    victim, other, _ = cluster.ranked(key)
    node = cluster[other]
    with subprocess.Popen([redis_cli, "-c", "-h", node.host, "-p", str(node.port),
                           "-r", "1000", "INCR", key],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        first = process.stdout.readline()
        cluster.strike(fault, victim)
        replies = [first, *process.stdout]
    assert replies == [f"{number}\n" for number in range(1, 1001)]
