"""The tables of docs/performance.md: one node and three, beside Redis and Kvrocks, from one run.

    make bench NAME=summary
    make bench NAME=summary ARGS="--only 'GET|PFADD' --rounds 3 --seconds 0.2"

Progress goes to standard error, and the Markdown tables to standard output. measure.py has the method.
"""

import argparse
import re
import sys

from benchmarks.cluster.load import has_bullmq
from benchmarks.summary.measure import Settings, measure
from benchmarks.summary.rows import BULLMQ, ROWS
from benchmarks.summary.tables import tables
from benchmarks.transfer.peers import find_kvrocks


def main() -> None:
    parser = argparse.ArgumentParser(prog="benchmarks.summary", description=__doc__.split("\n")[0])
    parser.add_argument("--only", default="", metavar="REGEX", help="the rows whose names match")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=0.5, help="of one store's turn")
    parser.add_argument("--port", type=int, default=7600, help="the first of twelve")
    parser.add_argument("--kvrocks", metavar="PATH", help="the program; without one Kvrocks is left out",
                        default=find_kvrocks())
    options = parser.parse_args()
    rows = [row for row in ROWS if re.search(options.only, row.name)]
    if BULLMQ in rows and not has_bullmq():
        print("BullMQ is left out: it needs `npm install --prefix tests/e2e/node`", file=sys.stderr)
        rows.remove(BULLMQ)
    if not rows or options.rounds < 1 or options.seconds <= 0:
        parser.error("at least one row and one round of some time are needed")
    settings = Settings(options.port, options.kvrocks, options.rounds, options.seconds)
    measured, versions = measure(rows, settings)
    print("\n".join([f"This run: {versions}.", *tables(measured)]))
    if any(sample.problem for row in measured.values() for turns in row.values() for sample in turns):
        sys.exit("Some turns had errors or missed their keys. Their cells say `failed`.")


if __name__ == "__main__":
    main()
