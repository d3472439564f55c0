"""WAITAOF on real nodes of which one is lost."""

import pytest

from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted
from tests.e2e.server import eventually


@pytest.mark.parametrize("fault", ["kill", pytest.param("freeze", marks=pytest.mark.long)])
def test_the_two_remaining_nodes_count(tmp_path, fault):
    with Cluster(tmp_path, *FEW_PARTITIONS) as cluster:
        client = cluster[0].client(single_connection_client=True)
        for number in range(200):
            client.set(f"key:{number}", number)
        getattr(cluster, fault)(2)
        assert client.execute_command("WAITAOF", 1, 1, 0) == [1, 1]
        cluster.wait_for_loss(2)
        eventually(lambda: accepted(lambda: client.incr("counter")))
        assert client.execute_command("WAITAOF", 1, 1, 0) == [1, 1]
        assert client.execute_command("WAITAOF", 1, 2, 200)[1] <= 1
        cluster.kill(0)
        alone = cluster[1].client(single_connection_client=True)
        alone.execute_command("KV.CONSISTENCY", "READ", "ONE")
        eventually(lambda: accepted(lambda: alone.get("counter")))
        assert [int(alone.get(f"key:{number}")) for number in range(200)] == list(range(200))
