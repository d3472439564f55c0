"""What it costs to name a level in a command: KV.SET and KV.GET beside SET and GET at the same level.

redis-benchmark sends random keys to one node. A plain command gets its level from the directives of all
nodes. While a KV command runs, the directives have their default, so only its LEVEL can take effect.
Each kind of command has keys of its own, so a plain one never pays for what a KV command has stored.

The cost is the CPU time of all three nodes for one command, until they are idle again. The two commands
of a row run one after the other, and swap places in each round. A first, short round is not counted: it
tells how many commands fill a turn. The loaded node may become the favoured one, which changes the cost of
both commands, so the progress lines tell whether it has.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from statistics import median
from typing import NamedTuple

from benchmarks.cluster.load import send_all
from benchmarks.cluster.stores import Cluster
from benchmarks.levels.nodes import AFTER_FILL_S_MAX, drain, query, running_cluster
from benchmarks.levels.settings import KEYS, VALUE, VALUE_BYTES, Settings, report_progress, rotated
from benchmarks.server import load

GOAL = 1.5
SPREAD, WHOLE = 0, 1
LEVELS, DEFAULT_LEVEL = ("ONE", "QUORUM", "ALL"), "QUORUM"
PIPELINES, CLIENTS = (1, 16), 50
FIRST_TURN_COMMANDS = 3200


class Row(NamedTuple):
    database: int
    command: str               # SET or GET
    level: str
    pipeline: int


class Load(NamedTuple):
    """One side of a row."""

    row: Row
    names_level: bool

    @property
    def configured_level(self) -> str:
        return DEFAULT_LEVEL if self.names_level else self.row.level

    def words(self, number: str = "__rand_int__") -> list[str]:
        value = [VALUE] if self.row.command == "SET" else []
        if self.names_level:
            return [f"KV.{self.row.command}", f"named:{number}", *value, "LEVEL", self.row.level]
        return [self.row.command, f"plain:{number}", *value]


def measure(settings: Settings, databases: Sequence[int]) -> dict[Load, list[float]]:
    """Return the microseconds of CPU for a command in each round. Raises RuntimeError at any error reply."""
    rows = [Row(*each) for each in product(databases, ("SET", "GET"), LEVELS, PIPELINES)]
    cpu_us: dict[Load, list[float]] = {Load(*each): [] for each in product(rows, (False, True))}
    with running_cluster(settings.port) as cluster:
        for database in databases:
            fill(cluster, database)
        rates = {each: take_turn(cluster, each, FIRST_TURN_COMMANDS)[0] for each in cpu_us}
        for number in range(settings.rounds):
            favoured = cluster.servers[0].info("cluster")["favoured_node"] or "none"
            report_progress(f"words: round {number + 1} of {settings.rounds}, favoured node: {favoured}")
            for row, names_level in product(rows, rotated((False, True), number)):
                each = Load(row, names_level)
                rates[each], cost = take_turn(cluster, each, rates[each] * settings.seconds)
                cpu_us[each].append(cost)
        cluster.check()
    return cpu_us


def table(cpu_us: Mapping[Load, Sequence[float]]) -> Iterator[str]:
    """Yield the lines of a Markdown table of the medians."""
    yield f"| database | command | level | pipeline | plain, CPU µs | with `LEVEL` | ratio | goal {GOAL} |"
    yield "| --- | --- | --- | ---: | ---: | ---: | ---: | --- |"
    for row in [each.row for each in cpu_us if each.names_level]:
        plain, named = (median(cpu_us[Load(row, names_level)]) for names_level in (False, True))
        yield (f"| {'spread' if row.database == SPREAD else 'whole'} | `KV.{row.command}` | `{row.level}` "
               f"| {row.pipeline} | {plain:.1f} | {named:.1f} | {named / plain:.2f} "
               f"| {'met' if named <= GOAL * plain else 'missed'} |")


def fill(cluster: Cluster, database: int) -> None:
    """Write every key that redis-benchmark can draw, so that each read finds a value."""
    for names_level in (False, True):
        writing = Load(Row(database, "SET", DEFAULT_LEVEL, 1), names_level)
        send_all(cluster, database, [" ".join(writing.words(f"{number:012d}")) for number in range(KEYS)])
    drain(cluster, AFTER_FILL_S_MAX)


def take_turn(cluster: Cluster, each: Load, commands: float) -> tuple[float, float]:
    """Send about so many commands. Return their rate, and the microseconds of CPU for each."""
    row = each.row
    in_flight = CLIENTS * row.pipeline
    count = max(1, round(commands / in_flight)) * in_flight
    port = cluster.port if row.database == SPREAD else leader_port(cluster, row.database)
    cluster.set_levels(each.configured_level)
    errors_before = cluster.errors()
    cpu_before_s = sum(cluster.cpu_seconds())
    result = load.run(port, ("--dbnum", str(row.database), *each.words()), count, pipeline=row.pipeline,
                      clients=CLIENTS, value_bytes=VALUE_BYTES, keys=KEYS)
    drain(cluster)
    cpu_s = sum(cluster.cpu_seconds()) - cpu_before_s
    if errors := cluster.errors() - errors_before:
        raise RuntimeError(f"{each.words()[0]} at {row.level} got {errors} error replies")
    return count / result.seconds, 1e6 * cpu_s / count


def leader_port(cluster: Cluster, database: int) -> int:
    """Return the port of a whole database's first replica, which leads it while all nodes are healthy."""
    where = query(cluster.port, "KV.WHERE", "key", database=database)
    return int(where["replicas"][0]["address"].rpartition(":")[2])
