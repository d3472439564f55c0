"""redis-py's client-side caching, which it allows only with Redis 7.4 or later."""

import pytest
from redis.cache import CacheConfig

from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually

pytestmark = pytest.mark.slow


def check_cache(reading, writing, db, catch_up=lambda: None):
    def gets():
        return reading.client().info("commandstats")["cmdstat_get"]["calls"]

    reader, writer = reading.client(db=db, protocol=3, cache_config=CacheConfig()), writing.client(db=db)
    writer.set("key", "old")
    writer.hset("hash", "field", "old")
    catch_up()                             # a replica that stores the SET after the read would invalidate it
    assert reader.get("key") == reader.hget("hash", "field") == b"old"
    before = gets()
    assert [reader.get("key") for _ in range(10)] == [b"old"] * 10 and gets() == before
    writer.set("key", "new")
    writer.hset("hash", "field", "new")
    eventually(lambda: reader.get("key") == reader.hget("hash", "field") == b"new")
    writer.execute_command("MSETEX", 1, "key", "brief", "PX", 200)
    eventually(lambda: reader.get("key") is None)
    writer.flushdb()
    eventually(lambda: reader.hget("hash", "field") is None)


def test_on_one_node(make_node):
    node = make_node()
    check_cache(node, node, 0)


def test_on_three_nodes(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS) as cluster:
        for db in 0, 1:
            check_cache(cluster[db], cluster[2], db, cluster.catch_up)
