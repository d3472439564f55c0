"""Counts of rare branches, by which a regression test proves that its run has met its case.

Tests can watch the calls of Python functions, so only compiled code needs these marks. A name is a literal,
which leads from a branch to its test in tests/sim/regressions. Nothing in the server reads the counts.

Sources: TigerBeetle, src/testing/marks.zig.
"""

from collections import Counter

COUNTS: Counter[str] = Counter()


def reached(branch: str) -> None:
    COUNTS[branch] += 1
