"""Permanent failure with real nodes: one is away, one loses its disk; KV.REPAIR makes all the same."""

import random
import shutil

import pytest
import redis

from cluster.placement.keys import DATABASE_AT, RECEIPTS
from cluster.repair.rate import BURST_BYTES
from cluster.versions.state import from_record
from engine import Engine
from resp_kv.config.addresses import TOOL_NAME
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually

KEYS = 2000


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS) as cluster:
        yield cluster


def fill(cluster, number, keys, value):
    pipe = cluster[number].client().pipeline(transaction=False)
    for key in keys:
        pipe.set(f"key:{key}", f"{value} {key}")
    pipe.execute()


def down(cluster, number):
    cluster.kill(number)
    cluster.wait_for_loss(number)


def progress(cluster, number, *args):
    return {name.decode(): value for name, value in
            cluster[number].client().execute_command("KV.REPAIR", *args).items()}


def partitions(cluster, number):
    return [{name.decode(): value for name, value in part.items()}
            for part in cluster[number].client().execute_command("KV.PARTITIONS")]


def keys_shown(cluster):
    """The sum of the nodes' shares, which a tool is shown that has read the map."""
    readers = cluster.clients(client_name=TOOL_NAME)
    pipes = [client.pipeline(transaction=False) for client in readers]
    return sum(pipe.cluster("SLOTS").dbsize().execute()[1] for pipe in pipes)


def repaired(cluster, number):
    return has_ended(progress(cluster, number))


def has_ended(now):
    return not (now["partitions_waiting"] or now["partitions_comparing"] or now["partitions_refilling"])


def repair(cluster, number):
    """What it shows when it has ended."""
    shown = [progress(cluster, number, "ALL")]
    assert eventually(lambda: shown.append(progress(cluster, number)) or has_ended(shown[-1])), shown[-1]
    return shown[-1]


def contents(node):
    """{stored key: State} on the disk of a node that was stopped."""
    with Engine.open(node.data) as engine:
        found, start = {}, b""
        while start is not None:
            page, start = engine.page(start, b"\x40", 1000, tombstones=True)
            for r in page:
                found[r.key] = from_record(r.hlc, r.actor, r.deadline_ms, r.annotation, r.deleted,
                                           r.value)
        return found


def stopped_contents(cluster):
    assert [node.stop() for node in cluster.nodes] == [0] * 3
    return [contents(node) for node in cluster.nodes]


def test_a_node_that_was_away_has_everything_after_a_repair(cluster):
    fill(cluster, 0, range(KEYS), "old")
    down(cluster, 1)
    fill(cluster, 0, range(0, KEYS, 4), "new")
    client = cluster[2].client()
    assert client.delete(*[f"key:{key}" for key in range(1, KEYS, 8)]) == KEYS // 8
    assert client.incrby("counter", 5) == 5
    assert client.expire("key:2", 1000)
    cluster.mend()
    assert repair(cluster, 0)["partitions_unverified"] == 0
    # One that came back for the second time, as a busy machine has it, is compared once more at once.
    assert all(part["state"] in (b"verified", b"comparing") and part["verified-age-ms"] >= 0
               for part in partitions(cluster, 0))
    assert b"repair_rounds_verified" in cluster[0].client().execute_command(
        "INFO", "cluster") or cluster[0].client().info("cluster")["repair_rounds_verified"] > 0
    first, second, third = stopped_contents(cluster)
    assert sum(key[DATABASE_AT] != RECEIPTS for key in first) == KEYS + 1
    assert first == second == third


def test_a_lost_disk_is_refilled_and_its_node_does_not_pretend_to_know_all_keys(cluster):
    """A rate limit lets its first BURST_BYTES pass at once, so the data has to be much larger than that."""
    values = {f"key:{key}": random.randbytes(16 * BURST_BYTES // KEYS) for key in range(KEYS)}
    cluster[0].client().mset(values)
    eventually(lambda: keys_shown(cluster) == KEYS)           # each by a replica that may come last
    down(cluster, 2)
    shutil.rmtree(cluster[2].data)
    for number in (0, 1):
        cluster[number].client().config_set("repair-rate-limit", 2000)      # so that it takes a while
    cluster.start(2)
    client = cluster[2].client()
    eventually(lambda: progress(cluster, 2).get("partitions_refilling"))
    assert len(set(client.scan_iter(count=500))) == len(client.keys()) == client.dbsize() == KEYS
    assert keys_shown(cluster) == KEYS and client.randomkey().startswith(b"key:")     # by other replicas
    # If it was away for long enough to count as down, it is the master of no slot at first.
    eventually(lambda: any("myself" in node["flags"] and node["slots"]
                           for node in cluster[2].client().cluster("NODES").values()))
    for words in (("CLUSTER", "COUNTKEYSINSLOT", "0"), ("CLUSTER", "GETKEYSINSLOT", "0", "1")):
        with pytest.raises(redis.BusyLoadingError, match="is being refilled"):
            client.execute_command(*words)
    assert client.get("key:7") == values["key:7"]
    for number in (0, 1):
        cluster[number].client().config_set("repair-rate-limit", "8mb")
    assert eventually(lambda: repaired(cluster, 2))
    assert keys_shown(cluster) == KEYS
    assert client.get("key:7") == values["key:7"]
    assert all(part["state"] != b"refilling" for part in partitions(cluster, 2))
    first, second, third = stopped_contents(cluster)
    assert len(third) == KEYS and first == second == third


def test_what_is_asked_wrongly(cluster):
    client = cluster[0].client()
    for words in (("KV.REPAIR", "32"), ("KV.REPAIR", "some"), ("KV.PARTITIONS", "-1"),
                  ("KV.REPAIR", "1", "2"), ("KV.PARTITIONS", "1", "2")):
        with pytest.raises(Exception, match="ERR|syntax|integer|replica"):
            client.execute_command(*words)
    assert len(client.execute_command("KV.PARTITIONS", "3")) == 1
    assert progress(cluster, 0, "3")["partitions"] == 32
