"""Sloppy quorum and hinted handoff on real nodes."""

import pytest
import redis

from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted, texts
from tests.e2e.server import eventually


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS) as cluster:
        yield cluster


def hints(client):
    """Hints that a node keeps, for all others together."""
    rows = client.execute_command("KV.HINTS")
    return sum(row.get("count", row.get(b"count")) for row in rows)


def kept(cluster, numbers):
    return sum(hints(cluster[number].client()) for number in numbers)


def test_what_a_dead_node_missed_is_handed_over(cluster):
    client = cluster[0].client()
    cluster.kill(2)
    cluster.wait_for_loss(2)
    for number in range(200):
        client.set(f"key:{number}", f"value:{number}")
    client.delete("key:7")
    assert kept(cluster, (0, 1)) >= 200
    cluster.kill(1)                                     # half of the hints with it ...
    cluster.start(1)                                    # ... but they are in its log
    cluster.start(2)
    cluster.mend()
    assert eventually(lambda: kept(cluster, (0, 1, 2)) == 0)
    alone = cluster[2].client()
    alone.execute_command("KV.CONSISTENCY", "READ", "ONE")
    eventually(lambda: alone.get("key:7") is None)      # the next leader may have to finish that entry
    values = [alone.get(f"key:{number}") for number in range(200)]
    assert [value for value in values if value is None] == [None]


def test_two_of_three_are_dead(cluster):
    client = cluster[0].client()
    for number in (1, 2):
        cluster.kill(number)
    cluster.wait_for_loss(1, 2)
    for sloppy in ("yes", "no"):                         # nobody is left who could stand in
        client.execute_command("KV.CONSISTENCY", "SLOPPY", sloppy)
        for command in (["SET", "quorum", "1"], ["INCR", "quorum"], ["GET", "quorum"]):
            with pytest.raises(redis.ResponseError, match="^NOQUORUM 2 responses are required but only 1 "):
                client.execute_command(*command)
    assert client.cluster("INFO")["cluster_state"] == "fail"
    client.execute_command("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
    assert client.set("one", "1") and client.get("one") in (b"1", "1")
    for number in (1, 2):
        cluster.start(number)
    cluster.mend()
    assert eventually(lambda: kept(cluster, (0, 1, 2)) == 0)
    for number in (1, 2):
        assert cluster[number].client().get("one") in (b"1", "1")
    assert client.get("quorum") is None


def test_fallbacks_stand_in_for_two_replicas_that_are_down(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS, nodes=5) as five:
        numbers = {f"{node.host}:{node.port}": number for number, node in enumerate(five.nodes)}
        replicas = texts(five[0].client().execute_command("KV.WHERE", "cart"))["replicas"]
        left, *lost = [numbers[texts(replica)["address"]] for replica in replicas]
        for number in lost:
            five.kill(number)
        for client in five.clients():
            eventually(lambda client=client: len(declared_down(client)) == 2)

        client = five[left].client(single_connection_client=True)
        for words in ("SET", "cart", "refused"), ("GET", "cart"), ("INCR", "cart"), ("LPOP", "cart"):
            with pytest.raises(redis.ResponseError, match="^NOQUORUM"):
                client.execute_command(*words)
        client.execute_command("KV.CONSISTENCY", "SLOPPY", "yes")
        assert client.set("cart", "milk") and client.get("cart") == b"milk"
        assert kept(five, set(range(5)) - {left, *lost})

        five.kill(left)                                 # only the fallbacks have the write now
        for number in lost:
            five[number].start()
        eventually(lambda: accepted(lambda: five[lost[0]].client().get("cart")) == b"milk")


def declared_down(client):
    return [row for row in map(texts, client.execute_command("KV.NODES")) if row["state"] == "down"]
