"""The caches of release 0.6.0 and later have evicted keys (cache.py). They stay gone, and others follow."""

import pytest

from cluster.placement.keys import HINTS_FIRST
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.released import cache
from tests.e2e.released.contents import differences, live_keys
from tests.e2e.released.make_fixtures import Writer
from tests.e2e.released.release import ReleaseCluster, ReleaseNode, ask
from tests.e2e.released.test_released_data import (
    OPTIONS,
    TODAY,
    WITH_CACHES,
    assert_whole,
    hints_of,
    unpack,
    use_ports,
)
from tests.e2e.server import eventually
from tests.e2e.test_marker_copies import records_in

pytestmark = pytest.mark.parametrize("release", WITH_CACHES)
KEYS = cache.STRINGS + len(cache.FIELDS)   # with each prefix, in each cache


def keys_with(prefix, expected):
    return [[key for key in live_keys(expected["end"])[database] if key.startswith(prefix)]
            for database in cache.CACHES]


@pytest.mark.parametrize("name", ["cache-one-node", "cache-three-nodes"])
def test_the_keys_with_a_ttl_were_evicted(release, name, tmp_path):
    expected = unpack(release, name, tmp_path)
    assert expected["evicted_keys"] >= len(cache.CACHES) * KEYS
    for prefix, count in ("evicted", 0), ("kept", KEYS), ("later", KEYS):
        assert list(map(len, keys_with(prefix, expected))) == [count] * len(cache.CACHES)


def test_two_nodes_have_deletions_where_the_third_has_the_evicted_values(release, tmp_path):
    unpack(release, "cache-three-nodes", tmp_path)
    *present, absent = [{record.key: b"value of" in (record.value or b"")
                         for record in records_in(tmp_path / f"node{number}/data", 0, HINTS_FIRST)
                         if record.key.rpartition(b"evicted:")[2].isdigit() and b"evicted:" in record.key}
                        for number in range(3)]
    assert len(absent) == len(cache.CACHES) * cache.STRINGS and all(absent.values())
    assert present == [dict.fromkeys(absent, False)] * 2


def test_a_single_cache_opens_whole(release, tmp_path):
    expected = unpack(release, "cache-one-node", tmp_path)
    TODAY.tool("check", tmp_path / "node0/data")
    with ReleaseNode(TODAY, tmp_path / "node0", *cache.EVICTING) as node:
        assert_whole(node, expected["end"])


@pytest.mark.long
def test_it_goes_on_evicting(release, tmp_path):
    expected = unpack(release, "cache-one-node", tmp_path)
    with ReleaseNode(TODAY, tmp_path / "node0", *cache.EVICTING) as node:
        cache.evict(Writer(node), keys_with("later", expected)[0])
        for database, kept in zip(cache.CACHES, keys_with("kept", expected), strict=True):
            assert sorted(node.client(db=database, decode_responses=True).keys()) == kept


def test_the_absent_node_brings_no_evicted_key_back(release, tmp_path):
    expected = unpack(release, "cache-three-nodes", tmp_path)
    cluster = ReleaseCluster(TODAY, tmp_path, *OPTIONS, *cache.EVICTING, *FEW_PARTITIONS, start=False)
    use_ports(cluster)
    with cluster:
        cluster.mend()
        eventually(lambda: not hints_of(cluster, "count"))
        for node in cluster.nodes:
            link = node.link()
            ask(link, "KV.CONSISTENCY", "READ", "ONE")
            eventually(lambda link=link: not differences(link, expected["end"]))
        assert_whole(cluster[2], expected["end"])
