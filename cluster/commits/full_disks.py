"""Which members have a full disk, and what a commit log takes then.

A full replica logs only the entries that remove data, and those with which a new leader finishes the work of
the last one. It applies all that it has logged. So it can vote, follow and lead.

    f   the sender's disk is full (flags 1), is full but invites upkeep (3), or has room again (0); repeated
        while it is full

*Upkeep* is a write such as EXPIRE or RENAME, which Redis allows at its maxmemory. Only the leader sees the
command. But where most replicas are full it proposes no other entry that adds data, so its followers take
each such entry for upkeep. A full leader judges its size by its own reserve, and any other by the smallest.

A leader refuses an entry that a majority would refuse before it logs it, and a full leader steps aside only
if the others have room. Otherwise each refused write would cost an election, and fail the deletes behind it.
Wrong knowledge costs just that, since each replica judges an entry by itself.

A transaction across slots holds no new keys on a full disk, unless it only removes data. But the keys that it
holds are always released, even by a commit that adds data. The reserve keeps room for that.
"""

from collections.abc import Callable
from typing import Any

from cluster.bus.wire import frame_of
from cluster.commits.entries import tail_versions
from cluster.errors import DiskFull
from cluster.items.removals import only_remove, sorted_by_step
from cluster.quorum.levels import QUORUM

EXPIRY_MS = 3000               # of a member's word that it is full
IS_FULL, INVITES_UPKEEP = 1, 2
INVITED_BYTES_MAX = 128 << 10  # of an entry, for which even the smallest reserve has room
MOST_ARE_FULL = ("MISCONF writes are refused: too many replicas of this key have a full disk. Delete keys, "
                 "or make room on the nodes that `resp-kv status` names. Reads go on")


class FullDisks:
    """`leaders` is {group: Leader} of this node. The shell sets `describe_dead_data`. Replicas hold much the
    same, so a refusal for the sake of others gives this node's estimate."""

    def __init__(self, coordinator: Any, leaders: dict[int, Any]) -> None:
        self.env, self.roster, self.replica = coordinator.env, coordinator.roster, coordinator.replica
        self.leaders = leaders
        self.until_ms: dict[int, int] = {}     # of the other members that are full
        self.inviting: set[int] = set()        # those of them that invite upkeep
        self.has_told_full = False
        self.describe_dead_data: Callable[[], str] = str
        self.refusal = MOST_ARE_FULL

    def tick(self) -> None:
        is_full, now_ms = self.env.store.is_full, self.env.monotonic_ms
        if is_full or self.has_told_full:
            flags = IS_FULL | INVITES_UPKEEP * self.env.store.invites_upkeep() if is_full else 0
            frame = frame_of("f", flags=flags)
            for member in range(len(self.roster.members)):
                if member != self.roster.me and self.roster.is_alive(member):
                    self.env.send_to(member, frame)
        self.has_told_full = is_full
        self.until_ms = {member: end_ms for member, end_ms in self.until_ms.items() if now_ms < end_ms}

    def receive(self, member: int, flags: int) -> None:
        self.inviting.discard(member)
        if flags & INVITES_UPKEEP:
            self.inviting.add(member)
        if flags:
            if member not in self.until_ms:    # it may step aside, and commands must not be sent back to it
                for leader in self.leaders.values():
                    leader.election.forget_target(member)
            self.until_ms[member] = self.env.monotonic_ms + EXPIRY_MS
            if dead_data := self.describe_dead_data():
                name = self.roster.name_of(self.roster.me)
                self.refusal = f"{MOST_ARE_FULL}. On the replica {name}: {dead_data}"
        else:
            self.until_ms.pop(member, None)

    def has_room(self, member: int) -> bool:
        return not (self.env.store.is_full if member == self.roster.me else member in self.until_ms)

    def takes_upkeep(self, member: int) -> bool:
        return self.has_room(member) or (
            self.env.store.invites_upkeep() if member == self.roster.me else member in self.inviting)

    def most_have_room(self, plan: Any, level: int) -> bool:
        """Return whether the living replicas that take all writes are enough for a log's level."""
        return self.are_enough(plan, level, self.has_room)

    def are_enough(self, plan: Any, level: int, counts: Callable[[int], bool]) -> bool:
        positions = sum(1 << position for position, member in enumerate(plan.replicas)
                        if counts(member) and self.roster.is_alive(member))
        return bool(plan.need_of(level, True).is_met(positions))

    def admit(self, plan: Any, level: int, versions: list[Any], is_upkeep: bool) -> None:
        """Raise WriteRefused unless this node may propose entries with these Versions."""
        is_upkeep = is_upkeep and not self.most_have_room(plan, QUORUM) and (
            self.are_enough(plan, level, self.takes_upkeep))
        if self.env.store.is_full:
            self.admit_here(versions, may_be_upkeep=is_upkeep)
        elif is_upkeep and bytes_of(versions) <= INVITED_BYTES_MAX:
            return
        elif not (all(map(self.has_room, plan.replicas)) or self.most_have_room(plan, level)
                  or only_remove(self.replica, sorted_by_step(self.roster, versions)[0])):
            raise DiskFull(self.refusal)

    def admit_here(self, versions: list[Any], *, may_be_upkeep: bool = True) -> None:
        """Raise WriteRefused unless this node's full disk logs entries with these Versions. It has kept no
        room for a part that it has refused, and leaves the end of that, like upkeep, to the others if they
        can take it."""
        others, weight, endings = sorted_by_step(self.roster, versions)
        for key in endings:
            if key not in self.replica.open_parts and self.most_have_room(self.roster.plan_for(key), QUORUM):
                self.env.store.admit_addition()
        try:
            if others:
                self.replica.admit(others)
        except DiskFull:
            if not may_be_upkeep or self.most_have_room(self.roster.plan_for(others[0].key), QUORUM):
                raise
            self.env.store.admit_upkeep(bytes_of(others))
        if weight or endings:
            self.env.store.admit_step(weight)

    def takes_additions(self, plan: Any) -> bool:
        """Return whether no full disk stands in the way of an entry that this node proposes."""
        return not self.env.store.is_full and (not self.until_ms or self.most_have_room(plan, QUORUM))

    def held_weight(self) -> int:
        """Return how many bytes this replica may have to store until all its keys are released."""
        return sum(weight for _, _, weight in self.replica.open_parts.values())

    def is_logged(self, version: Any) -> bool:
        """Return whether a Version belongs to an entry that this replica holds."""
        partition = self.roster.plan_for(version.key).partition
        for group in (2 * partition, 2 * partition + 1):
            log = self.leaders[group].log if group in self.leaders else None
            for records in map(log.records_of, range(log.count)) if log is not None else ():
                if version.key in records and any((each.key, each.hlc) == (version.key, version.hlc)
                                                  for each in tail_versions(records)):
                    return True
        return False


def bytes_of(versions: list[Any]) -> int:
    return sum(version.size for version in versions)
