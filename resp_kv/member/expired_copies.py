"""When tracking clients on a cluster are told that a key has expired.

A client that is told reads the key again. The clock of its own node or of any replica may judge that read. If
that clock is behind, the client gets the old value, and would keep it for ever. So it is told when all living
replicas have voted (expiry_votes.py), and this node's clock has reached the deadline too.

A replica that is frozen or lacks the key is awaited only briefly. If it votes later, clients are told again.
So the estimate of the other clocks only saves invalidations, and no copy depends on it.

A distant replica may reach a deadline while the write that has replaced it is still on its way. Its note of
that write (caching.py) *withdraws* its vote, as if the write had come in time, and only the write is told.

A clock that is set back shows expired keys again. All keys count as changed when it has caught up.
"""

from functools import partial
from typing import Any

from cluster.placement.keys import stored_key
from cluster.timing import timers
from cluster.versions.hlc import wall_ms
from resp_kv.messages.observers import DATABASE_AT

Expiry = tuple[bytes, int]     # stored key, deadline_ms

LEAD_MS_MAX = 350                          # of one clock before another, that a wait for votes allows for
ROUNDING_MS = 2                            # by which two clocks seem to move against each other


class ExpiredCopies:
    """`observers` are those of the Node, with the clients that keep copies."""

    def __init__(self, relay: Any, observers: Any, coordinator: Any) -> None:
        self.relay = relay
        self.observers = observers
        self.coordinator = coordinator
        self.clock = coordinator.clock
        self.env = coordinator.env
        self.awaited: dict[bytes, dict[int, int]] = {}         # stored key -> {deadline_ms: voters as bits}
        self.latest_ms = 0                 # the latest deadline that this node has taken for passed
        self.checked_ms = 0                # its time at the last `check_clock`
        self.offset_ms = 0                 # how far that was ahead of the monotonic clock

    def is_needed(self, expired: list[Expiry]) -> bool:
        """Note these deadlines, and return whether a client has or can still get a copy of such a key."""
        return bool(self.note_deadlines(expired) > self.clock.now_ms or self.observers.tracking.trackers)

    def note_deadlines(self, expired: list[Expiry]) -> int:
        """Return the last of them."""
        last_ms = max([deadline_ms for _, deadline_ms in expired], default=0)
        self.latest_ms = max(self.latest_ms, min(last_ms, self.clock.now_ms))
        return last_ms

    def await_votes(self, member: int, expired: list[Expiry]) -> None:
        """A member has voted for these keys, and some living replica has not."""
        new = []
        for stored, deadline_ms in expired:
            voters = self.awaited.setdefault(stored, {})
            if deadline_ms not in voters:
                new.append((stored, deadline_ms))
            voters[deadline_ms] = voters.get(deadline_ms, 0) | 1 << member
        if new:
            wait_ms = self.env.timers.anywhere(timers.EXPIRY_AGREED) + min(self.lead_ms(member), LEAD_MS_MAX)
            self.env.call_later(wait_ms, partial(self.give_up, new))

    def withdraw(self, member: int, database: int, key: bytes | None, hlc: int, new_deadline_ms: int) -> None:
        """A member has stored a logged write of a key, or with None the flush of a physical database."""
        written = [stored_key(database, key)] if key is not None else [
            stored for stored in self.awaited if stored[DATABASE_AT] == database]
        for stored in written:
            voters = self.awaited.get(stored, {})
            for deadline_ms in voters:
                if wall_ms(hlc) < deadline_ms and deadline_ms != new_deadline_ms:
                    voters[deadline_ms] &= ~(1 << member)

    def give_up(self, expired: list[Expiry]) -> None:
        self.invalidate([expiry for expiry in expired if self.end_wait(*expiry)])

    def end_wait(self, stored: bytes, deadline_ms: int) -> int:
        """Return the members whose votes have waited, and still hold."""
        if stored not in self.awaited:
            return 0
        members = self.awaited[stored].pop(deadline_ms, 0)
        if not self.awaited[stored]:
            del self.awaited[stored]
        return members

    def invalidate(self, expired: list[Expiry]) -> None:
        """Tell the clients as soon as this node's clock agrees. A clock that is far off is not waited for."""
        for expiry in expired:
            self.end_wait(*expiry)
        if not self.is_needed(expired):
            return
        due, early = [], []
        for stored, deadline_ms in expired:
            if 0 < deadline_ms - self.clock.now_ms <= 2 * self.clock.drift_ms_max:
                early.append((stored, deadline_ms))
            else:
                due.append(stored)
        self.observers.invalidate_expired(due)
        if early:
            last_ms = max(deadline_ms for _, deadline_ms in early)
            self.env.call_later(last_ms - self.clock.now_ms, partial(self.invalidate, early))

    def lead_ms(self, member: int) -> int:
        """Return how far a member's clock seems to be ahead of the slowest one."""
        keeper = self.coordinator.remote.timekeeper
        if keeper is None:
            return 0
        ahead = {other: keeper.ahead_ms(other, self.clock.now_ms, self.env.monotonic_ms)
                 for other in self.relay.others}
        return int(ahead.get(member, 0) - min([0, *ahead.values()]))

    def check_clock(self) -> None:
        """Notice whether this node's clock has gone back behind a deadline. Call it regularly."""
        now_ms = self.clock.now_ms
        offset_ms = now_ms - self.env.monotonic_ms
        back_ms = self.offset_ms - offset_ms
        if back_ms > ROUNDING_MS and self.checked_ms - back_ms < self.latest_ms:
            self.env.call_later(max(self.latest_ms - now_ms, 0) + ROUNDING_MS,
                                self.coordinator.replica.touch_everything)
        self.checked_ms = now_ms
        self.offset_ms = offset_ms
