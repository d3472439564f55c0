"""YCSB's loads on a cluster with `everysec`, beside Kvrocks with two replicas and an earlier release.

    make bench NAME=ycsb
    make bench NAME=ycsb ARGS="--variants all-nodes hashes"
    make bench NAME=ycsb ARGS="--short --only baseline current --baseline ../older --workloads C"

Progress goes to standard error, and the Markdown tables to standard output. An error or a wrong reply ends
the program with status 1, after the tables. workloads.c describes the load, and measure.py the turns.
"""

import argparse
import contextlib
import os
import shutil
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from benchmarks.cluster.stores import NODES
from benchmarks.server.baseline import BASELINE_COMMIT, built
from benchmarks.server.revisions import REPOSITORY
from benchmarks.sustained.__main__ import DEFAULT_FOLDER
from benchmarks.sustained.setups import KVROCKS, Settings
from benchmarks.transfer.peers import find_kvrocks
from benchmarks.ycsb.generator import Generator
from benchmarks.ycsb.loads import VARIANTS, WORKLOADS, Load, Size
from benchmarks.ycsb.measure import Run, measure
from benchmarks.ycsb.report import BASELINE_VERSION, report
from benchmarks.ycsb.stores import BASELINE, STORES, started

FULL = Size(keys=600_000, rate=3000, turns=5, turn_seconds=2.5, warm_up_seconds=8)
SHORT = Size(keys=20_000, rate=3000, turns=3, turn_seconds=1, warm_up_seconds=3)


def main() -> None:
    options = parse_options()
    size = Size(*(getattr(options, field) for field in Size._fields))
    loads = [Load(workload, variant) for name, variant in VARIANTS.items() if name in options.variants
             for workload in options.workloads or variant.workloads]
    print(f"This run: {size.keys:,} records, {options.memory_mb} MB a process, {size.rate:,} operations a "
          f"second, medians of {size.turns} turns of {size.turn_seconds} s, on {os.cpu_count()} cores.\n")
    has_problems = False
    for has_hashes in (False, True):
        if alike := [load for load in loads if load.variant.has_hashes == has_hashes]:
            try:
                runs = measure_new_stores(options, size, alike)
            except (RuntimeError, OSError) as error:
                sys.exit(f"The benchmark has failed: {error}")
            print(*report(runs), sep="\n", flush=True)
            has_problems |= any(run.first_problem for run in runs)
    if has_problems:
        sys.exit("There were errors or wrong replies.")


def measure_new_stores(options: argparse.Namespace, size: Size, loads: Sequence[Load]) -> list[Run]:
    tempfile.tempdir = str(options.dir.resolve())          # each server makes its own folder there
    with tempfile.TemporaryDirectory(prefix="bench-") as folder, contextlib.ExitStack() as running:
        stores = [running.enter_context(started(name, settings_of(name, options))) for name in options.only]
        return measure(stores, Generator(Path(folder), size), loads)


def settings_of(name: str, options: argparse.Namespace) -> Settings:
    port = options.port + NODES * options.only.index(name)
    if name != BASELINE:
        return Settings(port, options.memory_mb, REPOSITORY, options.directives, options.kvrocks)
    return Settings(port, options.memory_mb, built(options.baseline), (), options.kvrocks)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="benchmarks.ycsb", description=__doc__.split("\n")[0])
    parser.add_argument("--only", nargs="+", choices=STORES, metavar="STORE", help=", ".join(STORES))
    parser.add_argument("--variants", nargs="+", choices=VARIANTS, default=["plain", "full-speed"],
                        metavar="VARIANT", help=f"{', '.join(VARIANTS)}; by default the first two")
    parser.add_argument("--workloads", nargs="+", choices=WORKLOADS)
    parser.add_argument("--short", action="store_true", help="few records, which fit into memory, and turns")
    parser.add_argument("--keys", type=int)
    parser.add_argument("--rate", type=int, help="operations a second")
    parser.add_argument("--turns", type=int, help="of each store at each load")
    parser.add_argument("--turn-seconds", type=float, metavar="SECONDS")
    parser.add_argument("--warm-up-seconds", type=float, metavar="SECONDS", help="of each load")
    parser.add_argument("--memory-mb", type=int, default=256, metavar="MB",
                        help="maxmemory of each node, and the budget of each Kvrocks")
    parser.add_argument("--baseline", default=BASELINE_COMMIT, metavar="FOLDER",
                        help=f"a built clone, or a revision to build; by default that of {BASELINE_VERSION}")
    parser.add_argument("--kvrocks", metavar="PATH", help="the program; without one Kvrocks is left out",
                        default=find_kvrocks())
    parser.add_argument("--dir", type=Path, default=DEFAULT_FOLDER, metavar="FOLDER",
                        help="where the servers keep their data meanwhile; by default %(default)s")
    parser.add_argument("--port", type=int, default=7720, help="the first of three for each store")
    parser.add_argument("directives", nargs="*", help="for the current nodes, after --: -- --directive value")
    parser.set_defaults(**(SHORT if parser.parse_args().short else FULL)._asdict())
    options = parser.parse_args()
    wanted = options.only or [name for name in STORES if name != KVROCKS or options.kvrocks]
    options.only = [name for name in STORES if name in wanted]
    if options.keys < 2 or any(getattr(options, field) <= 0 for field in Size._fields):
        parser.error("at least two keys are needed, and all numbers must be positive")
    if KVROCKS in options.only and not shutil.which(options.kvrocks or ""):
        parser.error("Kvrocks was not found; name its program with --kvrocks")
    if not options.dir.is_dir():
        parser.error(f"the folder {options.dir} does not exist")
    return options


if __name__ == "__main__":
    main()
