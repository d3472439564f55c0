"""Where one partition is, also while a replica of it moves.

    stage           read from   a write needs its level in   ends when
    AT_REST         old         old (= new)                  a new replica is to come, go, or be exchanged
    FILLING         old         old and new                  the new replica has what the old ones have
    FILLED          new         old and new                  most of the old ones know of this stage

One replica moves at a time, so every majority of the old ones meets every majority of the new ones. The
stages follow each other in this order, or FILLING goes back to AT_REST where a move is given up.

The exception is a cluster that is founded on the data of one node: all new replicas copy from it in one move,
and FILLING ends when every one of them has everything.
"""

from typing import NamedTuple

AT_REST, FILLING, FILLED = range(3)


class Assignment(NamedTuple):
    """`since`: the epoch in which it last changed. `old` and `new`: member numbers in the order of
    preference; the first one that may be read coordinates."""

    since: int
    stage: int
    old: tuple
    new: tuple

    @property
    def readable(self):
        """Those that may answer reads."""
        return self.new if self.stage == FILLED else self.old

    @property
    def newcomer(self):
        """The member that is to hold it and did not, or None."""
        return next((member for member in self.new if member not in self.old), None)

    @property
    def newcomers(self):
        """All members that are to hold it and did not. The first is `newcomer`, which takes the steps."""
        return [member for member in self.new if member not in self.old]

    @property
    def written(self):
        """All that take writes, the readable ones first."""
        if self.stage == AT_REST:
            return self.old
        return tuple(dict.fromkeys(self.readable + self.old + self.new))


def at_rest(replicas, since=1):
    """The Assignment of a partition that does not move."""
    return Assignment(since, AT_REST, tuple(replicas), tuple(replicas))
