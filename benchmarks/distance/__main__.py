"""Real nodes in distant data centres. It needs root, for network namespaces.

    python -m benchmarks.distance --only layouts
    python -m benchmarks.distance --round-trip 200 --only elections round-trips --baseline ../older
"""

import argparse
import sys
from pathlib import Path

from benchmarks.distance import errors, layouts, link
from benchmarks.distance.sites import ROOT, Run
from tests.e2e.network import why_not

PARTS = {"layouts": layouts.layouts, "copies": link.copies, "new-centre": link.new_centre,
         "round-trips": link.round_trips, "busy-key": errors.busy_key, "elections": errors.elections,
         "joins": errors.joins}


def main() -> None:
    usual = Run()
    parser = argparse.ArgumentParser(prog="python -m benchmarks.distance", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--round-trip", type=float, default=usual.round_trip_ms, metavar="MS")
    parser.add_argument("--jitter", type=float, default=usual.jitter, help="up to this share comes on top")
    parser.add_argument("--partitions", type=int, default=usual.partitions)
    parser.add_argument("--rounds", type=int, default=usual.rounds)
    parser.add_argument("--seconds", type=float, default=usual.seconds, help="of a round")
    parser.add_argument("--baseline", type=Path, metavar="TREE", help="a built checkout to measure as well")
    chosen = parser.parse_args()
    if missing := why_not():
        sys.exit(str(missing))
    trees = {"now": ROOT} | ({"baseline": chosen.baseline.resolve()} if chosen.baseline else {})
    runs = [Run(chosen.round_trip, chosen.jitter, chosen.partitions, chosen.rounds, chosen.seconds, tree)
            for tree in trees.values()]
    print(f"| at {chosen.round_trip:g} ms | {' | '.join(trees)} |\n| --- |{' ---: |' * len(trees)}")
    for name in chosen.only:
        for rows in zip(*[PARTS[name](run) for run in runs], strict=True):
            print(f"| {rows[0][0]} | {' | '.join(figure for _, figure in rows)} |", flush=True)


if __name__ == "__main__":
    main()
