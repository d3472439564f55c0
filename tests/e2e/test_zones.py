"""Three real nodes, each in a zone of its own, behave as three neighbours."""

from concurrent.futures import ThreadPoolExecutor

import redis

from resp_kv.cli.asking import Connection
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually
from tests.e2e.tools.test_doctor import doctor


def check_one_redis(nodes):
    client, worker = (node.client(db=1) for node in nodes)
    assert client.pipeline().set("a", 1).flushdb().set("b", 1).keys().execute()[-1] == [b"b"]
    with ThreadPoolExecutor() as pool:
        popped = pool.submit(worker.blpop, "q", 0)
        eventually(lambda: worker.info("clients")["blocked_clients"])
        worker.lpop("q")                   # it follows the BLPOP to the leader
        overtaking = client.pipeline(transaction=False).rpush("q", "first", "second").lpop("q").execute()[-1]
        assert (popped.result()[1], overtaking) == (b"first", b"second")


def test_three_zones(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS, dcs="abc") as cluster:
        check_one_redis(cluster.nodes[:2])
        with redis.RedisCluster(cluster[0].host, cluster[0].port) as follower:
            assert {node.port for node in follower.get_primaries()} == {cluster[0].cluster_client_port}
            follower.mset_nonatomic({f"k{number}": 1 for number in range(30)})
            assert follower.dbsize(target_nodes=follower.PRIMARIES) == len(list(follower.scan_iter())) == 30

        assert "mixed use" not in "".join(doctor(cluster[0].port))
        cluster[2].client(db=1).execute_command("KV.SET", "k", "v", "LEVEL", "LOCAL_QUORUM")
        findings, _ = doctor(cluster[0].port)
        assert "database 1 is in mixed use" in findings and "local log of c" in findings

        with Connection(f"127.0.0.1:{cluster[0].port}", None, 30) as connection:
            first = connection.ask("KV.LEADERS")[1]["replicas"][0]
        next(node for node in cluster.nodes if first.endswith(f":{node.port}")).kill()
        check_one_redis(cluster.running())
