"""A seed stands for the node that answers there, however it is spelt.

The resolver reads `127.1` as the loopback address and ignores case, so `localhost` has further spellings on
every machine.
"""

import shutil

import pytest
import redis

from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.cluster import FEW_PARTITIONS, SMALL, Cluster, accepted, reached_by
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port

COPIED = "was a data directory copied?"


def seeds(nodes, *hosts):
    """Return the option that names each node by each of these hosts."""
    return "--cluster-seeds", " ".join(f"{host}:{node.port + 10_000}" for node in nodes for host in hosts)


def unstarted(folder, *options, nodes=3):
    return Cluster(folder, *FEW_PARTITIONS, *options, nodes=nodes, start=False)


def members(node):
    return len(node.client().execute_command("KV.NODES"))


def form(cluster):
    for node in cluster.nodes:
        if node not in cluster.running():
            node.start(wait=False)
    for node in cluster.nodes:
        node.wait_until_up()
    for client in cluster.clients():
        eventually(lambda client=client: len(accepted(lambda: reached_by(client)) or ()) == len(cluster))
    first, last = cluster[0].client(), cluster[-1].client()
    eventually(lambda: accepted(lambda: first.set("greeting", "hello")))
    assert eventually(lambda: accepted(lambda: last.get("greeting"))) == b"hello"
    assert [members(node) for node in cluster.nodes] == [len(cluster)] * len(cluster)
    assert not any(COPIED in node.log or "Traceback" in node.log for node in cluster.nodes), cluster.logs


def test_founders_a_restart_and_a_joiner(tmp_path):
    with unstarted(tmp_path) as cluster:
        for node in cluster.nodes:
            node.options += seeds(cluster.nodes, "localhost")
        form(cluster)
        assert "other cluster-seeds" not in cluster.logs
        cluster.kill(0)
        cluster.nodes.append(cluster.newcomer("joiner"))
        cluster[3].options += seeds(cluster.nodes, "localhost")
        form(cluster)


@needs_openssl
@pytest.mark.long
def test_with_tls(tmp_path):
    tls = tls_options(make_certificates(tmp_path))
    with unstarted(tmp_path, "--tls-cluster", "yes", *tls, nodes=2) as cluster:
        for node in cluster.nodes:
            node.options += seeds(cluster.nodes, "localhost")
        form(cluster)


def test_a_single_seed_founds_alone_and_the_others_join(tmp_path):
    with unstarted(tmp_path, nodes=2) as cluster:
        for node in cluster.nodes:
            node.options += seeds(cluster.nodes[:1], "localhost")
        form(cluster)
        assert "other cluster-seeds" not in cluster.logs


def test_clients_of_a_node_that_is_its_only_seed_wait_for_the_founding(make_node):
    port = free_port()
    node = make_node(*SMALL, *FEW_PARTITIONS, "--cluster-enabled", "yes", "--cluster-port", str(port),
                     "--cluster-seeds", f"localhost:{port}")
    assert node.client().set("greeting", "hello")


def test_a_copied_folder_is_still_caught(tmp_path):
    with unstarted(tmp_path, nodes=2) as cluster:
        for node in cluster.nodes:
            node.options += seeds(cluster.nodes, "localhost")
        cluster[0].start()
        assert cluster[0].stop() == 0
        shutil.copytree(cluster[0].data, cluster[1].data)
        for node in cluster.nodes:
            node.start()
        eventually(lambda: all(COPIED in node.log for node in cluster.nodes))
        for node in cluster.nodes:
            with pytest.raises(redis.ResponseError, match="not formed yet"):
                node.client().set("greeting", "hello")
