"""One node leads both logs of a partition, and neither hides what the other has yet to decide."""

from types import SimpleNamespace
from unittest.mock import patch

import pytest

from cluster.placement.keys import stored_key
from resp_kv.commands.cluster import servers
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated
from tests.sim.costs.test_shared_reads import connect

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("covering", [("SREM", "k", "local"), ("SADD", "k", *range(100))])
def test_an_undecided_addition_outlives_a_local_command_that_empties_or_rewrites_its_key(covering):
    with simulated("aabb", 2) as cluster:
        leader = cluster.replicas_of("k")[0]
        client, local = cluster.connect(leader), connect(cluster, leader, "LOCAL_QUORUM", "LOCAL_QUORUM")
        cluster.load([client], lambda _: [("SREM", "k", "late"), ("SETNX", "{k}n", 0)], 500, 50)
        long_links = [(one, other) for one in range(4) for other in range(4) if one // 2 != other // 2]
        cluster.network.block(long_links, 1)
        with pytest.raises(ReplyError, match="unknown|may still"):
            client.pipeline(("MULTI",), ("SADD", "k", "late"), ("INCR", "{k}n"), ("EXEC",))
        local.call("SADD", "k", "local")
        local.call(*covering)
        cluster.network.block(long_links, -1)
        cluster.wait_ms(2000)
        replies = client.pipeline(("MULTI",), ("SISMEMBER", "k", "late"), ("GET", "{k}n"), ("EXEC",))
        assert replies == [1, b"1"]


def test_a_version_of_the_local_log_is_shown_with_the_id_of_its_node():
    with simulated("aabb", 2) as cluster:
        leader = cluster.replicas_of("k")[0]
        connect(cluster, leader, "LOCAL_QUORUM", "LOCAL_QUORUM").call("INCR", "k")
        version = cluster.machines[leader].node.store.fetch_version(stored_key(0, b"k"))
        ids = [member.node_id for member in cluster.members]
        with patch.object(servers, "lines", return_value=[SimpleNamespace(id=one) for one in ids]):
            assert servers.server_of(None, version.actor) == ids[leader]
            assert servers.dot_words(None, version.hlc, version.actor)[1].startswith(ids[leader][:8])
