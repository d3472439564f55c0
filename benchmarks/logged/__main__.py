"""Logged commands and default pipelines in database 0, with clients at all nodes, beside an earlier release.

CPU is that of all three nodes for one operation, as the median of turns in which the releases alternate. A
ratio divides it by the CPU of the baseline's plain commands: a SET, or the same commands without MULTI.
The exit status is 1 if a goal is missed.
"""

import argparse
import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from functools import cache
from pathlib import Path
from statistics import geometric_mean
from tempfile import TemporaryDirectory

from benchmarks.families.choice import check_choice
from benchmarks.families.generator import Generator
from benchmarks.logged.loads import GOALS, Goal, Load
from benchmarks.logged.measure import Nodes, filled_nodes, median_cpu_us
from benchmarks.server.baseline import BASELINE_COMMIT, built
from benchmarks.server.revisions import REPOSITORY

MISSED = "MISSED"


def main() -> None:
    options = parse_options()
    baseline = built(options.baseline)
    is_missed = False
    with TemporaryDirectory() as folder:
        generator = Generator(Path(folder))
        for goal in GOALS:
            if not any(re.search(options.only, row.load.name) for row in goal.rows):
                continue
            with ExitStack() as running:
                clusters = [running.enter_context(filled_nodes(one, generator))
                            for one in (baseline, REPOSITORY)]
                for line in table(goal, clusters, options):
                    print(line, flush=True)
                    is_missed |= MISSED in line
    sys.exit(is_missed)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="benchmarks.logged", description=__doc__)
    parser.add_argument("--only", default="", metavar="REGEX", help="the rows whose names match")
    parser.add_argument("--rounds", type=int, default=5, help="turns of each release")
    parser.add_argument("--seconds", type=float, default=1, help="of one turn")
    parser.add_argument("--baseline", default=BASELINE_COMMIT, metavar="FOLDER",
                        help="a built clone, or a revision to build; by default that of 0.5.0")
    options = parser.parse_args()
    check_choice(parser, options, [row.load.name for goal in GOALS for row in goal.rows])
    return options


def table(goal: Goal, clusters: Sequence[Nodes], options: argparse.Namespace) -> Iterator[str]:
    """Yield the lines for a goal, which is judged only if all its rows are measured."""
    @cache
    def cpu_us(load: Load) -> list[float]:
        return median_cpu_us(clusters, load, options.rounds, options.seconds)

    rows = [row for row in goal.rows if re.search(options.only, row.load.name)]
    yield f"\n| {goal.title} | baseline, µs | current, µs | baseline, ratio | current, ratio |"
    yield "| --- |" + " ---: |" * 4
    for load, unit in dict.fromkeys(pair for row in rows for pair in ((row.unit, row.unit), row)):
        cells = [f"{one:.1f}" for one in cpu_us(load)]
        cells += [f"{one / cpu_us(unit)[0]:.2f}" for one in cpu_us(load)]
        yield f"| {load.name} | {' | '.join(cells)} |"
    if rows == goal.rows:
        before, now = (geometric_mean(cpu_us(row.load)[side] / cpu_us(row.unit)[0] for row in rows)
                       for side in (0, 1))
        wanted = goal.wanted_ratio / goal.baseline_ratio
        yield f"| geometric mean, without the plain commands | | | {before:.2f} | {now:.2f} |"
        yield (f"\nThat is {now / before:.2f} times the baseline. The goal is at most {wanted:.2f}: "
               f"{'met' if now / before <= wanted else MISSED}.")


if __name__ == "__main__":
    main()
