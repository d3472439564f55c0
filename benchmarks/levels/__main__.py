"""What naming a level in a command costs, and the trade between the levels, on three nodes.

    make bench NAME=levels
    make bench NAME=levels ARGS="--only words --whole"
    make bench NAME=levels ARGS="--only trade --rounds 3 --seconds 0.2 --plot levels.svg"

Progress goes to standard error, and the Markdown tables to standard output. words.py and trade.py have the
methods.
"""

import argparse
import sys
from pathlib import Path

from benchmarks.levels import trade, words
from benchmarks.levels.nodes import PORTS
from benchmarks.levels.plot import plot
from benchmarks.levels.settings import Settings, report_progress
from benchmarks.levels.table import table

DEFAULT_PLOT = Path(__file__).parents[2] / "docs" / "levels.svg"


def main() -> None:
    options = parse_options()
    settings = Settings(options.port, options.rounds, options.seconds)
    if options.only != "trade":
        databases = [words.SPREAD, words.WHOLE] if options.whole else [words.SPREAD]
        print(*words.table(words.measure(settings, databases)), "", sep="\n", flush=True)
    if options.only != "words":
        networks = [trade.measure(settings, round_trip_ms) for round_trip_ms in (0, options.round_trip_ms)]
        print(*table(networks), sep="\n", flush=True)
        options.plot.write_text(plot(networks), encoding="utf-8")
        report_progress(f"The plot is in {options.plot}.")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="benchmarks.levels", description=__doc__.split("\n")[0])
    parser.add_argument("--only", choices=("words", "trade"), help="run one of the two parts")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=0.5,
                        help="of one turn; the steps of the trade take between one and two of them")
    parser.add_argument("--port", type=int, default=8300, help=f"the first of {PORTS}")
    parser.add_argument("--whole", action="store_true", help="run the words in a whole database too")
    parser.add_argument("--round-trip-ms", type=float, default=2, metavar="MS",
                        help="what the trade adds between the nodes, half of it in each direction")
    parser.add_argument("--plot", type=Path, default=DEFAULT_PLOT, metavar="FILE",
                        help="the SVG of the trade; by default levels.svg among the docs")
    options = parser.parse_args()
    if options.rounds < 1 or options.seconds <= 0 or options.round_trip_ms <= 0:
        parser.error("--rounds, --seconds and --round-trip-ms must be greater than 0")
    if not options.plot.parent.is_dir():
        parser.error(f"the folder {options.plot.parent} does not exist")
    return options


if __name__ == "__main__":
    try:
        main()
    except RuntimeError as error:
        sys.exit(f"The benchmark has failed: {error}")
