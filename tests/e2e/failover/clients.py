"""Real client programs behind one interface, and counters that keep all of them working during a test.

`call(*words)` sends one command. It raises a RedisError if the program has noticed anything but a
pause. The programs keep their default retries, so a command that they repeat shows in the counts.
"""

import json
import subprocess
import time
from contextlib import contextmanager

import pytest
import redis

from tests.e2e.conftest import tool
from tests.e2e.counters import STEPS as SIMPLE_STEPS
from tests.e2e.counters import UNHARMED, Counters
from tests.e2e.failover.rig import PATIENCE_S, new_name
from tests.e2e.failover.steps import STEPS, StepCounter, Wrong, expect
from tests.e2e.test_node_clients import FOLDER

INTERVAL_S, SMALL_INTERVAL_S = 0.05, 0.2
REQUESTS = 30                  # of one run of a tool


class RedisPy:
    def __init__(self, node):
        self.client = redis.Redis(node.host, node.port, socket_timeout=PATIENCE_S)

    def call(self, *words):
        return str(self.client.execute_command(*words))

    def count(self, key, number):
        return int(self.call("INCR", key))

    def close(self):
        self.client.close()


class RedisPyCluster(RedisPy):
    """Without a name of its own, the plain clients of the tests would be taken for a part of it."""

    def __init__(self, node):
        self.client = redis.RedisCluster(node.host, node.port, socket_timeout=PATIENCE_S,
                                         driver_info=redis.DriverInfo("cluster"))


class IoRedis(RedisPy):
    kind = "plain"

    def __init__(self, node):
        if not (FOLDER / "node_modules").is_dir():
            pytest.skip("the Node.js clients are not installed (npm install --prefix tests/e2e/node)")
        self.process = subprocess.Popen(
            [tool("node"), "commands.mjs", self.kind, node.host, str(node.port)], cwd=FOLDER, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def call(self, *words):
        print(json.dumps(words), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline())
        if answer["closed"] or "error" in answer:
            raise Wrong(answer)
        return str(answer["result"])

    def close(self):
        self.process.kill()
        self.process.communicate()


class IoRedisCluster(IoRedis):
    kind = "cluster"


class RedisCli:
    program = ("redis-cli", "-c")

    def __init__(self, node):
        self.node = node
        self.command = [tool(self.program[0]), *self.program[1:], "-h", node.host, "-p", str(node.port)]

    def call(self, *words):
        return self.run(*words)

    def run(self, *words):
        done = subprocess.run([*self.command, *map(str, words)], capture_output=True, text=True,
                              timeout=PATIENCE_S)
        if done.returncode or "rror" in done.stdout + done.stderr:
            raise Wrong(done.stdout[-300:] + done.stderr[-300:])
        return done.stdout.strip()

    def count(self, key, number):
        expect(self.run("-r", REQUESTS, "-i", 0.005, "INCR", key).split(),
               [str((number - 1) * REQUESTS + each + 1) for each in range(REQUESTS)])
        return number

    def close(self):
        pass


class RedisBenchmark(RedisCli):
    program = ("redis-benchmark", "-q")

    def call(self, *words):
        return self.run("-c", 1, "-n", 1, *words)

    def count(self, key, number):
        """With --cluster it replaces {tag} with a tag of the node that it sends the command to."""
        self.run("-c", 3, "-n", REQUESTS, "INCR", f"{key}:{{tag}}")
        with self.node.client() as client:
            keys = client.keys(f"{key}:{{*")
            expect(sum(map(int, client.mget(keys))), number * REQUESTS)
        return number


class RedisBenchmarkCluster(RedisBenchmark):
    """It has connections to all masters, and ends when one breaks."""

    program = ("redis-benchmark", "-q", "--cluster")


PLAIN = (RedisPy, IoRedis, RedisCli, RedisBenchmark)
ROUTING = (RedisPyCluster, IoRedisCluster)


def kinds_for(cluster):
    return PLAIN if cluster.is_whole else PLAIN + ROUTING


def bystanders(cluster, numbers, *, all_run=False, steps=STEPS):
    """Return Counters with each step at each of these nodes, and with each client program at one of them.
    A cluster client gets a key whose master is among them; redis-benchmark is one only if `all_run`."""
    counters, interval_s = Counters([], ""), cluster.size(SMALL_INTERVAL_S, INTERVAL_S)
    for number in numbers:
        counters += [StepCounter(cluster[number].client(protocol=3), new_name(), step, interval_s)
                     for step in steps]
    kinds = kinds_for(cluster) + (RedisBenchmarkCluster,) * (all_run and not cluster.is_whole)
    for place, kind in enumerate(kinds):
        key = new_name()
        while kind in ROUTING and cluster.ranked(key)[0] not in numbers:
            key = new_name()
        counters.append(StepCounter(kind(cluster[numbers[place % len(numbers)]]), key, counting(kind),
                                    interval_s))
    return counters


@contextmanager
def unnoticed(cluster, numbers, **options):
    """Bystanders at these nodes come to no harm. At the small size they only count, with redis-py."""
    if cluster.is_full:
        counters = bystanders(cluster, numbers, **options)
    else:
        clients = [cluster[number].client() for number in numbers for _ in SIMPLE_STEPS]
        counters = Counters(clients, new_name(), tuple(SIMPLE_STEPS), SMALL_INTERVAL_S)
    with counters:
        go_on(counters)
        yield counters
        go_on(counters)
    assert counters.harm() == UNHARMED, cluster.logs


def counting(kind):
    def step(client, key, number):
        return client.count(key, number)

    step.__name__ = kind.__name__
    return step


def go_on(counters, seconds=0):
    """Let them work for so long, and then for two more steps each."""
    time.sleep(seconds)
    assert counters.go_on(2), counters.harm()
