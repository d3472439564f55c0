"""Synced writes on a real disk, on one node and three, beside Redis and Kvrocks with synced logs.

    make bench NAME=durable
    make bench NAME=durable ARGS="--nodes 1 --only 'INCR|10 KB' --rounds 3 --baseline"
    make bench NAME=durable ARGS="--appendfsync everysec --baseline ../older"

An error reply ends the program with status 1, after the tables. writers.c describes the load.
"""

import argparse
import contextlib
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from benchmarks.cluster.stores import NODES
from benchmarks.durable.measure import SOURCE, Samples, run_rounds, sync_us
from benchmarks.durable.report import errors, goals, heading, table_line
from benchmarks.durable.rows import ROWS, Row
from benchmarks.durable.stores import (
    BASELINE,
    KVROCKS,
    OURS,
    PROGRAMS,
    REDIS,
    Settings,
    describe,
    started,
)
from benchmarks.families.sizes.stores import INSTALLED_REDIS
from benchmarks.server.baseline import built
from benchmarks.server.compare import cpu_model, revision
from benchmarks.sustained.__main__ import DEFAULT_FOLDER
from benchmarks.sustained.generator import compiled
from benchmarks.transfer.peers import find_kvrocks

BASELINE_COMMIT = "d6d78603"   # 0.6.0


def main() -> None:
    options = parse_options()
    tempfile.tempdir = str(options.dir.resolve())          # each server makes its own folder there
    print(f"A small synced write in {options.dir} takes {sync_us(options.dir, False):.0f} µs at the end of a "
          f"file, and {sync_us(options.dir, True):.0f} µs over zeros.\n"
          f"{cpu_model()}, {os.cpu_count()} cores; at {revision()}; appendfsync {options.appendfsync}; "
          f"medians of {options.rounds} turns of {options.seconds} s.")
    problems: list[str] = []
    for nodes in options.nodes:
        try:
            measured = measure(nodes, options)
        except (RuntimeError, OSError) as error:
            sys.exit(f"The benchmark has failed: {error}")
        print("", *goals(measured, nodes, options.appendfsync), sep="\n", flush=True)
        problems += errors(measured)
    if problems:
        sys.exit("\n".join(problems))


def measure(nodes: int, options: argparse.Namespace) -> dict[Row, Samples]:
    """Start the stores, and print a line for each row as it is measured."""
    settings = Settings(options.port, options.appendfsync, options.redis, options.kvrocks,
                        built(options.baseline) if options.baseline else None, options.directives)
    names = programs(nodes, options)
    measured = {}
    with tempfile.TemporaryDirectory(prefix="bench-") as folder, contextlib.ExitStack() as running:
        generator = compiled(SOURCE, Path(folder))
        stores = [running.enter_context(started(name, nodes, settings)) for name in names]
        print(f"\n{', '.join(map(describe, stores))}\n")
        print(heading("one node" if nodes == 1 else "three nodes", names), flush=True)
        for row in options.rows:
            measured[row] = run_rounds(generator, row, stores, options.rounds, options.seconds)
            print(table_line(row, measured[row], names), flush=True)
    return measured


def programs(nodes: int, options: argparse.Namespace) -> Sequence[str]:
    """Kvrocks has no command that waits for the sync of a replica, so it runs only beside one node."""
    has_peers = options.appendfsync == "always"
    takes_part = {OURS: True, BASELINE: options.baseline, REDIS: has_peers and options.redis,
                  KVROCKS: has_peers and options.kvrocks and nodes == 1}
    return [name for name in PROGRAMS if takes_part[name]]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="benchmarks.durable", description=__doc__.split("\n")[0])
    parser.add_argument("--only", default="", metavar="PATTERN",
                        help=f"a regular expression for the titles of rows, such as '{ROWS[0].title}$'")
    parser.add_argument("--nodes", type=int, nargs="+", choices=(1, NODES), default=[1, NODES])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=1.0, help="of one turn")
    parser.add_argument("--appendfsync", choices=("always", "everysec"), default="always",
                        help="with everysec, the baseline runs in place of the peers")
    parser.add_argument("--baseline", nargs="?", const=BASELINE_COMMIT, metavar="FOLDER",
                        help="add a built clone, or a revision to build; without a name that of 0.6.0")
    parser.add_argument("--redis", metavar="PATH", default=shutil.which(INSTALLED_REDIS) or "redis-server",
                        help="7.2 or later; by default Redis 8.8 in build/servers; '' leaves it out")
    parser.add_argument("--kvrocks", metavar="PATH", default=find_kvrocks(),
                        help="the program; without one Kvrocks is left out")
    parser.add_argument("--dir", type=Path, default=DEFAULT_FOLDER, metavar="FOLDER",
                        help="on the disk to be measured; by default %(default)s")
    parser.add_argument("--port", type=int, default=7760, help="the first of twelve")
    parser.add_argument("directives", nargs="*", help="for this tree's nodes, after --: -- --directive value")
    options = parser.parse_args()
    try:
        options.rows = [row for row in ROWS if re.search(options.only, row.title)]
    except re.error as error:
        parser.error(f"--only is no regular expression: {error}")
    if not options.rows:
        parser.error(f"no row matches; the rows are: {'; '.join(row.title for row in ROWS)}")
    if options.rounds < 1 or options.seconds <= 0:
        parser.error("--rounds and --seconds must be positive")
    if not options.dir.is_dir():
        parser.error(f"the folder {options.dir} does not exist")
    if options.appendfsync == "everysec":
        options.baseline = options.baseline or BASELINE_COMMIT
    return options


if __name__ == "__main__":
    main()
