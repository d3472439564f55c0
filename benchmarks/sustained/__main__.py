"""A sustained load on far more data than memory: one node beside Kvrocks with zstd, and three nodes.

    make bench NAME=sustained
    make bench NAME=sustained ARGS="--only kvrocks one --seconds 720 --rate 5000"
    make bench NAME=sustained ARGS="--only one --keys 500000 -- --compression none"

The set-ups run one after the other. Progress goes to standard error, and the Markdown tables to standard
output. An error or a wrong reply ends the program with status 1, after all set-ups have run. open_loop.c
describes the load, and measure.py what is counted.
"""

import argparse
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from redis import RedisError

from benchmarks.levels.settings import report_progress
from benchmarks.server.revisions import REPOSITORY
from benchmarks.sustained.generator import KEYS_MIN, VALUE_BYTES, Generator, Load
from benchmarks.sustained.measure import Run, measure
from benchmarks.sustained.plot import plot
from benchmarks.sustained.report import report
from benchmarks.sustained.setups import (
    KVROCKS,
    SETUPS,
    TITLES,
    Settings,
    kvrocks_options,
    node_directives,
    started,
)
from benchmarks.transfer.peers import find_kvrocks

DEFAULT_PLOT = REPOSITORY / "build" / "sustained.svg"
DEFAULT_FOLDER = Path("/var/tmp")      # unlike /tmp, it outlasts a restart, so it is on a disk


def main() -> None:
    options = parse_options()
    load = Load(options.keys, options.seconds, options.rate)
    settings = Settings(options.port, options.memory_mb, options.tree.resolve(), options.directives,
                        options.kvrocks)
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        generator = Generator(Path(folder))
        tempfile.tempdir = str(options.dir.resolve())      # each server makes its own folder there
        runs = measure_all(options.only, settings, generator, load)
    if runs:
        print(*describe(runs, settings, load), "", *report(runs, load), sep="\n", flush=True)
        title = f"Latency in each second, at {load.rate:,} commands a second on {load.keys:,} keys"
        panels = {TITLES[setup]: run.seconds for setup, run in runs.items()}
        options.plot.write_text(plot(title, panels), encoding="utf-8")
        report_progress(f"The plot is in {options.plot}.")
    if failed := [setup for setup in options.only
                  if setup not in runs or runs[setup].mixed.result.first_problem]:
        sys.exit(f"These set-ups have failed: {', '.join(failed)}.")


def measure_all(setups: Sequence[str], settings: Settings, generator: Generator,
                load: Load) -> dict[str, Run]:
    """A set-up that fails is left out, so that the others have not run for nothing."""
    runs = {}
    for setup in setups:
        try:
            with started(setup, settings) as store:
                runs[setup] = measure(store, generator, load)
        except (RuntimeError, OSError, RedisError) as error:
            report_progress(f"{TITLES[setup]} has failed: {error}")
    return runs


def describe(runs: Mapping[str, Run], settings: Settings, load: Load) -> Iterator[str]:
    yield (f"This run: {load.keys:,} values of {VALUE_BYTES:,} bytes, then {load.rate:,} commands a second "
           f"for {load.seconds} s, on {os.cpu_count()} cores.")
    if ours := [run for setup, run in runs.items() if setup != KVROCKS]:
        yield f"resp-kv {ours[0].version} in {settings.tree} has `{' '.join(node_directives(settings))}`."
    if KVROCKS in runs:
        yield f"Kvrocks {runs[KVROCKS].version} has `{' '.join(kvrocks_options(settings.memory_mb))}`."


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="benchmarks.sustained", description=__doc__.split("\n")[0])
    parser.add_argument("--only", nargs="+", choices=SETUPS, metavar="SETUP", help=", ".join(SETUPS))
    parser.add_argument("--keys", type=int, default=2_000_000)
    parser.add_argument("--seconds", type=int, default=40, help="of the mixed load")
    parser.add_argument("--rate", type=int, default=10_000, help="commands a second in the mixed load")
    parser.add_argument("--memory-mb", type=int, default=256, metavar="MB",
                        help="maxmemory of each node, and the budget of Kvrocks")
    parser.add_argument("--dir", type=Path, default=DEFAULT_FOLDER, metavar="FOLDER",
                        help="where the servers keep their data meanwhile; by default %(default)s")
    parser.add_argument("--tree", type=Path, default=REPOSITORY, metavar="FOLDER",
                        help="another built clone of resp-kv to measure in place of this one")
    parser.add_argument("--kvrocks", metavar="PATH", help="the program; without one Kvrocks is left out",
                        default=find_kvrocks())
    parser.add_argument("--port", type=int, default=7700, help="the first of three")
    parser.add_argument("--plot", type=Path, default=DEFAULT_PLOT, metavar="FILE",
                        help="the SVG of latency over time; by default build/sustained.svg")
    parser.add_argument("directives", nargs="*", help="for resp-kv, after --: -- --directive value")
    options = parser.parse_args()
    wanted = options.only or [setup for setup in SETUPS if setup != KVROCKS or options.kvrocks]
    options.only = [setup for setup in SETUPS if setup in wanted]
    if options.keys < KEYS_MIN or options.seconds < 1 or options.rate < 2 or options.memory_mb < 4:
        parser.error(f"the least values are --keys {KEYS_MIN}, --seconds 1, --rate 2 and --memory-mb 4")
    if KVROCKS in options.only and not shutil.which(options.kvrocks or ""):
        parser.error("Kvrocks was not found; name its program with --kvrocks")
    DEFAULT_PLOT.parent.mkdir(exist_ok=True)
    for folder in (options.dir, options.plot.parent, options.tree / "resp_kv"):
        if not folder.is_dir():
            parser.error(f"the folder {folder} does not exist")
    return options


if __name__ == "__main__":
    main()
