"""GET, SET, DEL and FLUSHDB at the default settings are linearizable on real nodes, also while a link is cut.
"""

import random
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager, nullcontext
from itertools import count

import pytest
import redis

from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.following.harness import writing
from tests.e2e.network import Network, why_not
from tests.e2e.server import eventually
from tests.sim.linear import ANY_VALUE, is_linearizable

KINDS = ("GET",) * 10 + ("SET",) * 6 + ("GETSET", "DEL")
CALLS_A_KEY = 100                  # then clients go on to the next one, which keeps the search short
FLUSH_SHARE = 0.003
CUT_S = 1.5                        # for longer than a lease, and than it takes to suspect a node
TAG = "{history}"                  # all keys have the same replicas
CUTS = pytest.mark.skipif(bool(why_not()), reason=str(why_not()))


class History:
    """Three threads at each node. `steps` has {key: [step, ...]} for sim/linear.py."""

    def __init__(self, cluster):
        self.cluster, self.ended, self.numbers = cluster, threading.Event(), count()
        self.steps, self.flushes, self.answered = defaultdict(list), [], 0

    @contextmanager
    def running(self):
        threads = [threading.Thread(target=self.run, args=(number, node))
                   for number, node in enumerate(self.cluster.nodes * 3)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self.ended.set()
            for thread in threads:
                thread.join()

    def run(self, seed, node):
        chance = random.Random(seed)
        with node.client() as client:
            client.response_callbacks.clear()
            while not self.ended.is_set():
                self.call(client, "FLUSHDB" if chance.random() < FLUSH_SHARE else chance.choice(KINDS))

    def call(self, client, kind):
        number = next(self.numbers)
        key, value = f"{TAG}{number // CALLS_A_KEY}", b"%d" % number
        arguments = {"GET": (key,), "DEL": (key,), "FLUSHDB": ()}.get(kind, (key, value))
        written = None if kind == "GET" else value if "SET" in kind else b""
        steps, called = self.flushes if kind == "FLUSHDB" else self.steps[key], time.monotonic_ns()
        try:
            reply = client.execute_command(kind, *arguments)
        except redis.RedisError as error:
            if written is not None and "nothing was done" not in str(error):
                steps.append((called, None, written, None))
            return
        read = {"GET": reply or b"", "GETSET": reply or b"", "DEL": ANY_VALUE if reply else b""}.get(kind)
        steps.append((called, time.monotonic_ns(), written, read))
        self.answered += 1

    def go_on(self, calls):
        wanted = self.answered + calls
        eventually(lambda: self.answered >= wanted)

    def wrong_keys(self):
        return [key for key, steps in self.steps.items()
                if not is_linearizable(sorted(steps + self.flushes_beside(steps), key=lambda step: step[0]))]

    def flushes_beside(self, steps):
        first = min([step[0] for step in steps], default=0)
        return [flush for flush in self.flushes if flush[1] is None or flush[1] > first]


@contextmanager
def started(folder, nodes, cuts_links):
    with (Network(nodes) if cuts_links else nullcontext() as network,
          Cluster(folder, *FEW_PARTITIONS, nodes=nodes, network=network) as cluster):
        yield cluster


@pytest.mark.parametrize("nodes, cuts_links", [
    (3, False), pytest.param(3, True, marks=[CUTS, pytest.mark.long]),
    pytest.param(5, False, marks=pytest.mark.long), pytest.param(5, True, marks=CUTS)])
def test_one_order_explains_all_replies(tmp_path, nodes, cuts_links):
    with started(tmp_path, nodes, cuts_links) as cluster:
        first, second, third = cluster.ranked(TAG)
        history = History(cluster)
        with history.running():
            history.go_on(2000 if cuts_links else 20_000)
            for sender, receiver, both_ways in ((first, third, True), (first, second, False)) * cuts_links:
                cluster.network.cut([sender], [receiver], both_ways)
                time.sleep(CUT_S)
                history.go_on(1000)
                cluster.network.heal()
                cluster.wait_for("ok")
                history.go_on(1000)
    wrong = history.wrong_keys()
    assert not wrong, f"{len(wrong)} of {len(history.steps)} keys, such as {history.steps[wrong[0]]}"


@CUTS
def test_a_set_that_was_read_does_not_return_over_a_later_one(tmp_path):
    """The writer's node hears nothing from the key's first replica, and so not of its success."""
    with started(tmp_path, 5, True) as cluster, ThreadPoolExecutor() as pool:
        first, *others = cluster.ranked(TAG)
        writer = min({*range(5)} - {first, *others})
        keys, near = [f"{TAG}{number}" for number in range(4)], cluster[first].client()
        for _ in range(200):
            near.get(keys[0])
        writers = [cluster[writer].client() for _ in keys]
        assert all(client.ping() for client in writers)
        cluster.network.cut([first], [writer], both_ways=False)
        writes = [pool.submit(client.set, key, "a") for client, key in zip(writers, keys)]
        for key in keys:
            eventually(lambda: near.get(key) == b"a")  # noqa: B023
            near.set(key, "b")
        wait(writes)
        assert [near.get(key) for key in keys] == [b"b"] * 4


@CUTS
@pytest.mark.long
def test_no_set_is_lost_at_a_replica_that_does_not_hear_the_leader_of_its_counter(tmp_path):
    with started(tmp_path, 5, True) as cluster:
        first, _, third = cluster.ranked(TAG)
        keys, near = [f"{TAG}{number}" for number in range(40)], cluster[first].client()

        def increment(_):
            with near.pipeline(transaction=False) as pipeline:
                for key in keys:
                    pipeline.incr(key)
                pipeline.execute()

        def reset(key):
            with cluster[third].client() as client:
                for million in range(1, 21):
                    client.set(key, million * 1_000_000)
                    assert int(near.get(key)) >= million * 1_000_000

        with writing(increment, pause_s=0), ThreadPoolExecutor(len(keys)) as pool:
            cluster.network.cut([first], [third])
            list(pool.map(reset, keys))
