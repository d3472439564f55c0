"""The tools find the TLS ports of a cluster while it is upgraded, although 0.4.0 announces none."""

import pytest

from tests.e2e.certificates import needs_openssl, tls_options
from tests.e2e.server import ROOT
from tests.e2e.tools.site import lasting_certificates, run, tls_variables
from tests.e2e.two_servers import free_port
from tests.upgrade.releases import BEFORE_VERSION_4, InstalledCluster

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800), needs_openssl]


def test_old_and_new_nodes_with_both_ports(tmp_path, monkeypatch):
    def check():
        for node in cluster.nodes[:2]:
            at = f"127.0.0.1:{node.port + 3}"
            code, said = run("scrub", "--at", at)
            assert code == 0 and "on 3 nodes" in said, said
            code, said = run("export", tmp_path / "dump.rdb", "--from", f"rediss://{at}/0")
            assert code == 0 and "30 keys" in said, said

    folder, first = lasting_certificates(tmp_path), free_port(6)
    cluster = InstalledCluster(tmp_path, "--cluster-partitions", "8", *tls_options(folder),
                               release=BEFORE_VERSION_4)
    for port, node in enumerate(cluster.nodes, first):
        node.options += ("--cluster-port", str(node.port + 10_000), "--tls-port", str(port + 3))
        node.port = port
    with cluster:
        clients = cluster.clients()
        for number in range(30):
            clients[0].set(number, 1)
        cluster.catch_up()
        for name, value in tls_variables(folder).items():
            monkeypatch.setenv(name, value)
        check()
        assert cluster[0].stop() == 0
        cluster.install(0, ROOT)
        cluster.start(0)
        for client in cluster.clients():
            client.config_set("requirepass", "word")       # now the plain ports tell nothing
        monkeypatch.setenv("REDISCLI_AUTH", "word")
        check()
