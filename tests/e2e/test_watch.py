"""WATCH of a missing key while a single node purges tombstones. tests/sim/watches has clusters."""

import os

import redis

from tests.e2e.server import eventually

BALLAST_BYTES = 3_000_000


def watch(client, key):
    pipeline = client.pipeline()
    pipeline.watch(key)
    return pipeline


def runs(pipeline):
    pipeline.multi()
    pipeline.ping()
    try:
        return pipeline.execute() == [True]
    except redis.WatchError:
        return False


def test_on_a_single_node(node):
    """The ballast makes the tables worth rewriting, and shows when they have been."""
    client = node.client()
    client.set("deleted", os.urandom(BALLAST_BYTES))
    client.save()
    client.delete("deleted")
    watches = {key: watch(node.client(), key) for key in ("visited", "deleted", "untouched")}
    client.set("visited", 1)
    client.delete("visited")
    client.set("ballast", os.urandom(BALLAST_BYTES))
    client.save()
    client.delete("ballast")
    client.save()
    eventually(lambda: client.info("engine")["table_bytes"] < BALLAST_BYTES, seconds=120)
    assert [key for key, pipeline in watches.items() if not runs(pipeline)] == ["visited"]
