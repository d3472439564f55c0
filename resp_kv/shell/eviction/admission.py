"""Turns the room that a bounded folder has left into grants for the writers of its caches.

This alone keeps the bound. So an estimate that is wrong, or eviction that is slow, costs only hits or time.
"""

from typing import Any

from resp_kv.eviction.alone import LocalEviction
from resp_kv.eviction.shares import TOMBSTONES_MAX, Contents
from resp_kv.eviction.throttle import THIS_NODE

ROOM_PER_COMMAND_BYTE = 3          # a write is in the log, in the reserve and in the table of its flush
FREED_PER_WRITTEN_BYTE = 4         # while the folder shrinks to a new bound
# Shares of the bound:
SLOW_ROOM = 0.05                   # with less room, writers are slowed
LEAST_ROOM = 0.008                 # less counts as none, or writers would crawl towards it for minutes
MARGIN_MAX = 0.06
UPKEEP_ROOM = 0.03                 # for commands that add no data, when the others are refused
FAR_OVER = 1.1
CROWDED_CACHES = 1 / 8             # that may be written where the other databases take all
BUSY_MS = 1000                     # after the last write
OVERDRAFT_MS = 10_000              # after which its margin is halved
STALLED_MS, GIVEN_UP_MS = 10_000, 30_000           # without any room

REFUSAL = "OOM command not allowed when used disk > 'eviction-disk-bytes': {}. Reads and deletes go on"


class Admission:
    """The owner sets `contents` after each estimate, and `sampled_bytes` to what the quota had spent then."""

    def __init__(self, server: Any, eviction: LocalEviction) -> None:
        self.node, self.engine, self.estimator = server.node, server.engine, server.estimator
        self.eviction, self.evictor, self.quota = eviction, eviction.evictor, eviction.throttle.quota
        self.contents, self.sampled_bytes = Contents(), 0
        self.shrinking: tuple[int, int] | None = None      # (freed, spent) bytes when that began
        self.position = self.written_ms = 0                # `received_bytes`, and when it last grew
        self.granted_bytes = self.overdraft_bytes = self.overdrawn_ms = 0
        self.had_repair_room_ms = self.had_upkeep_room_ms = self.node.monotonic_ms
        self.full_since_ms: int | None = None              # None while the writers have room
        self.upkeep_floor_bytes: int | None = None         # the folder's room at which upkeep waits

    @property
    def bound_bytes(self) -> int:
        return int(self.node.config.eviction_bytes)

    @property
    def is_busy(self) -> bool:
        return bool(self.node.monotonic_ms < self.written_ms + BUSY_MS)

    @property
    def waited_ms(self) -> int:
        """How long there has been no room, from the first look that has found none."""
        return 0 if self.full_since_ms is None else int(self.node.monotonic_ms - self.full_since_ms)

    def received_bytes(self) -> int:
        return int(self.engine.written_position + self.engine.schedule.counters["ingested_bytes"])

    def begin(self, used_bytes: int) -> None:
        """The directives have changed."""
        self.full_since_ms, self.position = None, self.received_bytes()
        is_far_over = used_bytes > FAR_OVER * self.bound_bytes
        self.shrinking = (self.evictor.freed_bytes, self.quota.spent_bytes) if is_far_over else None

    def admit_all(self) -> None:
        """No database is a cache here."""
        self.eviction.throttle.withdraw(THIS_NODE)
        self.contents, self.full_since_ms = Contents(), None
        self.hold_repair(False)

    def margin_bytes(self) -> int:
        """Return the room that is kept for writes beyond the grants. A large command passes with any grant,
        and a script may store more than it has sent."""
        now_ms = self.node.monotonic_ms
        excess_bytes = self.received_bytes() - self.position - self.granted_bytes
        if excess_bytes >= self.overdraft_bytes or now_ms >= self.overdrawn_ms + OVERDRAFT_MS:
            self.overdraft_bytes, self.overdrawn_ms = max(excess_bytes, self.overdraft_bytes // 2), now_ms
        return min(2 * self.overdraft_bytes, int(MARGIN_MAX * self.bound_bytes))

    def grant(self, folder_room_bytes: int) -> int:
        """Return the room of the writers, which an estimate may make smaller than that of the folder."""
        now_ms, room_bytes = self.node.monotonic_ms, self.room_for_writers(folder_room_bytes)
        if room_bytes < LEAST_ROOM * self.bound_bytes:
            room_bytes = 0
        if room_bytes > 0:
            self.full_since_ms = None
        elif self.full_since_ms is None:
            self.full_since_ms = now_ms
        if self.received_bytes() != self.position or self.quota.has_waiters:
            self.position, self.written_ms = self.received_bytes(), now_ms
        hindrance = self.hindrance() if room_bytes <= 0 else ""
        if hindrance:
            self.granted_bytes = max(1, grant_for(self.room_for_upkeep(folder_room_bytes), self.bound_bytes))
        else:
            self.granted_bytes, self.upkeep_floor_bytes = grant_for(room_bytes, self.bound_bytes), None
        self.eviction.grant(self.granted_bytes, hindrance and REFUSAL.format(hindrance),
                            is_urgent=room_bytes <= 0 or self.is_busy)
        return room_bytes

    def room_for_writers(self, room_bytes: int) -> int:
        """Where the bound cannot hold for now, writers only must not outrun the evictor: beside databases
        that take all of it, and while the folder shrinks to a new bound."""
        if room_bytes > 0:
            self.shrinking = None
        if self.contents.is_crowded(self.bound_bytes):
            spent_bytes = self.quota.spent_bytes - self.sampled_bytes
            return int(CROWDED_CACHES * self.bound_bytes - self.contents.caches - spent_bytes)
        if self.shrinking is not None:
            freed_bytes, spent_bytes = self.shrinking
            earned_bytes = (self.evictor.freed_bytes - freed_bytes) // FREED_PER_WRITTEN_BYTE
            return int(earned_bytes - (self.quota.spent_bytes - spent_bytes))
        return min(room_bytes, self.contents.room_beside_backlog(self.bound_bytes))

    def room_for_upkeep(self, room_bytes: int) -> int:
        """EXPIRE and RENAME store a string again, so they must not outrun the rewrites that drop the old
        one. Where those bring nothing back for long, something else has taken the room."""
        now_ms, floor_bytes = self.node.monotonic_ms, room_bytes - int(UPKEEP_ROOM * self.bound_bytes)
        if self.upkeep_floor_bytes is None or now_ms >= self.had_upkeep_room_ms + STALLED_MS:
            self.upkeep_floor_bytes = floor_bytes
        self.upkeep_floor_bytes = max(self.upkeep_floor_bytes, floor_bytes)
        if room_bytes - self.upkeep_floor_bytes < LEAST_ROOM * self.bound_bytes:
            return 0
        self.had_upkeep_room_ms = now_ms
        return room_bytes - self.upkeep_floor_bytes

    def hold_repair(self, lacks_room: bool) -> None:
        """A node that returns gets new values faster than rewrites drop its old ones. But repair must not
        wait for long, since the room may depend on it."""
        if not lacks_room:
            self.had_repair_room_ms = self.node.monotonic_ms
        if self.estimator.replicas is not None:
            self.estimator.replicas.repairer.lacks_room = lacks_room and (
                self.node.monotonic_ms < self.had_repair_room_ms + STALLED_MS)

    def hindrance(self) -> str:
        """Return why no room will come, or ""."""
        if self.estimator.latest().absent_nodes and self.contents.has_too_many_tombstones(self.bound_bytes):
            return self.about_tombstones()
        if self.evictor.is_barren and self.contents.excess_bytes(self.bound_bytes, expects_repair=False):
            return "no key has a TTL that eviction-policy needs" if (
                self.node.config.get("eviction-policy") != "allkeys-lru") else ""
        if self.eviction.obstacle and self.waited_ms >= STALLED_MS:
            return self.eviction.obstacle
        return f"no space has come back for {GIVEN_UP_MS // 1000} s" if self.waited_ms >= GIVEN_UP_MS else ""

    def about_tombstones(self) -> str:
        absent = " and ".join(self.estimator.latest().absent_nodes)
        share = self.estimator.contents.awaiting / self.bound_bytes
        return (f"tombstones for the absent {absent} take {share:.0%} of eviction-disk-bytes. The cache "
                f"shrinks for them and eviction stops at {TOMBSTONES_MAX:.0%}. "
                "Start or remove what is absent")


def grant_for(room_bytes: int, bound_bytes: int) -> int:
    """The last of the room is granted ever more slowly, so that writers slow down and do not stop."""
    if room_bytes <= 0:
        return 0
    return 1 + int(room_bytes / ROOM_PER_COMMAND_BYTE * min(1.0, room_bytes / (SLOW_ROOM * bound_bytes)) ** 2)
