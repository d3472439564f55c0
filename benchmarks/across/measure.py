"""The CPU of a transaction in each database, and what clients see whose transactions share a key."""

import statistics
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import NamedTuple

from benchmarks.across.loads import SHARING_A_KEY, Load
from benchmarks.cluster.stores import NODES, founded
from benchmarks.families.generator import Generator, Result
from benchmarks.families.measure import ROW_QUIET_S, TURN_QUIET_S, settle
from benchmarks.server.servers import Server, resp_kv
from tests.e2e.two_servers import free_port

SPREAD, WHOLE = 0, 1
CLIENTS = 50
AFFINITY_S = 2                         # of load at one node, so that the leaders move there

Case = tuple[Load, int]                # with its database
Clusters = dict[int, list[Server]]     # by database


class Settings(NamedTuple):
    generator: Generator
    rounds: int
    seconds: float             # of one turn
    client_nodes: int = NODES  # how many nodes get the transactions whose CPU is measured


class Cost(NamedTuple):
    cpu_us: float              # of all nodes, for one transaction
    rate: float


class Contention(NamedTuple):
    rate: float
    p99_ms: float              # of the node where it is highest
    errors: int
    first_error: str


@contextmanager
def three_nodes(*directives: str) -> Iterator[list[Server]]:
    with founded(free_port(NODES), resp_kv, directives) as nodes:
        yield nodes


@contextmanager
def two_clusters(*directives: str) -> Iterator[Clusters]:
    """In one cluster, each database would be charged with the compactions and repairs of the other."""
    with three_nodes(*directives) as spread, three_nodes(*directives) as whole:
        yield {SPREAD: spread, WHOLE: whole}


def costs_of(cases: Sequence[Case], clusters: Clusters, settings: Settings) -> list[Cost]:
    """Return the medians of the cases, which take turns. Raises RuntimeError for an error reply."""
    turns = [Turns(case, clusters, settings) for case in cases]
    counts = {turn: turn.warm_up(settings.seconds / settings.client_nodes) for turn in turns}
    settle([*clusters[SPREAD], *clusters[WHOLE]], ROW_QUIET_S)
    samples: dict[Turns, list[Cost]] = {turn: [] for turn in turns}
    for number in range(settings.rounds):
        for turn in reversed(turns) if number % 2 else turns:
            samples[turn].append(turn.measure(counts[turn]))
    return [Cost(*map(statistics.median, zip(*costs, strict=True))) for costs in samples.values()]


class Turns:
    """One case. The clients' nodes get equally many transactions, since they are cheaper at a leader."""

    def __init__(self, case: Case, clusters: Clusters, settings: Settings) -> None:
        self.load, self.database = case
        self.nodes = clusters[self.database]
        self.client_nodes = self.nodes[:settings.client_nodes]
        self.generator = settings.generator
        self.sent = 0

    def warm_up(self, seconds: float) -> int:
        """Store the keys and have their leaders elected. Return how many transactions take `seconds`."""
        self.send(self.load.setup, self.nodes[0], c=10, n=self.load.groups)
        self.send(self.load.transaction, self.nodes[0], c=CLIENTS, n=self.load.groups // 10 + 1)
        if len(self.client_nodes) == 1:
            self.send(self.load.transaction, self.nodes[0], c=self.load.clients, t=AFFINITY_S)
        results = [self.send(self.load.transaction, node, c=self.load.clients, t=seconds)
                   for node in self.client_nodes]
        return statistics.median_low(result.operations for result in results)

    def measure(self, count: int) -> Cost:
        before_s = self.cpu_seconds()
        seconds = sum(self.send(self.load.transaction, node, c=self.load.clients, n=count).seconds
                      for node in self.client_nodes)
        settle(self.nodes, TURN_QUIET_S)
        total = count * len(self.client_nodes)
        return Cost((self.cpu_seconds() - before_s) * 1e6 / total, total / seconds)

    def cpu_seconds(self) -> float:
        return float(sum(node.cpu_seconds() for node in self.nodes))

    def send(self, commands: str, node: Server, **options: float) -> Result:
        seed = self.load.clients << 32 | self.sent         # no two runs draw the same new keys
        result = self.generator.run(commands, p=node.port, g=f"SELECT {self.database}", r=self.load.groups,
                                    o=self.sent, s=seed, **options)
        if result.errors or result.misses:
            raise RuntimeError(f"{self.load.name}, database {self.database}: "
                               f"{result.first_error or 'EXEC answered nil'}")
        self.sent += result.operations
        return result


def contention_in(database: int, nodes: Sequence[Server], settings: Settings) -> Contention:
    """Load all nodes at once, for the time of ten turns."""
    def load(number: int) -> Result:
        return settings.generator.run(SHARING_A_KEY, p=nodes[number].port, g=f"SELECT {database}", s=number,
                                      c=len(range(number, CLIENTS, len(nodes))), t=10 * settings.seconds)

    with ThreadPoolExecutor(len(nodes)) as pool:
        results = list(pool.map(load, range(len(nodes))))
    return Contention(sum(result.operations for result in results) / max(each.seconds for each in results),
                      max(result.p99_ms for result in results),
                      sum(result.errors + result.misses for result in results),
                      max(result.first_error for result in results))
