"""A leader fails under load, at the default settings, and the clients of the other nodes only see a pause.

tests/resp_kv/routing/test_exactly_once.py and test_fence.py have the same with a fixed order of frames.
"""

import contextlib
import itertools
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

from tests.e2e.cluster import FEW_PARTITIONS, Cluster, texts
from tests.e2e.counters import NEWER_STEPS, STEPS, UNHARMED, Counters
from tests.e2e.network import Network, why_not
from tests.e2e.server import eventually
from tests.e2e.test_network_cuts import outcome

pytestmark = pytest.mark.slow
needs_network = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))

SPREAD, WHOLE = 0, 1
DATABASES = pytest.mark.parametrize("database", [WHOLE, SPREAD], ids=["whole", "spread"])
FAULTS = {"kill": Cluster.kill, "freeze": Cluster.freeze,
          "cut": lambda cluster, number: cluster.network.isolate(number)}
NAMES = (f"{{name{number}}}" for number in itertools.count())
REQUESTS = 20_000


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        network = None if why_not() else stack.enter_context(Network(3))
        yield stack.enter_context(Cluster(tmp_path_factory.mktemp("nodes"), "--cluster-unknown-outcome",
                                          "disconnect", "--leader-affinity-rate", "0", *FEW_PARTITIONS,
                                          network=network))


@pytest.fixture
def cluster(nodes):
    yield nodes
    if nodes.network is not None:
        nodes.network.heal()
    nodes.mend()
    eventually(lambda: outcome(nodes.catch_up) is None, 60)


def ranked(cluster, database, key):
    """Return the numbers of a key's replicas, that of its preferred leader first."""
    where = texts(cluster[0].client(db=database).execute_command("KV.WHERE", key))
    addresses = [f"{node.host}:{node.port}" for node in cluster.nodes]
    return [addresses.index(texts(replica)["address"]) for replica in where["replicas"]]


@DATABASES
@pytest.mark.parametrize("fault", ["kill", "freeze", pytest.param("cut", marks=needs_network)])
@pytest.mark.parametrize("connections", [24, pytest.param(384, marks=pytest.mark.long)])
def test_every_command_runs_once(cluster, database, fault, connections):
    """In the spread database the keys lie in many partitions, of which the victim leads a third."""
    name = next(NAMES).strip("{}")
    victim, *others = ranked(cluster, database, f"{name}:0")
    steps = *STEPS, *NEWER_STEPS
    clients = [cluster[others[number // len(steps) % 2]].client(db=database) for number in range(connections)]
    with Counters(clients, name, steps) as counters:
        assert counters.go_on(10)
        FAULTS[fault](cluster, victim)
        assert counters.go_on(10), counters.harm()
        if fault == "freeze":              # it now finds the commands that were cancelled
            cluster.thaw(victim)
            assert counters.go_on(20), counters.harm()
    assert counters.harm() == UNHARMED, cluster.logs


@DATABASES
@pytest.mark.parametrize("fault", ["kill", pytest.param("freeze", marks=pytest.mark.long)])
def test_redis_benchmark_counts_exactly(cluster, redis_benchmark, database, fault):
    key = next(NAMES)
    victim, other, _ = ranked(cluster, database, key)
    node = cluster[other]
    client = node.client(db=database)
    with subprocess.Popen([redis_benchmark, "-h", node.host, "-p", str(node.port), "--dbnum", str(database),
                           "-q", "-c", "50", "-P", "4", "-n", str(REQUESTS), "INCR", key],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        eventually(lambda: client.exists(key))
        FAULTS[fault](cluster, victim)
        output, _ = process.communicate(timeout=120)
    assert process.returncode == 0 and "rror" not in output, output
    assert int(client.get(key)) == REQUESTS


@pytest.mark.long
def test_redis_benchmark_as_a_cluster_client_counts_exactly(cluster, redis_benchmark):
    """It has connections to all nodes and ends when one breaks, so the node only freezes, and returns."""
    name, node = next(NAMES).strip("{}"), cluster[0]
    client = node.client()
    # The victim of an earlier test may not have its slots back yet.
    with node.client(driver_info=redis.DriverInfo("map")) as reader:
        eventually(lambda: len({row[2][2] for row in reader.execute_command("CLUSTER SLOTS")}) == 3)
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


@pytest.mark.long
@pytest.mark.parametrize("fault", ["kill", "freeze", pytest.param("cut", marks=needs_network)])
def test_redis_py_as_a_cluster_client_repeats_only_what_it_sent_to_the_failed_node(cluster, fault):
    """It sends each command to the master of its key, and again to the next master if it gets no reply.
    The masters are those of its map, in which the victim of the test before may not have its slots yet."""
    name, steps = next(NAMES).strip("{}"), ("INCR", "RPUSH", "HINCRBY", "EVAL", "MGET")
    ports = [node.port for node in cluster.nodes]
    clients = [redis.RedisCluster(cluster[0].host, ports[0], socket_timeout=3, socket_connect_timeout=3,
                                  retry=Retry(ConstantBackoff(0.1), 100)) for _ in range(15)]
    masters = [ports.index(client.get_node_from_key(f"{name}:{number}").port)
               for number, client in enumerate(clients)]
    victim = masters[0]
    with Counters(clients, name, steps, interval_s=0.005) as counters:
        assert counters.go_on(10)
        FAULTS[fault](cluster, victim)
        assert counters.go_on(10), counters.harm()
    assert counters.harm() | {"repeated": 0} == UNHARMED, cluster.logs
    repeats = [(master, counter.repeated) for counter, master in zip(counters, masters)]
    assert all(repeated <= (master == victim) for master, repeated in repeats), (victim, repeats)


@pytest.mark.parametrize("fault, database", [
    ("kill", SPREAD), ("freeze", WHOLE), pytest.param("kill", WHOLE, marks=pytest.mark.long),
    pytest.param("freeze", SPREAD, marks=pytest.mark.long)])
def test_redis_cli_counts_exactly(cluster, redis_cli, fault, database):
    key = next(NAMES)
    victim, other, _ = ranked(cluster, database, key)
    node = cluster[other]
    with subprocess.Popen([redis_cli, "-c", "-h", node.host, "-p", str(node.port), "-n", str(database),
                           "-r", "1000", "INCR", key],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        first = process.stdout.readline()
        FAULTS[fault](cluster, victim)
        replies = [first, *process.stdout]
    assert replies == [f"{number}\n" for number in range(1, 1001)]


@needs_network
@DATABASES
@pytest.mark.parametrize("command", [
    ("INCR", "KEY"), ("SET", "KEY", "7", "NX"), ("EVAL", "return redis.call('INCR', KEYS[1])", "1", "KEY"),
], ids=["INCR", "SET NX", "EVAL"])
def test_a_set_beside_a_leader_that_is_cut_off_stays(cluster, database, command):
    key = next(NAMES)
    check_set_stays(cluster, database, key, command, *ranked(cluster, database, key)[:2])


def check_set_stays(cluster, database, key, command, leader, follower):
    """The leader's command begins after the SET, so it has the later stamp, and cannot have seen the SET."""
    at_leader, at_follower = (cluster[number].client(db=database) for number in (leader, follower))
    for _ in range(50):                    # until it leads, and reads this key under its lease
        at_leader.pipeline(transaction=True).incr(key).delete(key).execute()
        time.sleep(0.01)
    with ThreadPoolExecutor(2) as pool:
        cluster.network.isolate(leader, clients=False)
        setting = pool.submit(at_follower.set, key, 1_000_000)
        time.sleep(0.02)
        running = pool.submit(outcome, at_leader.execute_command,
                              *[key if word == "KEY" else word for word in command])
        time.sleep(0.5)
        cluster.network.heal()
        assert setting.result() is True
        running.result()
    eventually(lambda: outcome(cluster.catch_up) is None, 60)
    for client in cluster.clients(db=database):
        assert client.pipeline(transaction=True).get(key).execute()[0] in (b"1000000", b"1000001")
