"""A cluster of any built tree, whose nodes reach each other through a Tap."""

from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from benchmarks.nodes.rows import Loads, Row
from benchmarks.nodes.tap import HOST, Tap
from benchmarks.server.servers import EVERYSEC
from tests.e2e.cluster import Cluster
from tests.e2e.two_servers import free_port

BUS_OFFSET = 10_000


class TappedCluster(Cluster):  # type: ignore[misc]
    def __init__(self, folder: Path, tree: Path, nodes: int) -> None:
        self.tree, self.tap = tree, Tap({})
        super().__init__(folder, nodes=nodes)

    def make_node(self, place: Path, number: int, options: tuple[str, ...]) -> Any:
        port = free_port()
        options += (*EVERYSEC, "--cluster-announce-bus-port", str(port))
        node = super().make_node(place, number, options)
        node.inside = ("env", "-C", str(self.tree), f"PYTHONPATH={self.tree}")
        node.seed = f"{HOST}:{port}"
        self.tap.targets[port] = node.port + BUS_OFFSET
        return node


def measure(tree: Path, nodes: int, rate: int, seconds: float) -> list[Row]:
    with ExitStack() as running:
        cluster = TappedCluster(Path(running.enter_context(TemporaryDirectory())), tree.resolve(), nodes)
        running.enter_context(cluster.tap.running())
        running.enter_context(cluster)
        clients = cluster.clients(protocol=3, decode_responses=True)
        return list(Loads(clients, cluster.tap, rate, seconds).rows())
