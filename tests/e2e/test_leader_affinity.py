"""Real nodes agree on the favoured node, and go on without it."""

import itertools

from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually

KEYS = 1000


def count_up(client):
    pipeline = client.pipeline(transaction=False)
    for number in range(KEYS):
        pipeline.incr(f"n:{number}")
    return set(pipeline.execute())


def test_the_node_with_the_clients_leads_everything_until_it_dies(tmp_path):
    def leads_alone():
        """Only a command moves a leader, and a former one may hear of that after the reply."""
        assert count_up(first) == {next(rounds)}
        shown = [client.info("cluster") for client in (second, third)]
        favoured = {info["favoured_node"] for info in shown}
        assert favoured <= {"none", f"127.0.0.1:{cluster[0].port}"}
        return "none" not in favoured and not any(info["commit_logs_led"] for info in shown)

    rounds = itertools.count(1)
    with Cluster(tmp_path, *FEW_PARTITIONS, "--leader-affinity-rate", "100") as cluster:
        first, second, third = clients = cluster.clients()
        assert [client.info("cluster")["favoured_node_changes"] for client in clients] == [0] * 3
        eventually(leads_alone)
        cluster.kill(0)
        cluster.wait_for_loss(0)
        assert count_up(second) == {next(rounds)}
        for client in clients:
            client.close()
