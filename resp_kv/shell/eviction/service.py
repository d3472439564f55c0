"""Keeps the data folder within eviction-disk-bytes (decision 0093). Three loops work together:

    what is stored    an estimate of live data  ->  a goal for the evictor
    what is on disk   the size of the files     ->  rewrites of tables, and repair rounds
    what comes in     the room that is left     ->  grants for the writers of the caches

The last one alone keeps the bound, so an estimate that is wrong costs only hits or time.
"""

from typing import Any

from resp_kv.eviction.alone import LocalEviction
from resp_kv.eviction.evictor import NO_DATABASES
from resp_kv.eviction.shares import FLOOR, TOMBSTONES_MAX, Contents
from resp_kv.eviction.throttle import THIS_NODE
from resp_kv.printable import size
from resp_kv.shell.dead_data.sample import log_bytes
from resp_kv.shell.eviction.space_recovery import SpaceRecovery
from resp_kv.shell.eviction.usage import BOUND_PER_SUMMARIES_BYTE, Usage

DIRECTIVES = ("eviction-databases", "eviction-disk-bytes", "eviction-policy", "maxmemory")
BUSY_LOOK_MS, IDLE_LOOK_MS, BUSY_MS = 10, 500, 1000
ROOM_PER_COMMAND_BYTE = 3          # a write is in the log, in the reserve and in the table of its flush
# Shares of the bound:
STEP = 1 / 32                      # of the log between two estimates
REWRITE_ROOM, REWRITE_DEAD = 0.06, 0.03            # tables are rewritten with less room, and more dead data
MARGIN_MAX = 0.06
SLOW_ROOM = 0.05                   # with less room, writers are slowed
PROVE_AWAITING, WARN_AWAITING = 0.02, 0.1
CROWDED_CACHES = 1 / 8             # that may be written where the other databases take all
STEP_BYTES_MAX = 64 << 20
FLUSHED_LOGS = 4                   # a longer log is from before the bound, and is being flushed
OVERDRAFT_MS = 10_000              # after which its margin is halved
STALLED_ESTIMATE_MS, STALLED_MS, GIVEN_UP_MS = 500, 10_000, 30_000     # without any room

REFUSAL = "OOM command not allowed when used disk > 'eviction-disk-bytes': {}. Reads and deletes go on"


class EvictionService:
    """`eviction` is the form for this node. It does nothing while the directives ask for nothing."""

    def __init__(self, server: Any, eviction: LocalEviction) -> None:
        self.server, self.node, self.config = server, server.node, server.config
        self.engine, self.estimator = server.engine, server.estimator
        self.eviction, self.evictor, self.quota = eviction, eviction.evictor, eviction.throttle.quota
        self.usage, self.recovery = Usage(server.space), SpaceRecovery(server, self.note_change)
        self.contents = Contents()
        self.estimates = self.estimator.count      # that `contents` is of
        self.is_estimating = False
        self.is_outdated = True                    # by something else than the writes of clients
        self.estimated_ms = self.estimated_position = 0
        self.unsampled = self.sampled = (0, 0)     # (freed, spent) bytes at the next estimate, and the last
        self.position = self.written_ms = 0        # of the log, and when it last grew
        self.granted_bytes = self.overdraft_bytes = self.overdrawn_ms = 0
        self.had_room_ms = self.node.monotonic_ms
        self.timer: Any = None
        self.quota.on_waiter = self.hurry
        for name in DIRECTIVES:
            self.config.subscribe(name, lambda _: self.follow_config())
        self.follow_config()

    @property
    def bound_bytes(self) -> int:
        return int(self.config.eviction_bytes)

    def follow_config(self) -> None:
        self.eviction.follow_config()
        self.server.space.bound_bytes = self.bound_bytes
        self.server.summaries.limit(self.bound_bytes // BOUND_PER_SUMMARIES_BYTE)
        self.had_room_ms = self.node.monotonic_ms
        self.evictor.goal_bytes = 0
        self.position = self.engine.written_position
        self.note_change()

    def note_change(self) -> None:
        self.is_outdated = True
        self.look_in(0)

    def hurry(self) -> None:
        """A writer has spent its grant."""
        if self.node.monotonic_ms >= self.written_ms + BUSY_MS:
            self.look_in(0)

    def look_in(self, delay_ms: int) -> None:
        if self.timer is not None:
            self.timer.cancel()
        self.timer = self.node.host.call_later(delay_ms, self.look)

    def look(self) -> None:
        self.timer, now_ms = None, self.node.monotonic_ms
        if self.server.stopping.is_set():
            return
        if self.estimator.caches != self.eviction.caches:
            self.estimator.caches, self.is_outdated = self.eviction.caches, True
        if self.eviction.caches == NO_DATABASES:
            self.eviction.throttle.withdraw(THIS_NODE)
            self.contents, self.had_room_ms = Contents(), now_ms
        else:
            self.keep_bound(now_ms)
        if self.bound_bytes:
            self.look_in(BUSY_LOOK_MS if now_ms < self.written_ms + BUSY_MS else IDLE_LOOK_MS)

    def keep_bound(self, now_ms: int) -> None:
        room_bytes = self.bound_bytes - self.usage.peak_bytes() - self.margin_bytes(now_ms)
        is_near = self.usage.stored_bytes() >= FLOOR * self.bound_bytes or (
            room_bytes < REWRITE_ROOM * self.bound_bytes)
        self.follow_estimates()
        self.grant(room_bytes, now_ms)
        self.evictor.advance()
        if is_near:
            self.server.space.note_shortage()
            self.estimator.is_needed = True
            self.estimate_if_due(now_ms)
            self.recovery.split_tables()
            self.recover_space(room_bytes)

    # -- what is stored -----------------------------------------------------------------------

    @property
    def step_bytes(self) -> int:
        return min(STEP_BYTES_MAX, int(STEP * self.bound_bytes))

    def estimate_if_due(self, now_ms: int) -> None:
        is_evicting = self.evictor.freed_bytes < self.evictor.goal_bytes or self.evictor.runs
        has_grown = self.engine.written_position - self.estimated_position >= self.step_bytes
        is_stalled = now_ms >= max(self.had_room_ms, self.estimated_ms) + STALLED_ESTIMATE_MS
        if log_bytes(self.engine) > FLUSHED_LOGS * self.engine.options.log_bytes_max:
            return                                 # an estimate takes all of a sealed memtable for live
        if not self.is_estimating and (has_grown or is_stalled or (self.is_outdated and not is_evicting)):
            self.is_estimating, self.is_outdated = True, False
            self.estimated_position = self.engine.written_position
            self.server.start(self.estimate())

    async def estimate(self) -> None:
        try:
            await self.estimator.refresh()
        finally:
            self.is_estimating = False
        self.look_in(0)

    def follow_estimates(self) -> None:
        """Give the evictor a new goal after each estimate. What was freed meanwhile counts towards it."""
        estimator = self.estimator
        if estimator.count != self.estimates:
            self.estimates, self.estimated_ms = estimator.count, self.node.monotonic_ms
            self.contents, self.sampled = estimator.contents, self.unsampled
            excess = self.excess_bytes()
            self.evictor.goal_bytes = self.sampled[0] + min(excess, 2 * self.step_bytes) if excess else 0
            self.is_outdated |= excess > self.step_bytes and not (
                self.evictor.is_barren or self.eviction.obstacle)
        if not estimator.sampling.locked():
            self.unsampled = self.evictor.freed_bytes, self.quota.spent_bytes

    def excess_bytes(self) -> int:
        """Where no room comes for long, something holds dead data, and live data has to make up for it."""
        contents, bound_bytes = self.contents, self.bound_bytes
        is_stalled = self.node.monotonic_ms >= self.had_room_ms + STALLED_MS
        expects_repair = not self.estimator.latest().absent_nodes
        excess = contents.excess_bytes(bound_bytes, expects_repair=expects_repair)
        if is_stalled and not contents.has_too_many_tombstones(bound_bytes):
            return max(excess, min(contents.caches, self.step_bytes // 4))
        return excess

    # -- what is on disk ----------------------------------------------------------------------

    def recover_space(self, room_bytes: int) -> None:
        contents, bound_bytes = self.contents, self.bound_bytes
        dead_bytes = contents.dead + self.evictor.freed_bytes - self.sampled[0]
        is_crowded, whole_bytes = contents.is_crowded(bound_bytes), max(bound_bytes, contents.others)
        can_prove = self.estimator.replicas is not None and not self.estimator.latest().absent_nodes
        if can_prove and contents.awaiting >= PROVE_AWAITING * whole_bytes:
            self.recovery.prove_deletes()
        is_last_resort = self.node.monotonic_ms >= self.had_room_ms + STALLED_ESTIMATE_MS and not is_crowded
        is_worthwhile = dead_bytes >= max(REWRITE_DEAD * whole_bytes, 2 * room_bytes)
        if room_bytes < REWRITE_ROOM * bound_bytes and (is_last_resort or is_worthwhile):
            self.recovery.rewrite_tables(is_urgent=not (is_crowded or self.hindrance()))

    # -- what comes in ------------------------------------------------------------------------

    def margin_bytes(self, now_ms: int) -> int:
        """Return the room that is kept for writes beyond the grants. A large command passes with any grant,
        and a script may store more than it has sent."""
        excess_bytes = self.engine.written_position - self.position - self.granted_bytes
        if excess_bytes >= self.overdraft_bytes or now_ms >= self.overdrawn_ms + OVERDRAFT_MS:
            self.overdraft_bytes, self.overdrawn_ms = max(excess_bytes, self.overdraft_bytes // 2), now_ms
        return min(2 * self.overdraft_bytes, int(MARGIN_MAX * self.bound_bytes))

    def grant(self, room_bytes: int, now_ms: int) -> None:
        """Beside databases that take the entire bound, writers only must not outrun the evictor."""
        room_bytes = min(room_bytes, self.contents.room_beside_backlog(self.bound_bytes))
        if self.contents.is_crowded(self.bound_bytes):
            spent_bytes = self.quota.spent_bytes - self.sampled[1]
            room_bytes = int(CROWDED_CACHES * self.bound_bytes) - self.contents.caches - spent_bytes
        if room_bytes > 0:
            self.had_room_ms = now_ms
        if self.engine.written_position != self.position or self.quota.has_waiters:
            self.position, self.written_ms = self.engine.written_position, now_ms
        hindrance = self.hindrance() if room_bytes <= 0 else ""
        refusal = hindrance and REFUSAL.format(hindrance)
        self.granted_bytes = grant_for(room_bytes, self.bound_bytes)
        self.eviction.grant(self.granted_bytes, refusal,
                            is_urgent=room_bytes <= 0 or now_ms < self.written_ms + BUSY_MS)

    def hindrance(self) -> str:
        """Return why no room will come, or ""."""
        estimate, waited_ms = self.estimator.latest(), self.node.monotonic_ms - self.had_room_ms
        if estimate.absent_nodes and self.contents.has_too_many_tombstones(self.bound_bytes):
            return self.about_tombstones()
        if self.evictor.is_barren and self.contents.excess_bytes(self.bound_bytes, expects_repair=False):
            return "no key has a TTL that eviction-policy needs" if (
                self.config.get("eviction-policy") != "allkeys-lru") else ""
        if self.eviction.obstacle and waited_ms >= STALLED_MS:
            return self.eviction.obstacle
        return f"no space has come back for {GIVEN_UP_MS // 1000} s" if waited_ms >= GIVEN_UP_MS else ""

    # -- for operators ------------------------------------------------------------------------

    def stats(self) -> dict[str, int | str]:
        return {"eviction_used_bytes": self.usage.used_bytes() if self.bound_bytes else 0,
                "eviction_cache_bytes": self.estimator.contents.caches if self.bound_bytes else 0,
                "eviction_warning": self.warning().replace(",", "")}

    def warning(self) -> str:
        if self.eviction.disagreement or self.eviction.caches == NO_DATABASES:
            return self.eviction.disagreement
        contents, bound_bytes = self.estimator.contents, self.bound_bytes
        if contents.is_crowded(bound_bytes):
            return (f"databases that do not evict take {size(contents.others)} and leave the cache no room "
                    f"within eviction-disk-bytes of {size(bound_bytes)}. Raise it or add nodes")
        if self.estimator.latest().absent_nodes and contents.awaiting >= WARN_AWAITING * bound_bytes:
            return self.about_tombstones()
        return self.hindrance() or self.eviction.obstacle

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
