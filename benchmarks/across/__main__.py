"""Transactions across slots on three nodes, beside the same transactions in a whole database.

CPU is that of all nodes for one transaction, as the median of turns in which the databases alternate. Values
have 100 bytes. Rows are named like "SET, 3 keys, 1 client" and "mixed, 100 keys, 50 clients"; the further
tables are "large", "shared" and "kill". The exit status is 1 if a goal is missed.
"""

import argparse
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.across.held_keys import waits_after_kill
from benchmarks.across.loads import KINDS, Load
from benchmarks.across.measure import (
    CLIENTS,
    SPREAD,
    WHOLE,
    Settings,
    contention_in,
    costs_of,
    three_nodes,
    two_clusters,
)
from benchmarks.cluster.stores import NODES
from benchmarks.families.choice import check_choice
from benchmarks.families.generator import Generator
from benchmarks.memory.cases import peak_mb

RATIO_MAX = {3: 4, 100: 8}     # by the number of keys
GROWTH_MAX = 10
MAXMEMORY_MB = 256
HELD_S_MAX = 2
KILLS_MAX = 3
MISSED = "MISSED"
LOADS = [Load(kind, keys, clients) for keys in RATIO_MAX for kind in KINDS for clients in (1, CLIENTS)]


def main() -> None:
    options = parse_options()
    is_missed = False
    with TemporaryDirectory() as folder:
        settings = Settings(Generator(Path(folder)), options.rounds, options.seconds, options.client_nodes)
        for line in report(options.only, settings):
            print(line, flush=True)
            is_missed |= MISSED in line
    sys.exit(is_missed)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", default="", metavar="REGEX", help="the rows and tables whose names match")
    parser.add_argument("--rounds", type=int, default=5, help="turns of each database")
    parser.add_argument("--short", dest="rounds", action="store_const", const=1, help="one round, roughly")
    parser.add_argument("--seconds", type=float, default=0.3, help="of one turn")
    parser.add_argument("--one-node", dest="client_nodes", action="store_const", const=1, default=NODES,
                        help="measure the CPU with all clients at one node, instead of at each in turn")
    options = parser.parse_args()
    check_choice(parser, options, [*(load.name for load in LOADS), *TABLES])
    return options


def report(only: str, settings: Settings) -> Iterator[str]:
    if loads := [load for load in LOADS if re.search(only, load.name)]:
        yield from cost_table(loads, settings)
    for name, table in TABLES.items():
        if re.search(only, name):
            yield from table(settings)


def cost_table(loads: list[Load], settings: Settings) -> Iterator[str]:
    yield heading("transaction", "spread, a second", "whole, a second", "spread, µs", "whole, µs", "ratio")
    with two_clusters() as clusters:
        for load in loads:
            spread, whole = costs_of([(load, SPREAD), (load, WHOLE)], clusters, settings)
            yield (f"| {load.name} | {spread.rate:,.0f} | {whole.rate:,.0f} | {spread.cpu_us:,.0f} | "
                   f"{whole.cpu_us:,.0f} | {judged(spread.cpu_us / whole.cpu_us, RATIO_MAX[load.keys])} |")


def large_table(settings: Settings) -> Iterator[str]:
    yield heading(f"SETs under maxmemory {MAXMEMORY_MB}mb", "whole", "spread")
    loads = [Load("SET", keys, 1) for keys in (1_000, 10_000)]
    with two_clusters("--maxmemory", f"{MAXMEMORY_MB}mb") as clusters:
        cases = [(load, database) for database in (WHOLE, SPREAD) for load in loads]
        cpu_ms = [cost.cpu_us / 1000 for cost in costs_of(cases, clusters, settings)]
        peaks = {database: max(map(peak_mb, nodes)) for database, nodes in clusters.items()}
    whole, spread = cpu_ms[:2], cpu_ms[2:]
    for load, whole_ms, spread_ms in zip(loads, whole, spread, strict=True):
        yield f"| CPU for {load.keys:,} keys, ms | {whole_ms:.1f} | {spread_ms:.1f} | |"
    yield f"| ratio | {whole[1] / whole[0]:.2f} | {judged(spread[1] / spread[0], GROWTH_MAX)} |"
    yield f"| peak memory, MB | {peaks[WHOLE]:.0f} | {judged(peaks[SPREAD], MAXMEMORY_MB, digits=0)} |"


def shared_table(settings: Settings) -> Iterator[str]:
    yield heading(f"{CLIENTS} clients at all nodes share a key", "a second", "p99, ms", "errors")
    with three_nodes() as nodes:
        for name, database in (("spread", SPREAD), ("whole", WHOLE)):
            seen = contention_in(database, nodes, settings)
            yield (f"| {name} | {seen.rate:,.0f} | {seen.p99_ms:.1f} | {judged(seen.errors, 0, digits=0)} | "
                   f"{seen.first_error}").rstrip()


def kill_table(settings: Settings) -> Iterator[str]:
    yield heading("longest GET after kill -9 of the clients' node", "other keys, s", "their keys, s")
    for number in range(min(settings.rounds, KILLS_MAX)):
        waits = waits_after_kill(settings)
        yield f"| kill {number + 1} | {waits.unused_s:.2f} | {judged(waits.held_s, HELD_S_MAX)} |"


def heading(title: str, *columns: str) -> str:
    return f"\n| {title} | {' | '.join(columns)} | goal |\n| --- |{' ---: |' * len(columns)} --- |"


def judged(figure: float, limit: int, digits: int = 2) -> str:
    """Return the cells of a figure and of its goal."""
    return f"{figure:.{digits}f} | at most {limit}: {'met' if figure <= limit else MISSED}"


TABLES = {"large": large_table, "shared": shared_table, "kill": kill_table}

if __name__ == "__main__":
    main()
