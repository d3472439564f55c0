"""How evenly the real placement divides a spread database, by the numbers of nodes and of partitions.

    python -m benchmarks.elastic.balance
    python -m benchmarks.elastic.balance --nodes 40,80 --partitions 512

A cell has two figures for three copies on equal nodes: how far the worst node is from the mean in the copies
that it stores, and in the partitions that it leads. Each is the worse of a cluster that was founded at this
size, and one that has doubled to it.
"""

import argparse
from collections import Counter
from collections.abc import Sequence

from cluster.placement.claim import claim
from cluster.placement.placement import Member

COPIES = 3


def main(arguments: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="benchmarks.elastic.balance", description=__doc__.split("\n")[0])
    parser.add_argument("--nodes", type=numbers, default="12,25,50,100,200")
    parser.add_argument("--partitions", type=numbers, default="256,1024,2048,4096")
    options = parser.parse_args(arguments)
    print("| partitions |", " | ".join(f"{nodes} nodes" for nodes in options.nodes), "|")
    print("| ---: " * (1 + len(options.nodes)) + "|")
    for partitions in options.partitions:
        cells = ["{:.0f} / {:.0f}".format(*imbalance(nodes, partitions)) for nodes in options.nodes]
        print(f"| {partitions:,} |", " | ".join(cells), "|")


def numbers(text: str) -> list[int]:
    return [int(word) for word in text.split(",")]


def imbalance(nodes: int, partitions: int) -> tuple[float, float]:
    """Return the greatest deviation of the copies and of the first places, in percent."""
    members = [Member(name=f"node{number}", server=f"server{number}") for number in range(nodes)]
    half = claim(members[:(nodes + 1) // 2], partitions, COPIES)
    placements = [claim(members, partitions, COPIES, previous).replicas for previous in (None, half)]
    return (max(deviation([member for row in rows for member in row], nodes) for rows in placements),
            max(deviation([row[0] for row in rows], nodes) for rows in placements))


def deviation(holders: list[int], nodes: int) -> float:
    counts = Counter(holders)
    return 100 * max(abs(counts[node] * nodes / len(holders) - 1) for node in range(nodes))


if __name__ == "__main__":
    main()
