"""One node or a cluster, which keeps its addresses and settings while its data folders are exchanged."""

import os
import subprocess
from pathlib import Path

from tests.e2e import forking
from tests.e2e.following.harness import three_nodes
from tests.e2e.round_trips.observing import DATABASES, ask, snapshot
from tests.e2e.server import Node, eventually

KINDS = ("node", "cluster", "standalone")
OPTIONS = ("--maxmemory", "256mb", "--log-keep-bytes", "1gb", "--databases", str(len(DATABASES)))
TOOL_TIMEOUT_S = 600
# `python -m` prefers the package in its working directory.
BUILD = os.environ.get("ROUND_TRIPS_BUILD")
IN_BUILD = ("env", "-C", os.path.abspath(BUILD)) if BUILD else ()
assert not BUILD or Path(BUILD, "resp_kv", "__main__.py").exists(), f"{BUILD} is no clone of resp-kv"


class Deployment:
    """`running` names the data folders that the nodes are running on, if they are."""

    def __init__(self, kind, folder):
        self.folder, self.running, self.cluster = folder, None, None
        if kind == "node":
            self.nodes = [Node(folder, *OPTIONS)]
        else:
            self.cluster = three_nodes(folder, kind, *OPTIONS)
            self.nodes = self.cluster.nodes
        for node in self.nodes:
            node.inside = IN_BUILD
        self.address = address_of(self.nodes[0])
        self.url = f"redis://{self.address}"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def run_on(self, name):
        if name == self.running:
            return
        self.kill()
        for node in self.nodes:
            node.data = node.folder / name
            node.start(wait=False)
        for node in self.nodes:
            node.wait_until_up()
        if self.cluster:
            self.cluster.wait_for("ok")
        self.running = name

    def run_empty(self):
        self.run_on("copy")
        ask(self.link(), "FLUSHALL")
        ask(self.link(), "FUNCTION", "FLUSH")

    def run_restored(self, name, *words):
        """Put a backup back in place. `words` are for `resp-kv restore`, and begin with the backups."""
        self.kill()
        for node in self.nodes:
            self.tool("restore", *words, node.folder / name, "--node", address_of(node))
        self.run_on(name)
        if self.cluster:
            eventually(lambda: all(node.client().info("cluster").get("repair_partitions_refilling") == 0
                                   for node in self.nodes))

    def kill(self):
        self.running = None
        (self.cluster or self.nodes[0]).__exit__()

    def stop(self):
        self.running = None
        for node in self.nodes:
            assert node.stop() == 0, node.log[-3000:]

    def link(self):
        return self.nodes[0].link()

    def snapshot(self, databases=DATABASES):
        if self.cluster:
            self.cluster.catch_up()        # in a spread database any replica may list a key
        return snapshot(self.link(), databases)

    def export(self):
        path = self.folder / "export.rdb"
        self.tool("export", path, "--from", self.url)
        return path

    def sync(self):
        path, link = self.folder / "sync.rdb", self.link()
        link.send([[b"SYNC"]])
        line = next(line for line in link.stream if line.strip())
        assert line.startswith(b"$"), line
        path.write_bytes(link.stream.read(int(line[1:])))
        return path

    def tool(self, *words):
        if BUILD:
            done = subprocess.run([*IN_BUILD, *forking.PROGRAM, *words], capture_output=True, text=True,
                                  timeout=TOOL_TIMEOUT_S, check=False)
        else:
            done = forking.run(*words, timeout=TOOL_TIMEOUT_S)
        assert done.returncode == 0, f"resp-kv {words[0]}: {done.stderr[-2000:]}{done.stdout[-2000:]}"


def address_of(node):
    return f"{node.host}:{node.port}"
