"""Who holds what: the outcome of a claim, and the members it is about.

A Placement is plain data; its replicas stand in the topology document.
"""

from collections.abc import Sequence
from typing import NamedTuple


class Member(NamedTuple):
    """A node as placement sees it."""

    name: str
    """Stable for life, unique: the 40-hex node id."""
    server: str
    """The physical host. Processes of one host share its fate, so they share its replicas."""
    dc: str = ""
    rack: str = ""
    weight: float = 1.0
    """How much it should hold in comparison with others; above 0."""


class Placement(NamedTuple):
    """The replicas of every partition.

    members   tuple of Member, sorted by name; everywhere else a member is its index in here
    replicas  replicas[p] = tuple of members in order of preference, [0] = preferred coordinator"""

    members: tuple[Member, ...]
    replicas: Sequence[Sequence[int]]

    def loads(self):
        """How many replicas each member holds."""
        counts = [0] * len(self.members)
        for replicas in self.replicas:
            for index in replicas:
                counts[index] += 1
        return counts

    def firsts(self):
        """Of how many partitions each member is the preferred coordinator."""
        counts = [0] * len(self.members)
        for replicas in self.replicas:
            if replicas:
                counts[replicas[0]] += 1
        return counts
