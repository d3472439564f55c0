"""The engine behind the cluster code's Store door.

Reads that miss memory leave their block loads with the engine; `take_work` collects them, and the
countings that DBSIZE asked for, into one piece of work for a reader thread.
"""

from cluster.placement.keys cimport BUCKET_PREFIX_BYTES, PREFIX_BYTES, SLOTS
from cluster.storage.store cimport PREFETCH_MAX, Span
from cluster.versions.head cimport is_head
from cluster.versions.summary cimport is_summarized
from engine.coding.murmur cimport key_hash
from engine.entries.entry cimport DELETE, PUT, RANGE_DELETE, Entry
from engine.memory.nodes cimport prefix_of
from libc.stdint cimport uint32_t, uint64_t
from resp_kv.shell.counting.changes cimport note_key
from resp_kv.shell.expiry.scan cimport is_user_key
from resp_kv.shell.storage.rows cimport give_row

from cluster.errors import BeingCounted, DamagedStore, NeedsDisk, WriteRefused
from cluster.items.layout import stored_at
from cluster.versions.version import Version
from engine import errors as engine_errors
from engine.entries.range_deletes import DROP
from engine.short_ranges import RangeReader
from resp_kv.shell.counting.counter import KeyCounter
from resp_kv.shell.counting.running import ALL_SLOTS
from resp_kv.shell.storage.visibility import WINNER_DEADLINES
from resp_kv.shell.storage.walking import Walking

DATABASE_OFFSET = 3           # where a stored key has its database number (cluster/placement/keys.pyx)
COUNTED_AT_ONCE = 20_000      # records that may be counted on the loop
RECORD_BYTES = 64             # of a table: they take as long as one more record

cdef enum:
    DEAD_BYTES_MAX = 4 << 20           # in a memtable after FLUSHALL

cdef bytes END_OF_SLOTS = bytes([SLOTS >> 8, SLOTS & 255])
# The items of large collections: their stored keys with the top bit set (cluster/storage/item_records.pyx).
cdef bytes FIRST_ITEM = b"\x80"
cdef bytes END_OF_ITEMS = bytes([0x80 | SLOTS >> 8, SLOTS & 255])


class Work:
    """Block loads and countings. `run` in any thread, then `install` of the store on the loop."""

    def __init__(self, loads, countings):
        self.loads, self.countings = loads, countings

    def run(self):
        if self.loads is not None:
            self.loads.run()
        for counting in self.countings:
            counting.run()


class Counting:
    """Live keys of a database in ranges of slots, by a RunningCount, for one `asker`."""

    def __init__(self, running, database, ranges, asker):
        self.running, self.database, self.ranges, self.asker = running, database, tuple(ranges), asker
        self.waiters = []
        self.count = self.error = None

    def run(self):
        try:
            [totals] = self.running.count([self.ranges])
            self.count = totals.get(self.database, (0, 0, 0))[0]
        except Exception as error:
            self.error = str(error)        # its traceback would keep the snapshot

    def result(self):
        if self.error is not None:
            raise DamagedStore(f"IOERR {self.error}")
        return self.count


cdef class WriteWatch:
    """Puts into `keys` the written keys that a table may have, unless the write replaces that version."""

    cdef bytes least_key, greatest_key
    cdef uint64_t greatest_hlc
    cdef dict keys

    def __init__(self, bytes least_key, bytes greatest_key, uint64_t greatest_hlc, dict keys):
        self.least_key, self.greatest_key = least_key, greatest_key
        self.greatest_hlc, self.keys = greatest_hlc, keys

    cdef int note(self, bytes key, const Row* row) except -1:
        if self.least_key <= key <= self.greatest_key and (
                row.actor & 1 or row.hlc <= self.greatest_hlc or key >= END_OF_SLOTS):
            self.keys[key] = None
        return 0


cdef class EngineStore(Store):
    def __init__(self, Engine engine):
        self.watches = []
        self.engine, self.expiry = engine, ExpiryTracker(engine)
        self.counts, self.ranges, self.callbacks = {}, RangeReader(engine), []
        self.counting, self.counter = [], KeyCounter(engine, WINNER_DEADLINES)
        self.journal, self.field_slots = self.counter.journal, bytearray(ALL_SLOTS)

    cdef int read(self, const char* key, uint32_t key_bytes, Row* out) except -1:
        cdef Entry entry
        try:
            return give_row(self.engine.lookup(key, key_bytes, &entry), &entry, out)
        except (engine_errors.EngineError, OSError) as error:
            raise DamagedStore(f"IOERR {error}") from None

    cdef int read_from(self, const char* key, uint32_t key_bytes, uint64_t floor_hlc,
                       Row* out) except -1:
        cdef Entry entry
        try:
            return give_row(self.engine.lookup_from(key, key_bytes, floor_hlc, &entry), &entry, out)
        except (engine_errors.EngineError, OSError) as error:
            raise DamagedStore(f"IOERR {error}") from None

    cdef int write(self, const char* key, uint32_t key_bytes, const Row* row) except -1:
        cdef Entry entry
        entry.key, entry.key_bytes = key, key_bytes
        entry.value, entry.value_bytes = row.value, row.value_bytes
        entry.hlc, entry.actor = row.hlc, row.actor
        entry.deadline_ms, entry.annotation = row.deadline_ms, row.annotation
        entry.kind = DELETE if row.tombstone else PUT
        for watch in self.watches:
            (<WriteWatch>watch).note(key[:key_bytes], row)
        self.expiry.note(&entry)
        note_key(self.journal, key, key_bytes)
        if is_head(row) and is_summarized(row) and is_user_key(key, key_bytes):
            self.field_slots[prefix_of(key, key_bytes)] = 1
        try:
            return self.engine.add(&entry)
        except engine_errors.EngineError as error:
            raise refused(error) from None

    cdef int room(self) except -1:
        if self.braked:
            return self.room_when_braked()
        try:
            if not self.engine.write_room():
                return 0
        except engine_errors.EngineError as error:
            raise refused(error) from None
        return self.space.room() if self.is_full else 1

    def admit_addition(self):
        if self.is_full:
            self.space.admit_addition()

    def admit_removal(self):
        if self.is_full:
            self.space.admit_removal()

    def has_spare_room(self):
        return self.space.has_spare_room()

    cdef void prefetch(self, const Span* keys, int count) noexcept:
        cdef uint64_t[PREFETCH_MAX] hashes
        cdef int i
        for i in range(count):
            hashes[i] = key_hash(keys[i].at, keys[i].size)
        self.engine.records.prefetch(self.engine.view, hashes, count)

    cpdef set_aside(self, uint64_t records, uint64_t text_bytes):
        try:
            self.engine.log.set_aside(records, text_bytes)
        except engine_errors.EngineError as error:
            raise refused(error) from None

    def refuse_until(self, first):
        """No write is taken before `first()` has come back without an OSError; each one tries."""
        self.first, self.braked = first, True

    cdef int room_when_braked(self) except -1:
        if self.first is None:
            return 0
        try:
            self.first()
        except OSError as error:
            raise refused(error) from None
        self.first, self.braked = None, False
        return self.room()

    def greatest_hlc(self):
        return self.engine.greatest_hlc

    def commit(self):
        """Write what is pending to the log, without fsync. Raises engine errors."""
        while self.callbacks:
            self.callbacks.pop()()
        self.engine.commit()

    def before_commit(self, callback):
        self.callbacks.append(callback)

    def load(self):
        work = self.take_work()
        if work is not None:
            work.run()
            self.install(work)

    def take_work(self):
        """What has been asked for since the last call, or None."""
        loads = self.engine.take_loads()
        if loads is None and not self.counting:
            return None
        countings, self.counting = self.counting, []
        return Work(loads, countings)

    def install(self, work):
        """Put the result of a finished work where the waiting reads will find it."""
        if work.loads is not None:
            self.engine.install(work.loads)
        for counting in work.countings:
            counting.running = None
            self.counts[id(counting.asker), counting.database, counting.ranges] = counting
            for wake in counting.waiters:
                wake()

    def forget_counts(self):
        """Countings hold for those who waited for them, not for whoever comes later."""
        self.counts.clear()

    def page(self, bytes start, bytes end, limit, database, now_ms, snapshot=None):
        try:
            return self.engine.page_names(start, end, limit, DATABASE_OFFSET, database, now_ms,
                                          BUCKET_PREFIX_BYTES, PREFIX_BYTES, WINNER_DEADLINES, snapshot)
        except engine_errors.NeedsDisk:
            raise NeedsDisk from None
        except (engine_errors.EngineError, OSError) as error:
            raise DamagedStore(f"IOERR {error}") from None

    def snapshot(self):
        return self.engine.snapshot()

    def versions(self, bytes start, bytes end, limit):
        try:
            records, following = self.engine.page(start, end, limit, tombstones=True)
        except engine_errors.NeedsDisk:
            raise NeedsDisk from None
        except (engine_errors.EngineError, OSError) as error:
            raise DamagedStore(f"IOERR {error}") from None
        return [Version(r.key, r.hlc, r.actor, r.deadline_ms, r.annotation, r.deleted, r.value)
                for r in records], following

    def read_dots(self, bytes start, bytes end, limit, wait):
        return self.read_range(start, end, 0, wait, 0, True, limit)

    def read_range(self, bytes start, bytes end, skip, wait, count=0, dots=False, limit=0):
        try:
            return self.ranges.read(start, end, skip, wait, dots, limit, count)
        except engine_errors.NeedsDisk:
            raise NeedsDisk from None
        except (engine_errors.EngineError, OSError) as error:
            raise DamagedStore(f"IOERR {error}") from None

    def scan(self, bytes start, bytes end):
        try:
            for record in self.engine.scan(start, end):
                yield record.key, record.value
        except (engine_errors.EngineError, OSError) as error:
            raise DamagedStore(f"IOERR {error}") from None

    def count(self, database, now_ms, ranges, wait=False, asker=None):
        counted = self.counts.pop((id(asker), database, tuple(ranges)), None)
        if counted is not None and not wait:
            return counted.result()
        if self.effort() <= COUNTED_AT_ONCE:
            return self.count_few(database, now_ms, ranges)
        counted = Counting(self.counter.begin(now_ms), database, ranges, asker)
        if not wait:
            self.counting.append(counted)
            raise BeingCounted(counted.waiters)
        counted.run()
        return counted.result()

    def count_few(self, database, now_ms, ranges):
        try:
            with self.engine.snapshot() as snapshot:
                return sum([snapshot.census(
                    DATABASE_OFFSET, first.to_bytes(2, "big"), (last + 1).to_bytes(2, "big"), now_ms,
                    WINNER_DEADLINES).get(database, (0, 0, 0))[0] for first, last in ranges])
        except (engine_errors.EngineError, OSError) as error:
            raise DamagedStore(f"IOERR {error}") from None

    def effort(self):
        """Of counting all that the engine holds, in records."""
        stats = self.engine.stats()
        return (stats["entries"] + stats["table_bytes"] // RECORD_BYTES + stats["memtable_keys"]
                + (COUNTED_AT_ONCE + 1) * bool(stats["sealed_bytes"]))

    def is_ingesting(self, bytes prefix):
        return any([table.properties.least_key[:len(prefix)] <= prefix <= table.properties.greatest_key
                    for ingestion in self.engine.schedule.ingestions for _, table in ingestion.placed])

    def walk(self, walk):
        return Walking(self.engine.snapshot(), walk)

    def note_replaced(self, bytes start, bytes end):
        """Records with start <= key < end have changed past `write`. Call it in the same turn."""
        first, behind = slots_between(start, end)
        self.counter.note_replaced(first, behind)
        self.field_slots[first:behind] = ALL_SLOTS[first:behind]
        self.expiry.scan_again(bytes(first) + ALL_SLOTS[first:behind] + bytes(SLOTS - behind))

    def drop(self, ranges):
        *others, last = with_items(ranges)
        for start, end in ranges:
            self.counter.note_replaced(*slots_between(start, end))
        try:
            for start, end in others:
                self.engine.delete_range(start, end, DROP, DROP)
            self.engine.drop(*last)
        except engine_errors.EngineError as error:
            raise refused(error) from None

    def dropping(self, bytes start, bytes end):
        return any([self.engine.dropping(*bounds) for bounds in with_items([(start, end)])])

    def flush(self, database, hlc, actor):
        self.has_room_to_remove()             # a range delete takes no room to speak of, so it does not wait
        if self.is_full:
            self.space.note_garbage()
        for first, end in ((b"", END_OF_SLOTS), (FIRST_ITEM, END_OF_ITEMS)):
            self.delete_range(first, end, database, hlc, actor)
        if self.engine.view.active.bytes_used() > DEAD_BYTES_MAX:
            self.engine.try_seal()            # so that nobody walks over what is deleted for long

    def delete_range(self, bytes first, bytes end, database, hlc, actor):
        """Hide all of a physical database from `first` up to, but not, `end` that is older than the dot."""
        cdef Entry entry
        entry.key, entry.key_bytes = first, <uint32_t>len(first)
        entry.value, entry.value_bytes = end, <uint32_t>len(end)
        entry.hlc, entry.actor = hlc, actor
        entry.deadline_ms = entry.annotation = 0
        entry.kind = RANGE_DELETE
        try:
            self.engine.put_range_delete(&entry, DATABASE_OFFSET, database)
        except engine_errors.EngineError as error:
            raise refused(error) from None
        if not first and end == END_OF_SLOTS:
            self.counter.note_flushed(database, hlc)
        else:
            self.counter.note_replaced(*slots_between(first, end))


cdef tuple slots_between(bytes start, bytes end):
    """Return the first slot with keys from `start` up to `end`, and the slot behind the last."""
    cdef int first = min(prefix_of(start, len(start)), SLOTS)
    cdef int behind = prefix_of(end, len(end)) + any(end[2:]) if end else SLOTS
    return first, max(first, min(behind, SLOTS))


cdef list with_items(ranges):
    """Return ranges of keys, and those of the items that belong to them."""
    return [*ranges, *[(stored_at(start), stored_at(end)) for start, end in ranges if start < END_OF_SLOTS]]


cdef refused(error):
    return WriteRefused(f"MISCONF writes are refused: {error}. Reads go on")
