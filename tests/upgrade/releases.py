"""The release before, built from the repository's history, and nodes that can run it or today's code.

`python -m tests.upgrade.releases` builds it, so that tests which run side by side find it ready.
A release never changes, so its build is kept in the user's cache, where all clones find it.
"""

import fcntl
import hashlib
import os
import subprocess
import sys
from contextlib import suppress
from functools import cache
from importlib import metadata
from pathlib import Path

import pytest
import redis

from benchmarks.server.revisions import check_origin, tree
from resp_kv.cli.running import restart
from tests.e2e.cluster import Cluster, reached_by
from tests.e2e.released.release import RELEASES, VERSIONS
from tests.e2e.server import ROOT

COMMITS = {version: commit for commit, version in VERSIONS.items()}
BEFORE = VERSIONS[RELEASES[-1]]
COMPILER_VARIABLES = ("CC", "CFLAGS", "CPPFLAGS", "LDFLAGS", "LDSHARED")
UNOPTIMIZED = Path(__file__).with_name("unoptimized")


def is_in_history(release):
    found = subprocess.run(["git", "cat-file", "-e", COMMITS[release]], cwd=ROOT, capture_output=True)
    return found.returncode == 0


@cache
def checkout_of(release):
    """Return the folder of a release. The first call compiles it."""
    if not is_in_history(release):
        pytest.skip(f"release {release} is built from commit {COMMITS[release]}: git fetch --unshallow")
    folder = builds_folder()
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / f"{release}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)   # several workers of a test run may ask at once
        return tree(folder, COMMITS[release], build_environment())


def builds_folder():
    """Return the folder for builds with this Python, this Cython and these flags. It lies in the clone if the
    user's cache cannot be written."""
    tools = [sys.version, metadata.version("Cython"), *map(os.environ.get, COMPILER_VARIABLES)]
    name = hashlib.sha256(repr(tools).encode()).hexdigest()[:12]
    with suppress(OSError, RuntimeError):  # the latter for a user without a home
        shared = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "resp-kv", "releases")
        shared.mkdir(parents=True, exist_ok=True)
        if os.access(shared, os.W_OK):
            return shared.resolve() / name
    return ROOT / "build" / "releases" / name


def build_environment():
    """Few of its modules are in the caches of today's build, because a changed .pxd file reaches most. And
    optimizing them would take longer than its tests do."""
    return os.environ | {"CC": f'"{UNOPTIMIZED}" {os.environ.get("CC", "cc")}'}


def run_tool(release, *words):
    """Run a tool of a release, which has to succeed."""
    done = subprocess.run([sys.executable, "-P", "-m", "resp_kv", *words], capture_output=True, text=True,
                          env=os.environ | {"PYTHONPATH": str(checkout_of(release))})
    assert done.returncode == 0, done.stdout + done.stderr


class InstalledCluster(Cluster):
    """Each node runs whatever is installed for it when it starts, at first the release before."""

    def make_node(self, place, number, options):
        node = super().make_node(place, number, options)
        node.name, node.address = f"node {number}", f"{node.host}:{node.port}"
        node.program = place / "program"
        node.program.symlink_to(checkout_of(BEFORE))
        node.command = lambda *more: [
            *node.inside, "env", f"PYTHONPATH={node.program}", sys.executable, "-P", "-m", "resp_kv", "serve",
            "--port", str(node.port), "--dir", str(node.data), *node.options, *more]
        return node

    def is_settled(self, client, state):
        """Standalone nodes refuse CLUSTER INFO."""
        running = {node.port for node in self.running()}
        with suppress(redis.RedisError):       # also of a node that still waits to raise its folder
            return reached_by(client) >= running and client.execute_command("KV.GET", "")
        return False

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


if __name__ == "__main__" and is_in_history(BEFORE):
    checkout_of(BEFORE)
