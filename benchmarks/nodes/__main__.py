"""The frames between 3, 6 and 12 real nodes with three copies: in the background, and for each command.

The background is that of the whole cluster, under GET, SET and INCR of random keys at all nodes. Each other
row sends one command to a node without a copy of its key. In the rows of messages and events, each node also
has a subscriber of another channel.
"""

import argparse
from pathlib import Path

from benchmarks.nodes.measure import measure
from benchmarks.nodes.rows import COPIES, Row

THIS_TREE = Path(__file__).parents[2]
SHOWN_MIN = 0.05


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, nargs="+", default=[3, 6, 12], help="the sizes of the clusters")
    parser.add_argument("--rate", type=int, default=200, help="commands a second")
    parser.add_argument("--seconds", type=float, default=10, help="for which the background is counted")
    parser.add_argument("--baseline", type=Path, metavar="TREE", help="another built tree of resp-kv")
    options = parser.parse_args()
    if min(options.nodes) < COPIES or options.rate <= 0 or options.seconds <= 0:
        parser.error(f"--nodes must be at least {COPIES}, and --rate and --seconds above 0")
    if options.baseline and not any(options.baseline.glob("engine/*.so")):
        parser.error(f"--baseline is no built tree of resp-kv; run `make build` in {options.baseline}")
    return options


def line_of(build: str, nodes: int, row: Row) -> str:
    kinds = ", ".join(f"{kind} {count:.1f}" for kind, count in row.kinds.items() if count >= SHOWN_MIN)
    return f"| {build} | {nodes} | {row.name} | {row.total:,.1f} | {kinds} |"


def main() -> None:
    options = parse_options()
    trees = {"this tree": THIS_TREE} | ({"baseline": options.baseline} if options.baseline else {})
    print("| build | nodes | | frames | by kind |\n| --- | ---: | --- | ---: | --- |")
    for nodes in options.nodes:
        for build, tree in trees.items():
            for row in measure(tree, nodes, options.rate, options.seconds):
                print(line_of(build, nodes, row), flush=True)


if __name__ == "__main__":
    main()
