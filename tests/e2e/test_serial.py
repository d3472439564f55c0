"""Level SERIAL on real nodes: what clients were answered is what one after the other would have been, whoever
dies or freezes meanwhile; and a lock is one."""

import random
import re
import threading
import time
from pathlib import Path

import pytest
import redis

from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually
from tests.sim.linear import is_linearizable

KEYS = (b"a", b"b", b"c")
PATIENCE_MS = 15_000               # where an answer is demanded: a node that is back waits for its lease
SAFE = ("nothing was done", "CLUSTERDOWN")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("serial"), *FEW_PARTITIONS) as cluster:
        yield cluster


def serial_client(node, timeout_ms=1500):
    client = node.client()
    client.execute_command("KV.CONSISTENCY", "READ", "SERIAL", "WRITE", "SERIAL", "TIMEOUT", timeout_ms)
    return client


class Clients:
    """Some threads that read, write and swap, and remember every call: {key: [step, ...]}, see
    sim/linear.py."""

    def __init__(self, cluster, count=4):
        self.cluster, self.ended = cluster, threading.Event()
        self.steps, self.answered, self.values = {key: [] for key in KEYS}, 0, iter(range(1 << 40))
        self.threads = [threading.Thread(target=self.run, args=(number,)) for number in range(count)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        for thread in self.threads:
            thread.join()

    def run(self, number):
        chance, client = random.Random(number), None
        while not self.ended.is_set():
            time.sleep(chance.uniform(0, 0.03))
            try:
                client = client or serial_client(self.cluster[chance.randrange(3)])
            except redis.RedisError:
                continue
            if not self.call(client, chance.choice(KEYS), chance.choice(("see", "see", "store", "swap"))):
                client.close()
                client = None

    def call(self, client, key, kind):
        value = None if kind == "see" else b"%d" % next(self.values)
        called = time.monotonic_ns()
        try:
            read = client.get(key) if kind == "see" else client.set(key, value, get=kind == "swap")
        except redis.RedisError as error:
            if kind != "see" and not any(text in str(error) for text in SAFE):
                self.steps[key].append((called, None, value, None))
            return False
        self.steps[key].append((called, time.monotonic_ns(), value, None if kind == "store" else read or b""))
        self.answered += 1
        return True

    def go_on(self, count):
        """Until so many more were answered."""
        wanted = self.answered + count
        eventually(lambda: self.answered >= wanted)


def test_clients_see_one_order_while_nodes_die_and_freeze(cluster):
    with Clients(cluster) as clients:
        for number in range(3):
            clients.go_on(60)
            cluster.kill(number)
            clients.go_on(30)
            cluster.start(number)
            clients.go_on(30)
            cluster.freeze(number)
            time.sleep(0.7)                # longer than a lease
            cluster.thaw(number)
        clients.go_on(60)
    for key, steps in clients.steps.items():
        assert is_linearizable(sorted(steps)), (key, sorted(steps))


def test_a_lock_is_one(cluster):
    """SET NX of many clients at once: one has it. Its coordinator dies, and still one has it."""
    cluster.mend()
    for round_ in range(6):
        name, told = b"lock%d" % round_, []

        def take(number, name=name, told=told):
            try:
                client = serial_client(cluster[number % 3], PATIENCE_MS)
                told.append(client.set(name, b"%d" % number, nx=True, px=60_000))
            except redis.RedisError as error:
                told.append(error)

        threads = [threading.Thread(target=take, args=(number,)) for number in range(6)]
        for thread in threads:
            thread.start()
        if round_ % 2:
            cluster.kill(round_ // 2)
        for thread in threads:
            thread.join()
        assert told.count(True) <= 1, told
        if round_ % 2:
            cluster.start(round_ // 2)
        else:
            assert told.count(True) == 1, told


@pytest.mark.parametrize("number", range(3))
def test_watch_through_any_node(cluster, number):
    client, other = serial_client(cluster[number], PATIENCE_MS), serial_client(cluster[0], PATIENCE_MS)
    client.set("watched", 1)
    with client.pipeline() as transaction:
        transaction.watch("watched")
        transaction.multi()
        assert transaction.incr("watched").execute() == [2]
        transaction.watch("watched")
        other.incr("watched")
        transaction.multi()
        with pytest.raises(redis.WatchError):
            transaction.incr("watched").execute()


def test_a_minority_refuses_and_says_so(cluster):
    cluster.mend()
    client = serial_client(cluster[0])
    serial_client(cluster[0], PATIENCE_MS).set("k", "v")
    cluster.kill(1)
    cluster.kill(2)
    cluster.wait_for_loss(1, 2)
    time.sleep(0.5)                        # until then node 0 may still answer alone
    for command in (("GET", "k"), ("SET", "k", "w"), ("INCR", "n")):
        with pytest.raises(redis.RedisError, match="nothing was done"):
            client.execute_command(*command)
    cluster.start(1)
    assert serial_client(cluster[0], PATIENCE_MS).get("k") == b"v"


def test_the_lock_of_the_documentation(cluster):
    """The commands under "Locks" in docs/clients.md take and release a lock."""
    cluster.mend()
    page = (Path(__file__).parents[2] / "docs" / "clients.md").read_text()
    text = page.partition("By hand, take the lock")[2]
    client = cluster[1].client(decode_responses=True)
    taken, undone = [block.split("\n") for block in re.findall(r"```\n(.*?)\n```", text, re.DOTALL)[:2]]
    assert [client.execute_command(*line.split()) for line in taken] == [True]
    assert [client.execute_command(*line.split()) for line in undone] == [True, 1]
    assert client.get("lock:report") is None
