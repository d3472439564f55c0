"""Real nodes in data centres that are far apart, each in a network namespace of its own."""

import random
import shlex
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from tests.e2e.cluster import Cluster, texts
from tests.e2e.distance import Distance
from tests.e2e.network import Network

ROOT = Path(__file__).parents[2]
PATIENCE_S = 300


class Run(NamedTuple):
    """`tree` is the built checkout whose nodes run. Each figure takes `rounds` of so many `seconds`."""

    round_trip_ms: float = 70
    jitter: float = 0.1
    partitions: int = 256
    rounds: int = 5
    seconds: float = 1
    tree: Path = ROOT


class Sites:
    """`dcs` has a letter for each node, including those that have yet to join."""

    def __init__(self, run: Run, dcs: str, cluster: Any, distance: Any) -> None:
        self.run, self.dcs, self.cluster, self.distance = run, dcs, cluster, distance

    def nodes_of(self, dc: str) -> list[int]:
        return [number for number in range(len(self.cluster)) if self.dcs[number] == dc]

    def client(self, node: int, level: str = "", **options: Any) -> Any:
        """Return a redis-py client with one connection, which repeats no command."""
        client = self.cluster[node].client(single_connection_client=True, **options)
        if level:
            client.execute_command("KV.CONSISTENCY", "READ", level, "WRITE", level)
        return client

    def total(self, field: str) -> int:
        """Return the sum of a field of INFO over all nodes."""
        return sum(int(client.info("cluster")[field]) for client in self.cluster.clients())

    def topology(self) -> dict[str, Any]:
        with self.cluster.running()[0].client() as client:
            return dict(texts(client.execute_command("KV.TOPOLOGY", "STATUS")))

    def join_the_rest(self) -> None:
        while len(self.cluster) < len(self.dcs):
            node = self.cluster.newcomer(f"node{len(self.cluster)}")
            use_tree(node, self.run.tree)
            self.cluster.nodes.append(node)
            node.start(wait=False)

    def await_moves(self) -> float:
        """Wait until all nodes are members and have their data. Return the longest time in one epoch."""
        began = changed = time.monotonic()
        epoch, longest_s = 0, 0.0
        while (now := time.monotonic()) < began + PATIENCE_S:
            topology, longest_s = self.topology(), max(longest_s, now - changed)
            if len(topology["members"]) == len(self.cluster) and not topology["moving"] + topology["waiting"]:
                return longest_s
            if topology["epoch"] != epoch:
                epoch, changed = topology["epoch"], now
            time.sleep(0.25)
        raise TimeoutError(f"the moves have not ended in {PATIENCE_S} s")


@contextmanager
def running(run: Run, dcs: str, directives: Sequence[str] = (), later: str = "") -> Iterator[Sites]:
    """Found a cluster in which each node has a copy, unless the directives say otherwise. The nodes of
    `later` may join it."""
    lines = [f"cluster-partitions {run.partitions}", f"replication-factor {copy_on_each(dcs)}", *directives]
    options = [word for line in lines for word in shlex.split(f"--{line}")]
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="distance-")))
        network = stack.enter_context(Network(len(dcs + later)))
        distance = stack.enter_context(Distance(network, dcs + later, run.round_trip_ms, run.jitter))
        cluster = Cluster(folder, *options, nodes=len(dcs), network=network, dcs=dcs + later)
        for node in cluster.nodes:
            use_tree(node, run.tree)
        yield Sites(run, dcs + later, stack.enter_context(cluster), distance)


def use_tree(node: Any, tree: Path) -> None:
    if tree != ROOT:
        node.inside += ("env", "-C", str(tree))


def copy_on_each(dcs: str) -> str:
    return ",".join(f"{dc}:{dcs.count(dc)}" for dc in sorted(set(dcs)))


def name_of(dcs: str) -> str:
    return "+".join(str(dcs.count(dc)) for dc in sorted(set(dcs)))


def any_key(prefix: str) -> str:
    return f"{prefix}:{random.randrange(1 << 40)}"
