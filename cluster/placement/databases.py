"""Which physical number each logical database has; the number says whether its keys lie together (keys.pyx).

A *whole* database lies in one partition. So one node runs all its commands, and whatever these touch changes
as one, also keys that a script makes up while it runs; it has the capacity of that node. A *spread* one has
the capacity of the cluster, and only keys of one slot change as one.

The numbers are part of every stored key. A directory gets them before anything is written there, a cluster
with its first document, and a cluster never changes them: another placement would be another set of keys.
Only a single node that founds a cluster writes its keys again, to make a spread database whole.
"""

from collections.abc import Iterable

from cluster.placement.errors import DocumentError, need
from cluster.placement.keys import WHOLE, run_of
from cluster.placement.partitions import partition_of

COUNT = 16
SPREAD = tuple(range(COUNT))
RUN_PARTITIONS = 256               # partitions so large that they hold the longest run


def numbers_of(whole, partitions):
    """Physical numbers for the logical databases, of which those in `whole` shall be so with this many
    partitions."""
    shorter = max(0, partitions.bit_length() - RUN_PARTITIONS.bit_length())
    return tuple([WHOLE | shorter << 4 | logical if logical in whole else logical for logical in SPREAD])


def made_whole(numbers, wanted):
    """Return the physical `numbers` of a directory after each database has become whole that is so in
    `wanted`. Each keeps its four low bits, which SWAPDB may have exchanged, so no two get the same run."""
    return tuple([number | wish & ~(COUNT - 1) if not is_whole(number) else number
                  for number, wish in zip(numbers, wanted, strict=True)])


def is_whole(number):
    return number >= WHOLE


def whole_in(numbers):
    """The logical databases that are whole."""
    return tuple([logical for logical, number in enumerate(numbers) if is_whole(number)])


def check_databases(numbers, partitions):
    """Raise DocumentError unless these are numbers that a cluster with so many partitions can have."""
    need(len(numbers) == COUNT == len(set(numbers)) and all(
        type(number) is int and 0 <= number < 2 * WHOLE for number in numbers), "databases")
    for logical in whole_in(numbers):
        first, last = run_of(numbers[logical])
        if partition_of(first, partitions) != partition_of(last, partitions):
            raise DocumentError(f"the keys of database {logical} do not fit into one of {partitions} "
                                "partitions: choose fewer (cluster-partitions), or begin with an empty "
                                "directory")


def shown(logical):
    """Numbers as the directive has them: 1-3 7"""
    return " ".join([f"{first}-{last}" if first < last else f"{first}" for first, last in runs_of(logical)])


def runs_of(numbers: Iterable[int]) -> list[list[int]]:
    """Return [first, last] for each series of consecutive numbers."""
    runs: list[list[int]] = []
    for number in numbers:
        if runs and runs[-1][1] == number - 1:
            runs[-1][1] = number
        else:
            runs.append([number, number])
    return runs
