"""The release before this one, built from the repository's history, and nodes that can run either."""

import sys
from functools import cache

from benchmarks.server.revisions import REPOSITORY, check_origin, git, tree
from resp_kv.cli.running import restart
from tests.e2e.cluster import Cluster, accepted, reached_by
from tests.e2e.server import ROOT

BEFORE = "0.2.0"
FOLDER = ROOT / "build" / "releases"


@cache
def built(version):
    """Return the folder of the commit that first had this version. The first call compiles it."""
    commits = git(REPOSITORY, "log", "--format=%H", f'-S__version__ = "{version}"', "--",
                  "resp_kv/__init__.py").split()
    assert commits, f"the history has no release {version}: fetch all of it (git fetch --unshallow)"
    return tree(FOLDER, commits[-1])


class InstalledCluster(Cluster):
    """Each node runs whatever is installed for it when it starts, at first the release before."""

    def make_node(self, place, number, options):
        node = super().make_node(place, number, options)
        node.name, node.address = f"node {number}", f"{node.host}:{node.port}"
        node.program = place / "program"
        node.program.symlink_to(built(BEFORE))
        node.command = lambda: ["env", f"PYTHONPATH={node.program}", sys.executable, "-P", "-m", "resp_kv",
                                "serve", "--port", str(node.port), "--dir", str(node.data), *node.options]
        return node

    def is_settled(self, client, state):
        """Standalone nodes refuse CLUSTER INFO."""
        running = {node.port for node in self.running()}
        return accepted(lambda: reached_by(client) >= running and client.execute_command("KV.GET", ""))

    def install(self, number, checkout):
        self[number].program.unlink()
        self[number].program.symlink_to(checkout)

    def restart(self, number):
        """Do for one node what `resp-kv cluster restart` does for each."""
        self.wait_until_well(number - 1)
        restart.restart_one(self[number].address, "")
        restart.wait_until_let_in(self[number].address, "")
        check_origin(self[number], self[number].program)

    def wait_until_well(self, asked=0):
        restart.wait_until_well(self[asked].address, "", as_json=False)
