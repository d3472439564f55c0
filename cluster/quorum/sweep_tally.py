"""Counts the answers to a sweep (requests/sweeps.pyx), which asks every member that holds a partition.

A Tally has room for the replicas of one key. Here a set of members is an integer of any length, with one bit
for each member's number. A level is met when it is met in every set of replicas, so any number of members may
be missing as long as too many of them never share a partition.
"""

from collections.abc import Iterable

from cluster.quorum.levels import flushing_count


class SweepTally:
    """`replica_sets` has the replicas of each partition: the old and the new ones, if it moves.
    `open`, `acks` and `refused` mean what they mean in a Tally."""

    def __init__(self, replica_sets: Iterable[tuple[int, ...]], level: int) -> None:
        self.needs = {mask_of(members): flushing_count(level, len(members))
                      for members in dict.fromkeys(replica_sets)}
        self.everywhere = 0
        for mask in self.needs:
            self.everywhere |= mask
        self.members = members_in(self.everywhere)
        self.sufficient = self.everywhere      # the last set that has met the level
        self.begin()

    def begin(self) -> None:
        self.open = self.acks = self.refused = 0

    def is_open(self, member: int) -> bool:
        return bool(self.open >> member & 1)

    def ask(self, member: int) -> None:
        self.open |= 1 << member

    def lose(self, member: int) -> None:
        self.open &= ~(1 << member)

    def take(self, member: int) -> None:
        self.lose(member)
        self.acks |= 1 << member

    def refuse(self, member: int) -> None:
        self.lose(member)
        self.refused |= 1 << member

    def enough(self) -> bool:
        return self.is_met_by(self.acks)

    def hopeful(self) -> bool:
        return self.is_met_by(self.acks | self.open)

    def have_all_answered(self) -> bool:
        return self.acks | self.refused == self.everywhere

    def is_met_by(self, answered: int) -> bool:
        if not self.sufficient & ~answered:
            return True
        if any((mask & answered).bit_count() < count for mask, count in self.needs.items()):
            return False
        self.sufficient = answered
        return True

    def weakest(self) -> tuple[list[int], int]:
        """Return the set of replicas that is furthest from the level, and how many of them that takes."""
        answered = self.acks if self.hopeful() else self.acks | self.open
        mask = min(self.needs, key=lambda mask: (mask & answered).bit_count() - self.needs[mask])
        return members_in(mask), self.needs[mask]


def mask_of(members: Iterable[int]) -> int:
    return sum(1 << member for member in members)


def members_in(mask: int) -> list[int]:
    return [member for member in range(mask.bit_length()) if mask >> member & 1]
