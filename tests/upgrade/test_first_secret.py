"""A cluster of the release before, with a password and no secret, gains one while it serves."""

import pytest

from tests.e2e import bus, forking
from tests.e2e.cluster import SECRET
from tests.e2e.server import ROOT
from tests.upgrade.releases import InstalledCluster

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]


class PasswordCluster(InstalledCluster):
    """Its nodes read their secrets from one file."""

    def make_node(self, place, number, options):
        node = super().make_node(place, number, options)
        at = node.options.index("--cluster-secret")
        node.options = node.options[:at] + node.options[at + 2:]
        command, client = node.command, node.client

        def with_file():
            words = command()
            words.insert(words.index("serve") + 1, self.folder / "node.conf")
            return words

        node.command, node.client = with_file, lambda: client(password="word")
        return node

    def restart_with(self, lines):
        (self.folder / "node.conf").write_text(f"requirepass word\n{lines}")
        return forking.run("cluster", "restart", "--at", self[0].address, timeout=280)


def test_the_first_secret_comes_node_by_node(tmp_path, monkeypatch):
    monkeypatch.setenv("REDISCLI_AUTH", "word")
    (tmp_path / "node.conf").write_text("requirepass word\n")
    with PasswordCluster(tmp_path, "--cluster-partitions", "4") as cluster:
        cluster[0].client().set("kept", "1")
        for number in range(3):
            cluster.install(number, ROOT)
        for lines in "", f'cluster-secret "{SECRET}"':
            done = cluster.restart_with(lines)
            assert done.returncode == 1 and "keeps running" in done.stderr and "none" in done.stderr
        for old in "none", '""':
            done = cluster.restart_with(f'cluster-secret "{SECRET}"\ncluster-old-secret {old}')
            assert done.stdout.count("is back") == 3, done.stdout + done.stderr
        assert not any("secret differs" in node.log for node in cluster.nodes)
        for node in cluster.nodes:
            assert node.client().get("kept") == b"1"
            with bus.Caller(node.port) as caller:
                assert caller.greet("", "e" * 40) == ("E", "the cluster-secret differs")
