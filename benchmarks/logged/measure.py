"""Three nodes of a built tree, and their CPU under a load at all of them."""

import statistics
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from benchmarks.cluster.stores import NODES, Cluster, founded, wait_until
from benchmarks.families.generator import Generator, Result
from benchmarks.families.measure import TURN_QUIET_S, settle
from benchmarks.logged.loads import KEYS, PLAIN_SET, Load
from benchmarks.server.revisions import check_origin, served_from
from benchmarks.server.servers import Server
from benchmarks.ycsb.stores import finish_first_repair
from tests.e2e.two_servers import free_port

LEAD_IN_SHARE = 0.5            # of a turn, and before it: leases end while the other cluster is loaded


class Nodes:
    """The methods that send a load raise RuntimeError for an error reply."""

    def __init__(self, servers: list[Server], generator: Generator) -> None:
        self.servers = servers
        self.generator = generator
        self.runs = 0

    def fill(self) -> None:
        """A node that has missed writes would lead nothing, or read from a quorum, until it is repaired."""
        wait_until("the nodes have met", lambda: all(map(reaches_all, self.servers)))
        self.check(self.generator.run(PLAIN_SET, p=self.servers[0].port, c=10, P=32, r=KEYS, n=KEYS, o=0))
        finish_first_repair(Cluster("resp-kv", self.servers))

    def send(self, load: Load, seconds: float) -> int:
        """Return the number of operations."""
        def send_to(number: int) -> Result:
            return self.generator.run(
                load.operation, p=self.servers[number].port, c=len(range(number, load.clients, NODES)),
                P=load.depth, r=KEYS, t=seconds, s=self.runs * NODES + number)

        self.runs += 1
        with ThreadPoolExecutor(NODES) as pool:
            return sum(self.check(result).operations for result in pool.map(send_to, range(NODES)))

    def check(self, result: Result) -> Result:
        if result.errors:
            raise RuntimeError(result.first_error)
        return result

    def cpu_us(self, load: Load, seconds: float) -> float:
        """Return the CPU time of all nodes for one operation."""
        self.send(load, LEAD_IN_SHARE * seconds)
        before_s = self.cpu_seconds()
        operations = self.send(load, seconds)
        settle(self.servers, TURN_QUIET_S)
        return 1e6 * (self.cpu_seconds() - before_s) / operations

    def cpu_seconds(self) -> float:
        return float(sum(server.cpu_seconds() for server in self.servers))


@contextmanager
def filled_nodes(tree: Path, generator: Generator) -> Iterator[Nodes]:
    with founded(free_port(NODES), partial(served_from, tree)) as servers:
        check_origin(servers[0], tree)
        nodes = Nodes(servers, generator)
        nodes.fill()
        yield nodes


def reaches_all(server: Server) -> bool:
    return not server.ask("KV.GET probe LEVEL ALL").startswith(b"-") and (
        server.info("cluster")["clock_agreed"] == "1")


def median_cpu_us(clusters: Sequence[Nodes], load: Load, rounds: int, seconds: float) -> list[float]:
    """Return a figure for each cluster. They take turns, in alternating order."""
    samples: dict[Nodes, list[float]] = {nodes: [] for nodes in clusters}
    for number in range(rounds):
        for nodes in reversed(clusters) if number % 2 else clusters:
            samples[nodes].append(nodes.cpu_us(load, seconds))
    return [statistics.median(figures) for figures in samples.values()]
