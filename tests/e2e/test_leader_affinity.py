"""Real nodes agree on the favoured node, and go on without it."""

from tests.e2e.cluster import Cluster
from tests.e2e.server import eventually

KEYS = 1000


def count_up(client):
    pipeline = client.pipeline(transaction=False)
    for number in range(KEYS):
        pipeline.incr(f"n:{number}")
    return set(pipeline.execute())


def test_the_node_with_the_clients_leads_everything_until_it_dies(tmp_path):
    with Cluster(tmp_path, "--leader-affinity-rate", "100") as cluster:
        first, second, third = clients = cluster.clients()
        assert [client.info("cluster")["favoured_node_changes"] for client in clients] == [0] * 3
        eventually(lambda: count_up(first) and second.info("cluster")["favoured_node"] != "none")
        [count] = count_up(first)
        assert second.info("cluster")["favoured_node"].endswith(f":{cluster[0].port}")
        # A majority elects, so a former leader may hear of it after the commands have been answered.
        eventually(lambda: [each.info("cluster")["commit_logs_led"] for each in (second, third)] == [0, 0])
        cluster.kill(0)
        cluster.wait_for_loss(0)
        assert count_up(second) == {count + 1}
        for client in clients:
            client.close()
