"""Real nodes whose syncs suddenly take half a second."""

from concurrent.futures import ThreadPoolExecutor

from tests.e2e.bad_disk import OnBadDisks
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually

ROUNDS = 2


class ClusterOnBadDisks(OnBadDisks, Cluster):
    pass


def write(client):
    for _ in range(ROUNDS):
        client.incr("n")
        client.set("{n}plain", "v")


def test_no_command_fails_and_no_election_begins(tmp_path):
    def elections():
        return sum(client.info("cluster")["commit_log_elections"] for client in cluster.clients())

    with ClusterOnBadDisks(tmp_path, *FEW_PARTITIONS, "--appendfsync", "always") as cluster:
        clients = [node.client(db=database) for node in cluster.nodes for database in (0, 1)]
        for client in cluster.clients():
            eventually(lambda client=client: not client.info("cluster")["partitions_behind"])
        for client in clients:
            write(client)
        before = elections()
        for node in cluster.nodes:
            node.disk.delay("sync", ms=500)
        with ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(write, clients))
        for node in cluster.nodes:
            node.disk.mend()
        assert elections() == before
        assert [int(client.get("n")) for client in clients] == [6 * ROUNDS] * 6
