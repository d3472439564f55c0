"""Keeps the data folder within eviction-disk-bytes (decision 0093). It runs three loops:

    what is stored    an estimate of live data  ->  a goal for the evictor
    what is on disk   the size of the files     ->  rewrites and repair rounds         space_recovery.py
    what comes in     the room that is left     ->  grants for the caches' writers     admission.py
"""

from typing import Any

from rich.filesize import decimal as size

from resp_kv.eviction.alone import LocalEviction
from resp_kv.eviction.evictor import NO_DATABASES
from resp_kv.eviction.shares import FLOOR, Contents
from resp_kv.shell.dead_data.sample import log_bytes
from resp_kv.shell.eviction.admission import STALLED_MS, Admission
from resp_kv.shell.eviction.space_recovery import SpaceRecovery
from resp_kv.shell.eviction.usage import BOUND_PER_SUMMARIES_BYTE, Usage

DIRECTIVES = ("eviction-databases", "eviction-disk-bytes", "eviction-policy", "maxmemory")
BUSY_LOOK_MS, IDLE_LOOK_MS = 10, 500
# Shares of the bound:
STEP = 1 / 32                      # of the log between two estimates
REWRITE_ROOM, REWRITE_DEAD = 0.06, 0.03            # tables are rewritten with less room, and more dead data
REPAIR_ROOM = 0.04                 # with less, repair waits for the rewrites
PROVE_AWAITING, WARN_AWAITING = 0.02, 0.1
STEP_BYTES_MAX = 64 << 20
FLUSHED_LOGS = 4                   # a longer log is from before the bound, and is being flushed
HURRY_MS = 500                     # without any room, after which every gain is worth its work
WARN_MS = 5000                     # and after which `status` says so


class EvictionService:
    """`eviction` is the form for this node. It does nothing while the directives ask for nothing."""

    def __init__(self, server: Any, eviction: LocalEviction) -> None:
        self.server, self.node, self.config = server, server.node, server.config
        self.engine, self.estimator = server.engine, server.estimator
        self.eviction, self.evictor, self.quota = eviction, eviction.evictor, eviction.throttle.quota
        self.usage, self.recovery = Usage(server.space), SpaceRecovery(server, self.note_change)
        self.admission = Admission(server, eviction)
        self.estimates = self.estimator.count      # that `contents` is of
        self.is_estimating = False
        self.is_outdated = True                    # by something else than the writes of clients
        self.estimated_ms = self.estimated_position = 0
        self.unsampled = 0, 0                      # (freed, spent) bytes at the start of the next estimate
        self.sampled_freed_bytes = 0               # and of the last one
        self.timer: Any = None
        self.quota.on_waiter = self.hurry
        for name in DIRECTIVES:
            self.config.subscribe(name, lambda _: self.follow_config())
        self.follow_config()

    @property
    def bound_bytes(self) -> int:
        return int(self.config.eviction_bytes)

    @property
    def contents(self) -> Contents:
        return self.admission.contents

    def follow_config(self) -> None:
        self.eviction.follow_config()
        self.server.space.bound_bytes = self.bound_bytes
        self.server.summaries.limit(self.bound_bytes // BOUND_PER_SUMMARIES_BYTE)
        self.admission.begin(self.usage.used_bytes() if self.bound_bytes else 0)
        self.evictor.goal_bytes = 0
        self.note_change()

    def note_change(self) -> None:
        self.is_outdated = True
        self.look_in(0)

    def hurry(self) -> None:
        """A writer has spent its grant."""
        if not self.admission.is_busy:
            self.look_in(0)

    def look_in(self, delay_ms: int) -> None:
        if self.timer is not None:
            self.timer.cancel()
        self.timer = self.node.host.call_later(delay_ms, self.look)

    def look(self) -> None:
        self.timer = None
        if self.server.stopping.is_set():
            return
        if self.estimator.caches != self.eviction.caches:
            self.estimator.caches, self.is_outdated = self.eviction.caches, True
        if self.eviction.caches == NO_DATABASES:
            self.admission.admit_all()
        else:
            self.keep_bound()
        if self.bound_bytes:
            self.look_in(BUSY_LOOK_MS if self.admission.is_busy else IDLE_LOOK_MS)

    def keep_bound(self) -> None:
        bound_bytes = self.bound_bytes
        room_bytes = bound_bytes - self.usage.peak_bytes() - self.admission.margin_bytes()
        self.follow_estimates(room_bytes)
        is_short = min(room_bytes, self.admission.grant(room_bytes)) < REWRITE_ROOM * bound_bytes
        self.evictor.advance()
        if is_short or self.usage.stored_bytes() >= FLOOR * bound_bytes:
            self.server.space.note_shortage()
            self.estimator.is_needed = True
            self.estimate_if_due()
            self.recovery.split_tables()
            self.recover_space(room_bytes)
        least_bytes = REPAIR_ROOM * bound_bytes if self.recovery.is_rewriting else 0
        self.admission.hold_repair(room_bytes <= least_bytes)

    # -- what is stored -----------------------------------------------------------------------

    @property
    def step_bytes(self) -> int:
        return min(STEP_BYTES_MAX, int(STEP * self.bound_bytes))

    def estimate_if_due(self) -> None:
        if log_bytes(self.engine) > FLUSHED_LOGS * self.engine.options.log_bytes_max:
            return                                 # an estimate takes all of a sealed memtable for live
        is_evicting = self.evictor.freed_bytes < self.evictor.goal_bytes or self.evictor.runs
        has_grown = self.admission.received_bytes() - self.estimated_position >= self.step_bytes
        is_stalled = min(self.admission.waited_ms, self.node.monotonic_ms - self.estimated_ms) >= HURRY_MS
        if not self.is_estimating and (has_grown or is_stalled or (self.is_outdated and not is_evicting)):
            self.is_estimating, self.is_outdated = True, False
            self.estimated_position = self.admission.received_bytes()
            self.server.start(self.estimate())

    async def estimate(self) -> None:
        try:
            await self.estimator.refresh()
        finally:
            self.is_estimating = False
        self.look_in(0)

    def follow_estimates(self, room_bytes: int) -> None:
        """Give the evictor a new goal after each estimate. What was freed meanwhile counts towards it."""
        estimator, evictor = self.estimator, self.evictor
        if estimator.count != self.estimates:
            self.estimates, self.estimated_ms = estimator.count, self.node.monotonic_ms
            self.admission.contents = estimator.contents
            self.sampled_freed_bytes, self.admission.sampled_bytes = self.unsampled
            excess = self.excess_bytes(room_bytes)
            evictor.goal_bytes = self.sampled_freed_bytes + min(excess, 2 * self.step_bytes) if excess else 0
            self.is_outdated |= excess > self.step_bytes and not (evictor.is_barren or self.eviction.obstacle)
        if not estimator.sampling.locked():
            self.unsampled = evictor.freed_bytes, self.quota.spent_bytes

    def excess_bytes(self, room_bytes: int) -> int:
        """Live data has to make up for room that cannot come back, as when large values need it to be
        merged, and for room that has not come for long, because something holds dead data."""
        contents, bound_bytes = self.contents, self.bound_bytes
        excess = contents.excess_bytes(bound_bytes, expects_repair=not self.estimator.latest().absent_nodes)
        background = self.server.background
        free_bytes = max(0, room_bytes) + contents.dead + contents.awaiting
        expects_room = background.steps_running or background.held or free_bytes >= REWRITE_DEAD * bound_bytes
        is_stuck = self.admission.waited_ms >= (STALLED_MS if expects_room else HURRY_MS)
        if is_stuck and not contents.has_too_many_tombstones(bound_bytes):
            return max(excess, min(contents.caches, self.step_bytes // 4))
        return excess

    # -- what is on disk ----------------------------------------------------------------------

    def recover_space(self, room_bytes: int) -> None:
        contents, bound_bytes = self.contents, self.bound_bytes
        dead_bytes = contents.dead + self.evictor.freed_bytes - self.sampled_freed_bytes
        is_crowded, whole_bytes = contents.is_crowded(bound_bytes), max(bound_bytes, contents.others)
        can_prove = self.estimator.replicas is not None and not self.estimator.latest().absent_nodes
        if can_prove and contents.awaiting >= PROVE_AWAITING * whole_bytes:
            self.recovery.prove_deletes()
        is_last_resort = self.admission.waited_ms >= HURRY_MS and not is_crowded
        is_worthwhile = dead_bytes >= max(REWRITE_DEAD * whole_bytes, 2 * room_bytes)
        if room_bytes < REWRITE_ROOM * bound_bytes and (is_last_resort or is_worthwhile):
            is_awaited = self.admission.is_busy or not self.admission.hindrance()
            self.recovery.rewrite_tables(is_urgent=is_awaited and not is_crowded)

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
            return self.admission.about_tombstones()
        waited_ms = self.admission.waited_ms
        stall = f"writers of the cache have had no room for {waited_ms // 1000} s. Raise eviction-disk-bytes"
        return self.admission.hindrance() or self.eviction.obstacle or (stall if waited_ms >= WARN_MS else "")
