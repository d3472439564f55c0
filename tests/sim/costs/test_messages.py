"""Messages, events and invalidations take frames only to the nodes that want them."""

from itertools import count

import pytest

from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow

SIZES = (3, 6, 12)
TIMES = 20
SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('PUBLISH', 'news', 'x')"
EVENTS = "CONFIG", "SET", "notify-keyspace-events", "KEA"


class Bench:
    """Each node has a subscriber to other channels. `writer` does not lead the key `k`, and has no copy of it
    if there are more nodes than copies."""

    def __init__(self, cluster):
        self.cluster, self.replicas = cluster, cluster.replicas_of("k")
        self.nodes = [*self.replicas, *sorted(set(range(len(cluster.machines))) - set(self.replicas))]
        for node in self.nodes:
            cluster.connect(node).pipeline(
                ("SUBSCRIBE", f"own{node}"), ("PSUBSCRIBE", f"own{node}*"), ("SSUBSCRIBE", f"own{node}"))
        self.writer = cluster.connect(self.nodes[-1])

    def listener(self, *words, node=None):
        client = self.cluster.connect(self.nodes[-2] if node is None else node)
        client.pipeline(("HELLO", 3), words)
        return client

    def frames_of(self, *commands, pause_ms=2):
        """Return how many `B` frames the commands take: the median, which no regular frame changes."""
        counts = []
        for _ in range(TIMES if pause_ms < 100 else 5):
            with self.cluster.counting() as traffic:
                self.writer.pipeline(*commands)
                self.cluster.wait_ms(pause_ms)
            counts.append(traffic.frame_count(kinds="B"))
        return sorted(counts)[len(counts) // 2]

    def frames_heard(self, subscription, *commands, **pause):
        client = self.listener(*subscription)
        frames = self.frames_of(*commands, **pause)
        assert len(client.messages) == (5 if pause else TIMES)
        client.close()
        return frames


def measure(bench):
    news, write, expiring = ("SUBSCRIBE", "news"), ("SET", "k", "1"), ("SET", "k", "1", "PX", 10)
    publish, script = ("PUBLISH", "news", "x"), ("EVAL", SCRIPT, 1, "k")
    frames = {"unwanted message": bench.frames_of(publish), "unwanted script": bench.frames_of(script),
              "channel": bench.frames_heard(news, publish),
              "pattern": bench.frames_heard(("PSUBSCRIBE", "n*"), publish),
              "shard": bench.frames_heard(("SSUBSCRIBE", "news"), ("SPUBLISH", "news", "x")),
              "script": bench.frames_heard(news, script),
              "transaction": bench.frames_heard(news, ("MULTI",), ("INCR", "k"), publish, ("EXEC",))}
    bench.writer.call(*EVENTS)
    frames["unwanted event"] = bench.frames_of(write)
    frames["unwanted expiry"] = bench.frames_of(expiring, pause_ms=120)
    frames["event"] = bench.frames_heard(("SUBSCRIBE", "__keyspace@0__:k"), write)
    frames["expiry"] = bench.frames_heard(("SUBSCRIBE", "__keyevent@0__:expired"), expiring, pause_ms=120)
    bench.writer.call(*EVENTS[:-1], "")
    return frames | measure_tracking(bench, write, expiring)


def measure_tracking(bench, write, expiring):
    trackers = [bench.listener("CLIENT", "TRACKING", "on", node=node) for node in bench.nodes]
    frames = {"idle trackers": bench.frames_of(write, ("INCR", "k")),
              "idle trackers, expiry": bench.frames_of(expiring, pause_ms=120)}
    other = next(key for key in map(str, count()) if bench.cluster.replicas_of(key) != bench.replicas)
    for node, tracker in zip(bench.nodes, trackers, strict=True):
        tracker.call("GET", other)
        bench.listener("CLIENT", "TRACKING", "on", "BCAST", "PREFIX", "other", node=node)
    frames["trackers of other keys"] = bench.frames_of(write, ("INCR", "k"))
    trackers[-2].call("GET", "k")
    frames["tracked key"] = bench.frames_of(write)
    assert trackers[-2].messages == [[b"invalidate", [b"k"]]]
    return frames


@pytest.fixture(scope="module")
def frames():
    found = {}
    for size in SIZES:
        with simulated("a" * size, replication=3, partitions=16) as cluster:
            for case, frame_count in measure(Bench(cluster)).items():
                found.setdefault(case, []).append(frame_count)
    return found


@pytest.mark.parametrize("case", [
    "unwanted message", "unwanted script", "unwanted event", "unwanted expiry", "idle trackers",
    "idle trackers, expiry", "trackers of other keys"])
def test_what_nobody_wants_takes_no_frame(frames, case):
    assert frames[case] == [0, 0, 0]


@pytest.mark.parametrize(("case", "most"), [
    ("channel", 1), ("pattern", 1), ("shard", 1), ("script", 2), ("transaction", 2), ("event", 1),
    ("expiry", 9), ("tracked key", 3)])
def test_one_listener_takes_no_more_frames_on_more_nodes(frames, case, most):
    on_3, on_6, on_12 = frames[case]
    assert 0 < on_3 <= on_6 == on_12 <= most
