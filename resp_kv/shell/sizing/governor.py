"""Puts a node's budgets (config/budgets.py) into effect, and keeps its resident memory within the limit.

Budgets bound what a node keeps. They cannot foresee the number of clients, the indexes of terabytes of
tables, memtables that a long scan holds on to, or what the allocator wastes. So the governor also watches the
resident set. Near the limit it returns free memory to the system; if that is not enough, it scales down the
budgets that are `auto` until there is room again. Explicit budgets are never touched.

A value of in_mb is copied several times within one turn, which is too quick to react to. So while such
values are in use, the same budgets leave room for the copies, and only one compaction runs.

Budgets shrink in steps, so that neither the loop nor writers wait for gigabytes to be freed.

With or without a limit, the memory of a burst of clients returns to the system when the burst is over.
"""

import asyncio
import logging
from dataclasses import replace
from typing import Any

from cluster.atomic import write_limit
from cluster.atomic.execution import expect_long_values
from cluster.centre_relay import arrivals, sender
from cluster.collections import deadline_index
from cluster.commits import chosen_entries
from engine.tables.large_buffers import limit_large_buffers
from resp_kv.config.budgets import (
    BLOCK_CACHE,
    BUDGETS,
    COLLECTION_CACHE,
    MEMTABLE,
    MIB,
    SOURCES,
    Cap,
    Sizing,
    in_mb,
)
from resp_kv.dispatch.connection import limit_cold_replies
from resp_kv.resp.buffered import limit_buffers, take_peak_bytes
from resp_kv.resp.client_spool import punch_stale_extents, stale_files
from resp_kv.resp.pool import count_spare_bytes, free_unused_spares
from resp_kv.routing.pipeline.batches import limit_unsent_replies
from resp_kv.routing.pipeline.distant_writes import limit_distant_writes
from resp_kv.routing.pipeline.large_commands import limit_large_commands
from resp_kv.routing.pipeline.pipeline import limit_window
from resp_kv.shell.memory import give_back_free_memory
from resp_kv.shell.periodic import until_next
from resp_kv.shell.sizing.limits import SystemLimits, machine_bytes
from resp_kv.shell.sockets.link import limit_backlog
from resp_kv.shell.storage.options import memory_options, within_bound

log = logging.getLogger("resp_kv.memory")

STEP_PERIOD_S, BUSY_PERIOD_S, IDLE_PERIOD_S = 0.01, 0.05, 0.5
GLANCES_MAX = 10                           # between two passes of a busy node
SYSTEM_PERIOD_S = 10.0
CLIENTS_PERIOD_S = 2.0                     # memory that clients have not needed for so long is returned
RETURNED_BYTES_MIN = MIB
CACHE_STEP_BYTES = 16 * MIB
HIGH_WATER, LOW_WATER = 0.85, 0.75         # of the limit
SCALE_MIN, SCALE_STEP = 0.25, 0.125
RECOVERY_S = 2.0                           # below the low water mark, for each step up
TRIM_REST = 4                              # times as long as returning free memory took
COPIES, LARGE_VALUES_S = 6, 30.0           # of the largest value that was seen for so long
LIMIT_PER_SHARED_VALUE = 64                # a larger value is not compacted by two threads at a time
UNBOUNDED = 1 << 60
# Buffers that have no directive, in bytes.
BUFFERS = ((limit_backlog, Cap(16 * MIB, 128, MIB)), (limit_window, Cap(32 * MIB, 256, MIB)),
           (limit_unsent_replies, Cap(32 * MIB, 256, MIB)), (limit_cold_replies, Cap(16 * MIB, 256, MIB)),
           (limit_buffers, Cap(UNBOUNDED, 12, 4 * MIB)), (limit_large_commands, Cap(UNBOUNDED, 32, 2 * MIB)),
           (limit_large_buffers, Cap(UNBOUNDED, 14, 18 * MIB)),
           (limit_distant_writes, Cap(16 * MIB, 128, MIB)),
           (deadline_index.limit_memory, Cap(deadline_index.BYTES_MAX, 16, 4 * MIB)),
           (sender.limit_memory, Cap(sender.KEPT_BYTES_MAX, 32, 4 * MIB)),
           (arrivals.limit_memory, Cap(arrivals.EARLY_BYTES_MAX, 16, 8 * MIB)),
           (chosen_entries.limit_memory, Cap(chosen_entries.KEPT_BYTES_MAX, 16, 8 * MIB)))


class Governor:
    """`server` is the open Server. `scale` is the share of the automatic budgets that is in effect."""

    def __init__(self, server: Any, system: SystemLimits) -> None:
        self.server, self.system, self.loop = server, system, server.loop
        self.config, self.engine, self.node = server.config, server.engine, server.node
        self.store = self.node.keyspaces[0].shared.store
        self.largest_value_bytes, self.largest_until_s = 0, 0.0
        self.compactions_max: int = self.engine.options.compactions_max
        self.scale = 1.0
        self.is_reconfigured = False           # since the last pass
        self.sizing: Sizing | None = None      # that was last put into effect
        self.cached_peak_bytes = 0             # since free memory was last returned
        self.buffers_peak_bytes = self.connections_peak_bytes = 0      # the same
        self.next_trim_s = self.next_raise_s = self.next_clients_s = 0.0
        self.punching: asyncio.Future[None] | None = None
        self.page_caches = [self.node.keyspaces[0].shared.residents.cache]
        if server.cluster is not None:
            self.page_caches.append(server.cluster.cluster_node.replica.indexes.residents.cache)
        for name in ("maxmemory", "eviction-databases", "eviction-disk-bytes", *BUDGETS):
            self.config.subscribe(name, self.reconfigure)
        self.follow_config()

    async def run_forever(self) -> None:
        activity, next_read_s = None, self.loop.time() + SYSTEM_PERIOD_S
        while not self.server.background.stopping:
            if self.loop.time() >= next_read_s:
                next_read_s = self.loop.time() + SYSTEM_PERIOD_S
                self.config.use_system_limit(self.system.read())
            self.is_reconfigured = False
            self.note_largest_value()
            self.follow_config()
            is_resizing = self.resize_engine()
            await self.watch()
            await self.watch_clients()
            before, activity = activity, (self.node.activity, self.engine.written_position)
            is_busy = self.config.sizing.limit_bytes and activity != before
            if is_busy and not is_resizing:
                needed = self.loop.create_future()
                self.loop.call_later(until_next(self.loop, BUSY_PERIOD_S), self.glance, needed, GLANCES_MAX)
                await needed
            else:
                await asyncio.sleep(STEP_PERIOD_S if is_resizing else until_next(self.loop, IDLE_PERIOD_S))

    def glance(self, needed: asyncio.Future[None], left: int) -> None:
        """Ask for the next pass if anything cannot wait. A whole pass costs far more than this."""
        if needed.cancelled():
            return
        if (left == 1 or self.scale < 1 or self.is_reconfigured or self.fullness() > HIGH_WATER
                or self.store.largest_value_bytes >= MIB // 2):
            needed.set_result(None)
        else:
            self.loop.call_later(until_next(self.loop, BUSY_PERIOD_S), self.glance, needed, left - 1)

    def budget(self, name: str) -> int:
        """Return what is in effect of a budget."""
        count: int = self.config.get(name)
        automatic = self.config.sizing.automatic
        if name not in automatic:
            return count
        copies_share = COPIES * self.largest_value_bytes / sum(automatic.get(one, 0) for one in BUDGETS)
        return max(MIB, int(count * max(SCALE_MIN, min(self.scale, 1 - copies_share))))

    def note_largest_value(self) -> None:
        """It counts in whole in_mb, and only under a limit."""
        size, self.store.largest_value_bytes = round(self.store.largest_value_bytes / MIB) * MIB, 0
        if size >= self.largest_value_bytes or self.loop.time() > self.largest_until_s:
            self.largest_value_bytes = size if self.config.sizing.limit_bytes else 0
            self.largest_until_s = self.loop.time() + LARGE_VALUES_S
            expect_long_values(self.largest_value_bytes > 0)

    # -- following the configuration ------------------------------------------------------------

    def reconfigure(self, _value: object) -> None:
        self.is_reconfigured = True
        self.follow_config()

    def follow_config(self) -> None:
        """Pass on what can change in the middle of a command. The engine follows in `resize_engine`."""
        sizing: Sizing = self.config.sizing
        if sizing != self.sizing:
            self.tell(sizing)
            self.sizing = sizing
            for apply, cap in BUFFERS:
                apply(cap.under(sizing.limit_bytes))
            write_limit.fit(sizing.ceiling_bytes)
            self.node.observers.tracking.fit(sizing)
            if self.node.shelf is not None:
                self.node.shelf.fit(sizing.limit_bytes)
        if not sizing.limit_bytes:
            self.scale = 1.0
        whole_bytes = sizing.limit_bytes // 2 or machine_bytes() * 3 // 4
        for cache in self.page_caches:
            cache.bytes_max = self.budget(COLLECTION_CACHE)
            cache.whole_bytes_max = max(self.config.get(COLLECTION_CACHE), whole_bytes)

    def tell(self, sizing: Sizing) -> None:
        if sizing.limit_bytes != (self.sizing.limit_bytes if self.sizing else 0):
            limit = (f"{SOURCES[sizing.source]} gives this node {in_mb(sizing.limit_bytes)}"
                     if sizing.limit_bytes else "memory has no limit")
            budgets = ", ".join(f"{name} {in_mb(self.config.get(name))}" for name in BUDGETS)
            log.info("%s: %s", limit, budgets)
        for warning in sizing.warnings:
            if self.sizing is None or warning not in self.sizing.warnings:
                log.warning("%s", warning)

    def resize_engine(self) -> bool:
        """Take one step towards the budgets, between turns. Return whether more steps are needed."""
        options = self.engine.options
        memtable_bytes, cache_bytes = self.budget(MEMTABLE), self.budget(BLOCK_CACHE)
        cache_step_bytes = min(options.block_cache_bytes, self.engine.cache.used_bytes - CACHE_STEP_BYTES)
        is_crowded = self.largest_value_bytes * LIMIT_PER_SHARED_VALUE > self.config.sizing.limit_bytes
        unbounded = self.server.engine_options
        wanted = replace(unbounded, **memory_options(self.config, unbounded.table_bytes_max),
                         compactions_max=1 if is_crowded else self.compactions_max,
                         memtable_bytes=self.memtable_step(memtable_bytes),
                         block_cache_bytes=max(cache_bytes, cache_step_bytes))
        wanted = within_bound(wanted, self.config.eviction_bytes, self.server.space.table_bytes)
        if wanted != options:
            self.engine.resize(wanted)
            self.server.expiry.tracker.follow_engine()
        return bool((wanted.memtable_bytes, wanted.block_cache_bytes) != (memtable_bytes, cache_bytes))

    def memtable_step(self, wanted_bytes: int) -> int:
        """Flush memtables that are too large for a lowered budget, and leave writers some room meanwhile."""
        current_bytes: int = self.engine.options.memtable_bytes
        if wanted_bytes >= current_bytes:
            return wanted_bytes
        view = self.engine.view
        used_bytes: int = view.active.bytes + (0 if view.sealed is None else view.sealed.bytes)
        if view.sealed is None and 2 * used_bytes >= wanted_bytes:
            self.engine.try_seal()
            self.server.background.step_soon()
        if used_bytes <= wanted_bytes:
            return wanted_bytes
        return min(current_bytes, used_bytes + wanted_bytes // 2)

    # -- watching the resident set --------------------------------------------------------------

    async def watch(self) -> None:
        cached_bytes = self.engine.cache.used_bytes + self.engine.records.used_bytes + sum(
            cache.bytes for cache in self.page_caches)
        self.cached_peak_bytes = max(self.cached_peak_bytes, cached_bytes)
        allowed_bytes = self.budget(BLOCK_CACHE) + self.budget(COLLECTION_CACHE)
        has_shrunk = self.cached_peak_bytes > max(allowed_bytes, cached_bytes) + CACHE_STEP_BYTES // 4
        if (has_shrunk or self.fullness() > HIGH_WATER) and self.loop.time() >= self.next_trim_s:
            self.cached_peak_bytes = cached_bytes
            await self.trim()
            if self.fullness() > HIGH_WATER:
                self.scale = max(SCALE_MIN, self.scale - SCALE_STEP)
        if self.scale < 1 and self.fullness() > LOW_WATER:
            self.next_raise_s = self.loop.time() + RECOVERY_S
        elif self.scale < 1 and self.loop.time() >= self.next_raise_s:
            self.scale, self.next_raise_s = self.scale + SCALE_STEP, self.loop.time() + RECOVERY_S

    async def watch_clients(self) -> None:
        """Return free memory once buffers or connections have fallen by a third. A steady load keeps
        its memory, or it would take a page fault for each page again."""
        connections_bytes = self.node.client_totals.fixed_bytes + self.node.host.sentinel_client_bytes()
        self.connections_peak_bytes = max(self.connections_peak_bytes, connections_bytes)
        if self.loop.time() < self.next_clients_s:
            return
        self.next_clients_s = self.loop.time() + CLIENTS_PERIOD_S
        if stale_files and (self.punching is None or self.punching.done()):
            self.punching = self.loop.run_in_executor(None, punch_stale_extents, CLIENTS_PERIOD_S / 2)
        free_unused_spares()
        buffers_bytes = max(take_peak_bytes(), count_spare_bytes())
        self.buffers_peak_bytes = max(self.buffers_peak_bytes, buffers_bytes)
        if max(self.buffers_peak_bytes - 1.5 * buffers_bytes,
               self.connections_peak_bytes - 1.5 * connections_bytes) > RETURNED_BYTES_MIN:
            self.buffers_peak_bytes, self.connections_peak_bytes = buffers_bytes, connections_bytes
            await self.trim()

    def fullness(self) -> float:
        """Return the resident set as a share of the limit, or 0 without one."""
        limit_bytes: int = self.config.sizing.limit_bytes
        return limit_bytes and self.node.host.rss_bytes() / limit_bytes

    async def trim(self) -> None:
        began_s = self.loop.time()
        await self.loop.run_in_executor(None, give_back_free_memory)
        self.next_trim_s = self.loop.time() + min(IDLE_PERIOD_S, TRIM_REST * (self.loop.time() - began_s))
