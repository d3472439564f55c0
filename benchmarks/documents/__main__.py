"""JSON documents of 1, 10 and 100 KB on one node, beside Kvrocks.

Fifty clients without pipelines read and write whole documents, and read, set and increment one path. With
--baseline, the start of an empty node is also timed beside that of another built tree.
"""

import argparse
import re
import shutil
import statistics
import tempfile
from contextlib import ExitStack
from pathlib import Path

from benchmarks.documents.measure import costs_of, start_seconds
from benchmarks.documents.rows import ROWS
from benchmarks.families.generator import Generator
from benchmarks.server.revisions import served_from
from benchmarks.server.servers import Server, free_port, resp_kv
from benchmarks.transfer.peers import kvrocks_command

MEAN_MAX, ROW_MAX = 1, 2
STARTS = 15
HEADING = ("| | CPU, µs | Kvrocks | ratio | bytes written | Kvrocks |\n"
           "| --- | ---: | ---: | ---: | ---: | ---: |")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kvrocks", default=shutil.which("kvrocks"), help="the program")
    parser.add_argument("--only", default="", help="a regular expression for the names of rows")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=0.5, help="of each turn")
    parser.add_argument("--dir", default="/var/tmp", help="for the data")
    parser.add_argument("--baseline", type=Path, help="another built tree")
    options = parser.parse_args()
    options.rows = [row for row in ROWS if re.search(options.only, row.name)]
    if options.kvrocks is None:
        parser.error("kvrocks is not on the PATH: name it with --kvrocks")
    if not options.rows:
        parser.error("--only matches no row")
    return options


def compare(options: argparse.Namespace) -> list[float]:
    """Print each row as it is measured, and return the ratios of CPU."""
    commands = {"resp-kv": resp_kv("--bind", "127.0.0.1"), "Kvrocks": kvrocks_command(options.kvrocks)}
    ratios = []
    with ExitStack() as running:
        def folder() -> str:
            return running.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir=options.dir))

        generator = Generator(Path(folder()))
        servers = [running.enter_context(Server(name, command, free_port(), directory=folder()))
                   for name, command in commands.items()]
        print(HEADING)
        for row in options.rows:
            ours, peer = costs_of(row, servers, generator, options.rounds, options.seconds)
            ratios.append(ours.cpu_us / peer.cpu_us)
            print(f"| {row.name} | {ours.cpu_us:,.0f} | {peer.cpu_us:,.0f} | {ratios[-1]:.2f} "
                  f"| {ours.written_bytes:,.0f} | {peer.written_bytes:,.0f} |", flush=True)
    return ratios


def main() -> None:
    options = parse_options()
    ratios = compare(options)
    for name, ratio, goal in (("geometric mean", statistics.geometric_mean(ratios), MEAN_MAX),
                              ("worst row", max(ratios), ROW_MAX)):
        print(f"{name}: {ratio:.2f}, goal {goal}, {'met' if ratio <= goal else 'missed'}")
    if options.baseline:
        trees = Path(__file__).parents[2], options.baseline.resolve()
        ours, baseline = start_seconds([served_from(tree) for tree in trees], STARTS)
        print(f"start of an empty node: {ours * 1000:.0f} ms, baseline {baseline * 1000:.0f} ms")


if __name__ == "__main__":
    main()
