"""Raising the version of a running cluster, and replacing its secret, which waits for that.

tests/upgrade does the same with the real release before."""

import json
import sys
from functools import partial

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from resp_kv import __version__
from resp_kv.shell.cluster.handshake import Identity
from tests.e2e import bus, forking
from tests.e2e.cluster import SECRET, SMALL, Cluster
from tests.e2e.counters import STEPS, UNHARMED, Counters
from tests.e2e.server import eventually

pytestmark = pytest.mark.slow
NEW_SECRET = "the next secret, as long as it must be"


class ConfiguredCluster(Cluster):
    """Its nodes read their secrets from one file."""

    def make_node(self, place, number, options):
        node = super().make_node(place, number, options)
        node.options = (*SMALL, "--cluster-enabled", "yes", "--node-server", f"server-{number}", *options)
        node.command = lambda: [sys.executable, "-m", "resp_kv", "serve", str(self.folder / "node.conf"),
                                "--port", str(node.port), "--dir", str(node.data), *node.options]
        return node

    def use_secrets(self, secret, old=""):
        (self.folder / "node.conf").write_text(f'cluster-secret "{secret}"\ncluster-old-secret "{old}"\n')

    def tool(self, *words):
        return forking.run(*words, "--at", f"127.0.0.1:{self[0].port}", timeout=280)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = ConfiguredCluster(tmp_path_factory.mktemp("version"), "--cluster-partitions", "4",
                             "--cluster-version", str(OLDEST))
    made.use_secrets(SECRET)
    with made:
        yield made


def greeting_of(cluster, secret=SECRET):
    with bus.Caller(cluster[0].port) as caller:
        return caller.greet(secret, "e" * 40)


def test_the_version_is_raised_while_clients_go_on(cluster, monkeypatch):
    monkeypatch.setattr(bus, "Identity", partial(Identity, newest=OLDEST))
    assert greeting_of(cluster)[0] == "J"
    shown = json.loads(cluster.tool("status", "--json").stdout)
    assert shown["cluster_version"] == OLDEST and "resp-kv cluster upgrade --at" in shown["next_step"]
    assert [node["version"] for node in shown["nodes"]] == [__version__] * 3

    clients = [node.client(db=number % 2) for node in cluster.nodes for number in range(2)]
    with Counters(clients, "n", tuple(STEPS), 0.01) as counters:
        assert counters.go_on(3)
        assert f"the cluster version is now {NEWEST}" in cluster.tool("cluster", "upgrade").stdout
        assert counters.go_on(3)
    assert counters.harm() == UNHARMED
    for node in cluster.nodes:
        assert (node.data / "cluster-version").read_text() == f"{NEWEST}\n"
        eventually(lambda node=node: node.client().info("cluster")["cluster_version"] == NEWEST)
    assert f"cluster version {NEWEST}\n" in cluster.tool("status").stdout
    assert "already" in cluster.tool("cluster", "upgrade").stdout
    kind, sentence = greeting_of(cluster)
    assert kind == "E" and f"cluster version {NEWEST} is needed, and node eeeeeeee" in sentence


def test_a_node_does_not_restart_with_a_secret_that_would_cut_it_off(cluster):
    cluster.use_secrets(NEW_SECRET)
    done = cluster.tool("cluster", "restart")
    assert done.returncode == 1 and "keeps running" in done.stderr and "cluster-old-secret" in done.stderr
    assert "is back" not in done.stdout and not any("starting again" in node.log for node in cluster.nodes)


@pytest.mark.long
def test_the_secret_is_replaced_node_by_node(cluster):
    assert cluster.tool("cluster", "upgrade").returncode == 0
    cluster.use_secrets(NEW_SECRET, old=SECRET)
    done = cluster.tool("cluster", "restart")
    assert done.stdout.count("is back") == 3, done.stdout + done.stderr
    assert "remove cluster-old-secret" in cluster.tool("doctor").stdout
    assert SECRET not in str(cluster[0].client().config_get("*"))

    cluster.use_secrets(NEW_SECRET)
    cluster[0].restart()
    cluster.wait_for("ok")
    assert not any("secret differs" in node.log for node in cluster.nodes)
    assert cluster[0].client().execute_command("KV.GET", "", "LEVEL", "ALL")
    assert greeting_of(cluster) == ("E", "the cluster-secret differs")
