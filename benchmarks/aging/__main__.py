"""CPU for one operation, memory and disk after one unit of history and after ten, with constant live data.

Each type gets two new stores, a young and an old one. The program fails if the old one needs more than 1.2
times as much. Only the disk may grow while a node is down, by what each row allows; that is shown as `held`.
benchmarks/README.md has the method.
"""

import argparse
import sys
from contextlib import closing

from benchmarks.aging.measure import Figure, measure
from benchmarks.aging.rows import RATIO_MAX, ROWS, SETUPS, TYPES, Row, can_run

ONE_NODE_FACTOR = 7


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=[*TYPES, *ROWS], default=list(TYPES), metavar="NAME",
                        help="types, or rows that get stores of their own: %(choices)s")
    parser.add_argument("--setups", nargs="+", choices=SETUPS, default=["one", "spread", "whole-down"],
                        help="one node, or three with that kind of database; default: one spread whole-down")
    parser.add_argument("--unit", type=int, default=1000, help="operations in a unit of history. One node "
                        f"gets {ONE_NODE_FACTOR} times as many, and costly rows get fewer")
    parser.add_argument("directives", nargs="*", help="for all nodes, after --")
    options = parser.parse_args()
    if options.unit < 1:
        parser.error("--unit must be at least 1")
    return options


def rows_of(name: str, setup: str) -> list[Row]:
    rows = TYPES.get(name) or [ROWS[name]]
    for row in rows:
        if not can_run(row, setup):
            print(f"| {setup} | {row.name} | | | | | | needs all nodes |")
    return [row for row in rows if can_run(row, setup)]


def line_of(setup: str, figure: Figure) -> str:
    growth = "" if figure.growth is None else f"{figure.growth:,.1f}"
    return (f"| {setup} | {figure.subject} | {figure.unit} | {figure.young:,.1f} | {figure.old:,.1f} | "
            f"{figure.ratio:.2f} | {growth} | {figure.verdict} |")


def median_of_three(first: Figure, setup: str, unit: int, directives: list[str]) -> Figure:
    """Measure the CPU time of a row twice more, on new stores. Among a hundred, some miss by chance."""
    figures, name = [first], first.subject
    for _ in range(2):
        with closing(measure(setup, name, [ROWS[name]], unit, directives)) as run:
            figures.append(next(run))
        print(line_of(setup, figures[-1]._replace(subject=f"{name}, again")), flush=True)
    return sorted(figures, key=lambda figure: figure.ratio)[1]


def main() -> int:
    options, miss_count = parse_options(), 0
    print("| set-up | load | | one unit | ten units | ratio | bytes for each operation | |")
    print("| --- | --- | --- | ---: | ---: | ---: | ---: | --- |")
    for setup in options.setups:
        unit = options.unit * (ONE_NODE_FACTOR if setup == "one" else 1)
        for name in options.only:
            rows = rows_of(name, setup)
            for figure in list(measure(setup, name, rows, unit, options.directives)) if rows else ():
                print(line_of(setup, figure), flush=True)
                if figure.verdict == "MISS" and figure.growth is None:
                    figure = median_of_three(figure, setup, unit, options.directives)
                miss_count += figure.verdict == "MISS"
    print(f"\nFigures that miss the goal of {RATIO_MAX} times: {miss_count}")
    return int(miss_count > 0)


if __name__ == "__main__":
    sys.exit(main())
