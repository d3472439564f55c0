"""The engine behind the Tables and Shipment of cluster/shipping/ports.py."""

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from itertools import islice
from typing import Any

from cluster.errors import StoreError
from cluster.items.layout import stored_at
from cluster.placement.keys import is_of_item
from cluster.repair.format import split_ranges
from cluster.shipping.format import Request
from cluster.shipping.ports import Exported, Outlined, Range, Write
from cluster.versions.parcels import packed, unpacked
from cluster.versions.version import Version
from engine.entries.record import DELETE, PUT, Record
from engine.errors import DamagedFile, EngineError, LostRange
from engine.reading.snapshot import make_snapshot
from engine.reading.table_search import TableSearch
from engine.reading.view import View
from engine.steps.ingestion import greatest_hlc
from engine.tables.copying import CopyingWriter
from engine.tables.writer import streaming_writer
from resp_kv.shell.shipping.walks import (
    Export,
    Outline,
    Sieve,
    bytes_between,
    differing_ranges,
    last_key_near,
)
from resp_kv.shell.storage.store import WriteWatch
from resp_kv.shell.storage.walking import Walking

log = logging.getLogger("resp_kv.shipping")

KEYS, ITEMS = range(2)
ITEM_BIT = 0x80
FREE_PER_SHIPMENT = 16         # several are under way, and the disk's reserve grows with the largest table
SHIPMENT_BYTES_MIN = 1 << 20
ORIGINAL_SHARE_MIN = 1 / 4     # of a shipment
ORIGINAL_PER_DICTIONARY = 32   # bytes that make it worth sending the original's dictionary along


@contextmanager
def store_errors() -> Iterator[None]:
    try:
        yield
    except (EngineError, OSError, ValueError, MemoryError) as error:
        raise StoreError(f"cannot transfer tables: {error}") from None


class WalkJob:
    """A walk over a snapshot of this moment, whose result is what `conclude()` returns."""

    def __init__(self, store: Any, walk: Any, conclude: Callable[[], Any], snapshot: Any = None) -> None:
        self.walk, self.conclude = walk, conclude
        self.work = store.walk(walk) if snapshot is None else Walking(snapshot, walk, store.damage)

    def run(self) -> Any:
        with store_errors():
            self.work.run()
            if self.walk.aborted:
                raise ValueError("this node stops")
            return self.conclude()

    def abort(self) -> None:
        self.walk.aborted = True

    def close(self) -> None:
        self.work.close()


class SyncJob:
    def __init__(self, files: list[Any]) -> None:
        self.files = files

    def run(self) -> None:
        with store_errors():
            for file in self.files:
                file.sync()

    def abort(self) -> None:
        pass

    def close(self) -> None:
        pass


class EngineTables:
    """`hurry()` has the log synced and the engine's steps run. `is_saving()` says that a checkpoint is being
    made."""

    def __init__(self, store: Any, hurry: Callable[[], None], is_saving: Callable[[], object]) -> None:
        self.store, self.engine, self.hurry, self.is_saving = store, store.engine, hurry, is_saving
        self.last_damage = ""
        self.holes: dict[Range, int] = {}                  # damaged ranges -> the number of their table
        self.damaged: set[str] = set()                     # paths of tables that serve as no original

    def shipment_bytes_max(self) -> int:
        with store_errors():
            room: int = self.engine.schedule.workplace.disk.free_bytes(self.engine.path) // FREE_PER_SHIPMENT
        if self.store.is_full or room < SHIPMENT_BYTES_MIN:
            return 0
        return min(room, int(self.engine.options.table_bytes_max), (1 << 32) - 1)

    def size_of(self, start: bytes, end: bytes) -> int:
        return size_in(self.engine.version.tables(), start, end)

    def sequence(self) -> int:
        """No more than is needed, because a restore may give the same writes lower numbers."""
        return int(max([item.sequence for item in self.engine.view.range_deletes], default=0))

    def begin_outline(self, start: bytes, end: bytes, line_hlc: int, bytes_max: int,
                      cell_bytes: int) -> WalkJob:
        outline = Outline(start, end, line_hlc, bytes_max, cell_bytes)
        return WalkJob(self.store, outline,
                       lambda: Outlined(checked(outline).cells, outline.stopped_at or end))

    def begin_export(self, request: Request, line_hlc: int, bounds: Range, write: Write,
                     around_damage: bool) -> WalkJob:
        options = self.engine.options
        writers = [streaming_writer(partial(write, table), options, request.sequence)
                   for table in (KEYS, ITEMS)]
        original, bytes_max = self.choose_original(request.start, bounds[1], request.bytes_max)
        if original is not None and not around_damage:
            self.damaged.add(original.path)                # until its dictionary has been read
            with store_errors():
                writers[KEYS] = CopyingWriter(partial(write, KEYS), options, request.sequence, original)
            self.damaged.remove(original.path)
        export = Export(request.start, request.cells, line_hlc, bytes_max, *writers)
        if request.start < bounds[0] or export.bound > bounds[1]:
            raise ValueError("a range of another partition")
        return WalkJob(self.store, export, partial(
            self.end_export, export, writers, self.engine.version.tables(), original,
            request.start, bounds[1]),
            self.without_damage(request.start, export.bound) if around_damage else None)

    def without_damage(self, start: bytes, end: bytes) -> Any:
        """Return a snapshot without the tables that have nothing but damage in this range."""
        with self.engine.snapshot() as snapshot:
            view, sequence = self.engine.view, snapshot.sequence
        version = self.engine.version.replaced(
            [number for hole, number in list(self.holes.items()) if hole[0] <= start and end <= hole[1]], ())
        return make_snapshot(View(view.active, view.sealed, TableSearch(version), view.range_deletes),
                             sequence, self.engine.options.scan_readahead_bytes)

    def choose_original(self, start: bytes, end: bytes, bytes_max: int) -> tuple[Any, int]:
        """Return the table whose blocks a shipment can copy, or None, and the size that ends with it."""
        level = max(self.engine.version.levels[1:], key=lambda tables: bytes_between(tables, start, end))
        level_bytes, passed_bytes = bytes_between(level, start, end), 0
        for table in level if self.engine.options.compression_level else ():
            count = bytes_between([table], start, end)
            passed_bytes += count
            if passed_bytes - count < bytes_max and table.path not in self.damaged and count > max(
                    ORIGINAL_SHARE_MIN * min(bytes_max, level_bytes),
                    ORIGINAL_PER_DICTIONARY * table.properties.dictionary_length):
                return table, min(bytes_max, passed_bytes) if passed_bytes < level_bytes else bytes_max
        return None, bytes_max

    def end_export(self, export: Export, writers: list[Any], tables: list[Any], original: Any, start: bytes,
                   end: bytes) -> Exported:
        if isinstance(export.error, DamagedFile) and not isinstance(export.error, LostRange):
            if original is not None and original.path == export.error.path:
                self.damaged.add(original.path)
                raise export.error
            stop = export.cut()
            resume = self.key_behind(export.error, tables, stop, export.bound)
        else:
            stop = resume = checked(export).stopped_at or export.bound
        for writer in writers:
            writer.finish()
        # The rest is taken to have the same share in memory, of garbage and of cells that are equal.
        sent_bytes = sum(writer.bytes_written for writer in writers)
        stored_bytes = size_in(tables, start, stop)
        left_bytes = size_in(tables, resume, end) * sent_bytes // max(stored_bytes, sent_bytes // 2, 1)
        return Exported(left_bytes, stop, resume, bytes(export.differing))

    def key_behind(self, damage: DamagedFile, tables: list[Any], stop: bytes, end: bytes) -> bytes:
        """Return where a walk may go on that has met damage at `stop`."""
        if str(damage) != self.last_damage:
            self.last_damage = str(damage)
            log.error("%s; the replica that asked for these records gets them from others", damage)
        [table] = [table for table in tables if table.path == damage.path]
        resume = key_of_frames(last_key_near(table, damage.offset)) + b"\0"
        if resume <= stop:
            return end
        self.holes[stop, min(resume, end)] = table.number
        return min(resume, end)

    def receive(self) -> "EngineShipment":
        return EngineShipment(self)


class EngineShipment:
    def __init__(self, owner: EngineTables) -> None:
        self.store, self.engine, self.hurry = owner.store, owner.engine, owner.hurry
        self.is_saving, self.received_bytes = owner.is_saving, 0
        self.files: dict[int, Any] = {}                    # KEYS or ITEMS -> its IncomingTable
        self.tables: dict[int, Any] = {}                   # the same, opened
        self.rewritten: dict[int, Any] = {}                # IncomingTables that are to take their place
        self.ranges: list[Range] = []
        self.line_hlc = 0
        self.late: dict[bytes, None] = {}                  # stored keys, in the order of their writes
        self.watches: list[Any] = []
        self.ingestion: Any = None

    def write(self, table: int, piece: bytes) -> None:
        self.append(self.files, table, piece)
        self.received_bytes += len(piece)

    def append(self, files: dict[int, Any], table: int, piece: bytes) -> None:
        with store_errors():
            if table not in files:
                files[table] = self.engine.receive_table()
            files[table].write(piece)

    # -- jobs ---------------------------------------------------------------------------------

    def begin_check(self, start: bytes, cells: bytes, exported: Exported, line_hlc: int) -> WalkJob:
        self.ranges = differing_ranges(start, cells, exported.differing, exported.stop)
        self.line_hlc = line_hlc
        with store_errors():
            self.tables = {table: file.open() for table, file in self.files.items()}
        for table in self.tables.values():
            about = table.properties
            self.watches.append(
                WriteWatch(about.least_key, about.greatest_key, greatest_hlc(table), self.late))
        self.store.watches += self.watches
        sieve = self.sieve(self.ranges)
        return WalkJob(self.store, sieve, partial(self.end_check, sieve))

    def end_check(self, sieve: Sieve) -> Sieve:
        if checked(sieve).records != sum(table.properties.entries for table in self.tables.values()):
            raise ValueError("a table has other records than it says")
        return sieve

    def begin_packing(self, start: bytes | None, packs_new: bool) -> WalkJob:
        start = start or self.ranges[0][0]
        sieve = self.sieve(split_ranges(self.ranges, start)[1], start=start, packs_new=packs_new)
        return WalkJob(self.store, sieve, partial(checked, sieve))

    def begin_saving(self, rewrites: bool) -> WalkJob | SyncJob:
        if not rewrites:
            return SyncJob(list(self.files.values()))
        sequence = min(table.properties.cleared_sequence for table in self.tables.values())
        options = self.engine.options
        writers = [streaming_writer(partial(self.append, self.rewritten, table), options, sequence)
                   for table in (KEYS, ITEMS)]
        sieve = self.sieve(self.ranges, writers=writers)
        return WalkJob(self.store, sieve, partial(self.end_rewrite, sieve, writers))

    def end_rewrite(self, sieve: Sieve, writers: list[Any]) -> None:
        checked(sieve)
        for writer in writers:
            writer.finish()
        for file in self.files.values():
            file.discard()
        self.files, self.rewritten = self.rewritten, {}
        self.tables = {table: file.open() for table, file in self.files.items()}
        SyncJob(list(self.files.values())).run()

    def sieve(self, ranges: list[Range], **options: Any) -> Sieve:
        return Sieve(self.tables.get(KEYS), self.tables.get(ITEMS), ranges, self.line_hlc,
                     self.engine.view.range_deletes, **options)

    # -- writes meanwhile ---------------------------------------------------------------------

    def has_late_writes(self) -> bool:
        return bool(self.late)

    def add_late(self, keys: list[bytes]) -> None:
        self.late.update(dict.fromkeys(keys))

    def take_late(self, count: int) -> bytes:
        versions = []
        for key in list(islice(self.late, count)):
            del self.late[key]
            table = self.tables.get(ITEMS if key[0] & ITEM_BIT else KEYS)
            with store_errors():
                found = None if table is None else table.get(key)
            if found is not None:
                kind, value, hlc, actor, deadline_ms, annotation = found
                versions.append(
                    Version(key_of_frames(key), hlc, actor, deadline_ms, annotation, kind == DELETE, value))
        parcel: bytes = packed(versions)
        return parcel

    def note_merged(self, parcel: bytes) -> None:
        """Only a causal version that was itself ingested or copied can tie with the one of the table."""
        for version in unpacked(parcel):
            key = stored_at(version.key) if is_of_item(version.key) else version.key
            self.late.pop(key, None)
            own = self.store.fetch_version(key) if version.actor & 1 else None
            if own is not None and (own.hlc, own.actor, own.annotation) == (version.hlc, version.actor, 0):
                kind = DELETE if own.tombstone else PUT
                with store_errors():
                    self.engine.put_record(
                        Record(key, own.value, own.hlc, own.actor, own.expiry_word, 1, kind))

    # -- the end ------------------------------------------------------------------------------

    def may_ingest(self) -> bool:
        engine = self.engine
        return not self.is_saving() and engine.schedule.ingesting is None and (
            not engine.schedule.would_crowd(engine.view, self.tables.values()))

    def ingest(self) -> None:
        self.stop_watching()
        if self.tables:
            with store_errors():
                self.ingestion = self.engine.ingest(list(self.tables.values()))
        self.files = {}
        if KEYS in self.tables:
            about = self.tables[KEYS].properties
            self.store.note_replaced(about.least_key, about.greatest_key + b"\0")

    def make_durable(self) -> None:
        if self.ingestion is None:
            return
        try:
            with store_errors():
                self.engine.sync()
                step = self.engine.schedule.take_ingestions()
                step.run()
                if (error := self.engine.finish(step)) is not None:
                    raise error
                step.cleanup()
        finally:
            self.hurry()                   # also for a failed fsync, which the next start has to know of

    def is_durable(self) -> bool:
        if self.ingestion is None or self.ingestion.is_durable:
            return True
        self.hurry()
        return False

    def stop_watching(self) -> None:
        self.store.watches = [watch for watch in self.store.watches if watch not in self.watches]

    def close(self) -> None:
        self.stop_watching()
        for file in [*self.files.values(), *self.rewritten.values()]:
            file.discard()
        self.files, self.rewritten, self.tables = {}, {}, {}


def checked(walk: Any) -> Any:
    if walk.error is not None:
        raise walk.error
    return walk


def size_in(tables: list[Any], start: bytes, end: bytes) -> int:
    return bytes_between(tables, start, end) + bytes_between(tables, stored_at(start), stored_at(end))


def key_of_frames(stored: bytes) -> bytes:
    """The reverse of `stored_at` for an item."""
    return bytes([stored[0] & ~ITEM_BIT]) + stored[1:]
