"""Commands that involve all nodes work with more members than a machine word has bits."""

from itertools import combinations

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
KEYS = [f"k{number}" for number in range(150)]


def fill(client):
    client.pipeline(*[("SET", key, "v") for key in KEYS])


def scanned(client):
    cursor, keys = client.call("SCAN", 0, "COUNT", 1000)
    while int(cursor):
        cursor, more = client.call("SCAN", cursor, "COUNT", 1000)
        keys += more
    return keys


@pytest.mark.parametrize("nodes", [36, pytest.param(100, marks=pytest.mark.long)])
def test_databases_are_listed_and_flushed(nodes, monkeypatch):
    monkeypatch.setattr("tests.sim.costs.cluster.PATIENCE_MS", 4000)
    with simulated("a" * nodes, replication=3, partitions=64) as cluster:
        client, whole = cluster.connect(nodes - 1), cluster.connect(nodes - 1, 1)
        fill(client)
        whole.call("INCR", "n")
        assert client.call("WAIT", 2, 1000) == 2
        assert len(client.call("KEYS", "*")) == len(scanned(client)) == len(KEYS)
        assert client.call("DBSIZE") == len(KEYS)
        client.call("FLUSHALL")
        assert not client.call("KEYS", "*") and whole.call("GET", "n") is None

        fill(client)
        rows = list(map(set, cluster.document.placement))
        apart = next(some for some in combinations(reversed(range(nodes - 1)), 3)
                     if all(len(row.intersection(some)) < 2 for row in rows))
        cluster.machines[apart[0]].pause(1000)
        for node in apart[1:]:
            cluster.machines[node].crash(False)
        client.call("FLUSHDB")
        assert [client.call("GET", key) for key in KEYS] == [None] * len(KEYS)
        assert not scanned(client)

        cluster.wait_until(lambda: cluster.machines[apart[0]].running)
        row = next(row for row in rows if apart[1] in row)
        cluster.machines[min(row - {apart[1]})].crash(False)
        with pytest.raises(ReplyError, match="NOQUORUM 2 responses were required but only 1 replica"):
            client.call("FLUSHDB")
        with pytest.raises(ReplyError, match="cannot be reached; nothing was done"):
            client.call("FLUSHDB")


@pytest.mark.long
def test_the_last_of_many_members_upgrade_publish_and_pop(monkeypatch):
    monkeypatch.setattr("tests.sim.costs.cluster.PATIENCE_MS", 6000)
    with simulated("a" * 100, replication=3, partitions=64, first_version=OLDEST) as cluster:
        client, other, popped = cluster.connect(99), cluster.connect(98), []
        assert client.call("KV.TOPOLOGY", "UPGRADE") == NEWEST
        assert len(client.call("KV.NODES")) == 100
        other.ask([("BLPOP", "q", 0)], popped.append)
        cluster.wait_ms(50)
        client.call("RPUSH", "q", "job")
        cluster.wait_until(lambda: popped)
        assert popped == [[b"q", b"job"]]
        other.call("SUBSCRIBE", "news")
        client.call("PUBLISH", "news", "text")
        cluster.wait_until(lambda: other.messages)
        assert [client.call("INCR", key) for key in KEYS] == [1] * len(KEYS)
        assert client.call("RANDOMKEY").decode() in KEYS
