"""JSON documents of 1, 10 and 100 KB on one node, beside Kvrocks.

Fifty clients without pipelines read and write whole documents, one path, and the matches of wildcards,
filters and descents. With --baseline, another built tree runs every row too, and the start of an empty node
is timed. The goal for queries is set against release 0.4.0.
"""

import argparse
import re
import statistics
import tempfile
from contextlib import ExitStack
from pathlib import Path

from benchmarks.documents.measure import costs_of, start_seconds
from benchmarks.documents.rows import PLAIN, READING_QUERIES, ROWS
from benchmarks.families.generator import Generator
from benchmarks.server.revisions import served_from
from benchmarks.server.servers import Server, free_port, resp_kv
from benchmarks.transfer.peers import find_kvrocks, kvrocks_command

MEAN_MAX, ROW_MAX, QUERIES_MAX = 1, 2, 0.2
STARTS = 15


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kvrocks", default=find_kvrocks(),
                        help="the program")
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


def compare(options: argparse.Namespace) -> dict[str, list[float]]:
    """Print each row as it is measured. Return by its name the ratios of CPU to Kvrocks and the baseline."""
    commands = {"resp-kv": resp_kv("--bind", "127.0.0.1"), "Kvrocks": kvrocks_command(options.kvrocks)}
    columns = ["CPU, µs", "Kvrocks", "ratio", "bytes written", "Kvrocks"]
    if options.baseline:
        commands["baseline"] = served_from(options.baseline.resolve(), "--bind", "127.0.0.1")
        columns += "baseline, µs", "ratio"
    ratios = {}
    with ExitStack() as running:
        def folder() -> str:
            return running.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir=options.dir))

        generator = Generator(Path(folder()))
        servers = [running.enter_context(Server(name, command, free_port(), directory=folder()))
                   for name, command in commands.items()]
        print(f"| | {' | '.join(columns)} |\n| --- |{' ---: |' * len(columns)}")
        for row in options.rows:
            ours, peer, *baselines = costs_of(row, servers, generator, options.rounds, options.seconds)
            ratios[row.name] = [ours.cpu_us / other.cpu_us for other in (peer, *baselines)]
            print(f"| {row.name} | {ours.cpu_us:,.0f} | {peer.cpu_us:,.0f} | {ratios[row.name][0]:.2f} "
                  f"| {ours.written_bytes:,.0f} | {peer.written_bytes:,.0f} |",
                  *[f"{old.cpu_us:,.0f} | {ratios[row.name][1]:.2f} |" for old in baselines], flush=True)
    return ratios


def judge(name: str, ratios: list[float], mean_max: float, row_max: float) -> None:
    if not ratios:
        return
    for figure, ratio, goal in (("geometric mean", statistics.geometric_mean(ratios), mean_max),
                                ("worst row", max(ratios), row_max)):
        print(f"{name}, {figure}: {ratio:.2f}, goal {goal}, {'met' if ratio <= goal else 'missed'}")


def main() -> None:
    options = parse_options()
    ratios = compare(options)
    plain = [ratios[row.name][0] for row in options.rows if row in PLAIN]
    judge("documents and single paths to Kvrocks", plain, MEAN_MAX, ROW_MAX)
    if options.baseline:
        queries = [ratios[row.name][1] for row in options.rows if row in READING_QUERIES]
        judge("reading queries to the baseline", queries, QUERIES_MAX, QUERIES_MAX)
        trees = Path(__file__).parents[2], options.baseline.resolve()
        ours, baseline = start_seconds([served_from(tree) for tree in trees], STARTS)
        print(f"start of an empty node: {ours * 1000:.0f} ms, baseline {baseline * 1000:.0f} ms")


if __name__ == "__main__":
    main()
