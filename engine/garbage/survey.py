"""A survey finds the garbage that no compaction by size would reach, as on a server that has become quiet.

A table's properties cannot tell that its records have been replaced or deleted elsewhere. So a survey reads a
few blocks of each table and looks their keys up. It has three possible results:

    a table is wasteful           it is rewritten by itself, with a GarbageFilter
    a flush would free space      the deletes are still in memory, or the memtable itself is mostly garbage
    garbage is held back          by `drop_below_hlc`; the owner may be able to raise that

While writes go on, the next merges drop most garbage anyway. The owner can then ask for a first, single pass
that finds all that is dead in any of these ways, and for nothing more if that is little in total.

    survey = Survey(engine, now_ms, drop_below_hlc)    loop
    survey.run()                                       thread
    survey.finish()                                    loop; then take the engine's steps
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from engine.errors import EngineError
from engine.garbage.filter import Filter, GarbageFilter
from engine.garbage.probe import Probe
from engine.garbage.sampling import dropped_share, live_bytes

GARBAGE_SHARE = 0.2            # makes a table wasteful: four bytes are rewritten for each that is freed
TABLES_MAX = 64                # in one survey
BLOCKS, FEW_BLOCKS = 32, 8     # that are read of a table
SMALL_ENTRY_BYTES = 512
TABLE_BYTES_MIN = 16 << 10
FLUSH_GAIN_BYTES_MIN = 1 << 20
MEMORY_GAIN_BYTES_MIN = 4 << 20
LEVEL1_BYTES_PER_GAIN = 16     # every few flushes rewrite level 1, so a larger one needs a greater gain
ENDLESS = (1 << 64) - 1


class Survey:
    """`now_ms` and `drop_below_hlc` are those of Engine.take_step. The tables numbered above `after` are
    sampled; `last` is where the next survey goes on, or 0 if none is left. Without `flushes` the survey
    leaves the memtables alone. If `wall_ms` is given, `held_bytes` estimates what is deleted or has expired
    by then, and waits for the two limits. One that `is_brief` reads fewer blocks where each has many
    entries. Unless `total_share` of all sampled bytes is dead, no table counts, and `has_left_garbage` says
    whether one might have."""

    def __init__(self, engine: Any, now_ms: int, drop_below_hlc: int, *, after: int = 0,
                 share: float = GARBAGE_SHARE, flushes: bool = True, wall_ms: int = 0,
                 table_bytes_min: int = TABLE_BYTES_MIN, is_brief: bool = False,
                 total_share: float = 0.0) -> None:
        self.is_brief = is_brief
        self.total_share = total_share
        self.has_left_garbage = False
        self.engine, self.view, self.share = engine, engine.view, share
        self.make_filter = engine.schedule.make_filter
        self.now_ms, self.drop_below_hlc, self.wall_ms = now_ms, drop_below_hlc, wall_ms
        self.durable_limits = engine.schedule.limits(self.view, now_ms, drop_below_hlc)
        self.snapshot = engine.snapshot() if flushes else None
        self.memtable_bytes = self.view.active.bytes
        tables = sorted([table for table in self.view.version.tables()
                         if table.number > after and table.file_bytes >= table_bytes_min],
                        key=lambda table: int(table.number))
        self.tables = tables[:TABLES_MAX]
        self.last: int = self.tables[-1].number if len(tables) > TABLES_MAX else 0
        self.wasteful: set[int] = set()
        self.shares: dict[int, float] = {}         # of garbage, by the number of the table
        self.flush_gain_bytes = self.memory_gain_bytes = self.held_bytes = 0
        self.error: Exception | None = None
        self.aborted = False

    def run(self) -> None:
        """Read the samples. A table that cannot be read is skipped, and the failure is kept in `error`."""
        with self.keeping_errors():
            self.sample_memtable()
        for table in self.suspects() if self.total_share else self.tables:
            if not self.aborted:
                with self.keeping_errors():
                    self.sample_table(table)

    def suspects(self) -> list[Any]:
        """Return the tables that may be wasteful now, after a flush, or after the limits have risen."""
        limits = (self.wall_ms, ENDLESS) if self.wall_ms else (self.now_ms, self.drop_below_hlc)
        shares = {}
        for table in self.tables:
            if not self.aborted:
                with self.keeping_errors():
                    shares[table] = self.garbage_share(table, *limits, with_memory=True)
        suspects = [table for table, share in shares.items() if share >= self.share]
        if sum((share - self.total_share) * table.file_bytes for table, share in shares.items()) >= 0:
            return suspects
        self.has_left_garbage = bool(suspects)
        return []

    @contextmanager
    def keeping_errors(self) -> Iterator[None]:
        try:
            yield
        except (EngineError, OSError) as error:
            self.error = error

    def finish(self) -> bool:
        """Hand the result to the engine. Return whether that has new work now."""
        if self.snapshot is not None:
            self.snapshot.close()
        view, self.view, self.tables = self.view, None, []     # these would keep replaced files open
        if self.aborted:
            return False
        self.engine.schedule.note_wasteful(self.wasteful)
        least_bytes = view.version.level_bytes(1) // LEVEL1_BYTES_PER_GAIN
        wants_flush = self.engine.view.active is view.active and (
            self.flush_gain_bytes >= max(least_bytes, FLUSH_GAIN_BYTES_MIN)
            or self.memory_gain_bytes >= max(least_bytes, MEMORY_GAIN_BYTES_MIN, self.memtable_bytes // 2))
        if wants_flush:
            self.engine.try_seal()
        return wants_flush or bool(self.wasteful)

    def sample_memtable(self) -> None:
        if self.snapshot is not None and self.memtable_bytes >= MEMORY_GAIN_BYTES_MIN:
            self.memory_gain_bytes = self.memtable_bytes - live_bytes(
                self.view.active, self.snapshot.sequence, self.view.range_deletes,
                self.owners_filter(self.now_ms, with_memory=True), max(self.now_ms, self.wall_ms))

    def sample_table(self, table: Any) -> None:
        self.shares[table.number] = self.garbage_share(table, *self.durable_limits, with_memory=False)
        if self.shares[table.number] >= self.share:
            self.wasteful.add(table.number)
            return
        if self.snapshot is not None:
            share = self.garbage_share(table, self.now_ms, self.drop_below_hlc, with_memory=True)
            if share >= self.share:
                self.flush_gain_bytes += int(share * table.file_bytes)
                return
        if self.wall_ms:
            share = self.garbage_share(table, self.wall_ms, ENDLESS, with_memory=False)
            if share >= self.share:
                self.held_bytes += int(share * table.file_bytes)

    def garbage_share(self, table: Any, now_ms: int, drop_below_hlc: int, *, with_memory: bool) -> float:
        """Return what a rewrite of the table would free: now, or after a flush if `with_memory`."""
        others = self.probe(with_memory, without={table.number})
        garbage = GarbageFilter(others, self.owners_filter(now_ms, with_memory), now_ms, drop_below_hlc)
        is_brief = self.is_brief and table.file_bytes < SMALL_ENTRY_BYTES * table.properties.entries
        return dropped_share(table, garbage, FEW_BLOCKS if is_brief else BLOCKS)

    def owners_filter(self, now_ms: int, with_memory: bool) -> Filter | None:
        return None if self.make_filter is None else self.make_filter(self.probe(with_memory, set()), now_ms)

    def probe(self, with_memory: bool, without: set[int]) -> Probe:
        view = self.view
        if self.snapshot is None or not with_memory:
            return Probe(view.version, (), view.version.range_deletes, without=without, outlines=True)
        memtables = [memtable for memtable in (view.active, view.sealed) if memtable is not None]
        return Probe(view.version, memtables, view.range_deletes, self.snapshot.sequence, without,
                     outlines=True)
