"""The engine behind the cluster code's Store door.

Reads that miss memory leave their block loads with the engine; `take_work` collects them, and the
countings that DBSIZE asked for, into one piece of work for a reader thread.

Between `begin_writes` and `apply_writes`, writes go to an overlay (overlay.pyx). It is stored as one frame of
the log, or as one table if it has outgrown memory. The memtables are flushed before that table is ingested,
since compactions and checkpoints rely on all that is in memory being newer than the tables.
"""

from cluster.commits.patched_entries cimport LongValue
from cluster.placement.keys cimport BUCKET_PREFIX_BYTES, PREFIX_BYTES, SLOTS
from cluster.storage.hidden_keys cimport HIDDEN_KEY_BYTES, is_part_key
from cluster.storage.store cimport FOUND as FOUND_ROW, PREFETCH_MAX, Span
from cluster.versions.head cimport is_head
from cluster.versions.summary cimport is_summarized
from engine.coding.murmur cimport key_hash
from engine.entries.entry cimport DELETE, FOUND, PUT, RANGE_DELETE, Entry
from engine.entries.record cimport Record
from engine.envelopes cimport Enclosure, Envelope, sequence_of_loan
from engine.log.patch cimport Bytes, Patch, base_bytes_min, open_patch, rebuild
from engine.memory.nodes cimport prefix_of
from engine.staging cimport lend
from libc.stdint cimport uint32_t, uint64_t
from resp_kv.node.blocking_reads cimport note_blocking_read
from resp_kv.node.traffic cimport monotonic_ns
from resp_kv.shell.counting.changes cimport note_key
from resp_kv.shell.expiry.scan cimport is_user_key
from resp_kv.shell.storage.rows cimport give_row
from resp_kv.shell.storage.unsynced_keys cimport note_shown, note_written

import time
from functools import partial

from cluster.errors import BeingCounted, DamagedStore, NeedsDisk, StoreFault, WriteRefused
from cluster.items.layout import stored_at
from cluster.storage.zones import is_replicated
from cluster.versions.version import Version
from engine import errors as engine_errors
from engine.entries.range_deletes import DROP
from engine.reading.lost_keys import loss_of
from engine.short_ranges import RangeReader
from resp_kv.shell.counting.counter import KeyCounter
from resp_kv.shell.counting.running import ALL_SLOTS
from resp_kv.shell.storage.damage import Damage
from resp_kv.shell.storage.misses import Misses
from resp_kv.shell.storage.overlay import refusal_for
from resp_kv.shell.storage.visibility import WINNER_DEADLINES
from resp_kv.shell.storage.walking import Walking

DATABASE_OFFSET = 3           # where a stored key has its database number (cluster/placement/keys.pyx)
COUNTED_AT_ONCE = 2_000       # records, dead ones included, that take as long as a running count
PAGE_MISSES_MAX, CROWDED_BYTES = 8, 16 << 20
STALLS_MAX = 2                # loads that have not helped a bundle of writes, before it reads on the loop
LOAD_PAUSE_S = 0.001          # of a reader thread while another one has large blocks
RECORD_BYTES = 64             # of a table: they take as long as one more record

cdef enum:
    DEAD_BYTES_MAX = 4 << 20           # in a memtable after FLUSHALL
    FLUSH_BYTES = 8                    # the bounds of its two range deletes

cdef bytes END_OF_SLOTS = bytes([SLOTS >> 8, SLOTS & 255])
# The items of large collections: their stored keys with the top bit set (cluster/storage/item_records.pyx).
cdef bytes FIRST_ITEM = b"\x80"
cdef bytes END_OF_ITEMS = bytes([0x80 | SLOTS >> 8, SLOTS & 255])


class Work:
    """Block loads and countings. `run` in any thread, then `install` of the store on the loop."""

    def __init__(self, loads, countings):
        self.loads, self.countings = loads, countings

    def run(self, is_on_loop=False):
        if self.loads is not None:
            self.loads.run(None if is_on_loop else partial(time.sleep, LOAD_PAUSE_S))
        for counting in self.countings:
            counting.run()

    def refuse(self):
        """In place of `run`, on the loop, while the disk refuses reads."""
        if self.loads is not None:
            self.loads.run()
        for counting in self.countings:
            counting.error = OSError("the disk has failed")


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
            self.error = error.with_traceback(None)        # that would keep the snapshot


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
        self.watches, self.misses = [], Misses()
        self.engine, self.expiry = engine, ExpiryTracker(engine)
        self.counts, self.ranges, self.callbacks = {}, RangeReader(engine), []
        self.counting, self.counter = [], KeyCounter(engine, WINNER_DEADLINES)
        self.journal, self.field_slots = self.counter.journal, bytearray(ALL_SLOTS)
        self.sparse = SparseRanges(engine, WINNER_DEADLINES)
        self.damage = Damage(engine, self.note_replaced)
        self.overlay, self.flush_now = Overlay(engine), partial(flush_here, engine)
        self.patch = PatchWriter()
        self.patched_bytes_min = base_bytes_min

    cdef int read(self, const char* key, uint32_t key_bytes, Row* out) except -1:
        cdef Entry entry
        cdef int answer
        try:
            if not self.is_retrying and (self.is_alone or is_user_key(key, key_bytes)):
                self.engine.cache.recall_loans()
            answer = (self.overlay.lookup(key, key_bytes, &entry) if self.is_holding
                      else self.engine.lookup(key, key_bytes, &entry))
            self.is_retrying = False
            if answer == FOUND and entry.value_bytes > self.largest_value_bytes:
                self.largest_value_bytes = entry.value_bytes
            answer = give_row(answer, &entry, out)
            if self.tracks_unsynced and self.engine.synced_position < self.engine.written_position + (
                    self.engine.log.dirty() or len(self.callbacks)):
                note_unsynced_read(self, key, answer == FOUND_ROW and is_head(out))
            return answer
        except (engine_errors.EngineError, OSError) as error:
            self.meet(error)
            return self.read(key, key_bytes, out)

    cdef int read_from(self, const char* key, uint32_t key_bytes, uint64_t floor_hlc,
                       Row* out) except -1:
        cdef Entry entry
        try:
            return give_row(self.engine.lookup_from(key, key_bytes, floor_hlc, &entry), &entry, out)
        except (engine_errors.EngineError, OSError) as error:
            self.meet(error)
            return self.read_from(key, key_bytes, floor_hlc, out)

    cdef int write(self, const char* key, uint32_t key_bytes, const Row* row) except -1:
        cdef Entry entry = entry_of(key, key_bytes, row)
        self.largest_value_bytes = max(self.largest_value_bytes, row.value_bytes)
        for watch in self.watches:
            (<WriteWatch>watch).note(key[:key_bytes], row)
        self.expiry.note(&entry)
        if key_bytes == HIDDEN_KEY_BYTES and is_part_key(key, key_bytes):
            self.part_writes += 1
        if is_head(row) and is_summarized(row) and is_user_key(key, key_bytes):
            self.field_slots[prefix_of(key, key_bytes)] = 1
        try:
            if self.is_holding:
                return self.overlay.put(&entry)
            note_write(self, &entry)
            return self.engine.add(&entry)
        except engine_errors.EngineError as error:
            raise refused(error) from None

    def keep_entries(self, bytes key, uint64_t hlc, bytes body, list values):
        cdef Envelope envelope = Envelope.__new__(Envelope)
        envelope.key, envelope.hlc, envelope.value = key, hlc, body
        envelope.enclosures = [enclosure_of(value, self.engine) for value in values]
        self.largest_value_bytes = max(self.largest_value_bytes, <uint32_t>len(body))
        try:
            self.engine.add_envelope(envelope)
        except engine_errors.EngineError as error:
            raise refused(error) from None

    def release_entries(self, bytes key):
        self.engine.envelopes.release(key)

    cdef bint read_recent(self, bytes key, Row* out) except -1:
        cdef Entry entry
        if not self.engine.view.active.lookup(key, len(key), key_hash(key, len(key)), &entry):
            return False
        give_row(FOUND, &entry, out)
        return True

    cdef bytes patch_for(self, Span base, bytes value):
        if not self.patch.find(Bytes(value, len(value)), bytes_of(base), 0):
            return None
        return self.patch.out.at[:self.patch.out.used]

    cdef bint apply_patch(self, Span base, Span patch, char* out, size_t size) except -1:
        cdef Patch opened
        try:
            opened = open_patch(bytes_of(patch))
            return opened.size == size and rebuild(opened, bytes_of(base), out)
        except ValueError:
            return False

    cdef int room(self) except -1:
        if self.braked:
            return self.room_when_braked()
        try:
            if not self.engine.write_room():
                return 0
        except engine_errors.EngineError as error:
            raise refused(error) from None
        return self.space.room() if self.is_full else 1

    def has_room_to_remove(self):
        """Fetches and repair do not wait for a brake that only another node has asked for."""
        if not self.braked or self.first is not None or self.engine.write_pressure():
            return Store.has_room_to_remove(self)
        self.braked = False
        try:
            return Store.has_room_to_remove(self)
        finally:
            self.braked = True

    def admit_addition(self):
        if self.is_full:
            self.space.admit_addition()

    def admit_removal(self):
        if self.is_full:
            self.space.admit_removal()

    def admit_upkeep(self, size=0):
        if self.is_full:
            self.space.admit_upkeep(size)

    def invites_upkeep(self):
        return self.space.invites_upkeep()

    def admit_step(self, weight):
        self.space.admit_step(weight)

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
            if not self.is_holding:
                self.engine.log.set_aside(records, text_bytes)
        except engine_errors.EngineError as error:
            raise refused(error) from None

    # -- writes that are stored together ------------------------------------------------------

    cpdef int begin_writes(self) except -1:
        self.is_holding = True
        return 0

    def check_writes(self):
        if self.overlay.refusal is not None:
            raise WriteRefused(self.overlay.refusal.text)

    cpdef int prepare_writes(self) except -1:
        """A table cannot hold a flush, so an overlay with one takes the log whatever its size."""
        cdef Overlay overlay = self.overlay
        if overlay.refusal is not None:
            self.check_writes()
        if not (overlay.staging.count or overlay.flushes):
            return 0
        try:
            if self.engine.refused is not None:
                raise self.engine.refused
            if overlay.staging.runs and not overlay.flushes and not self.engine.schedule.ingestions and (
                    self.flush_now()):
                self.table = overlay.staging.as_one_table()
            else:
                self.engine.log.set_aside(overlay.staging.count + 2 * len(overlay.flushes),
                                          overlay.staging.text_bytes + FLUSH_BYTES * len(overlay.flushes))
        except (engine_errors.EngineError, OSError) as error:
            raise refusal_for(error) from None
        return 0

    cpdef int apply_writes(self) except -1:
        cdef Overlay overlay = self.overlay
        self.is_holding = False
        try:
            if self.table is not None:
                ingest_overlay(self)
            elif overlay.staging.count or overlay.flushes:
                log_overlay(self)
        except (engine_errors.EngineError, OSError) as error:
            raise StoreFault(f"MISCONF these writes could not be made durable ({error}), so they may or may "
                             "not be kept. Check the disk") from None
        finally:
            self.table = None
            overlay.clear()
        return 0

    def discard_writes(self):
        """The timers of expiry have followed the writes, so their slots are scanned again."""
        slots = bytearray(ALL_SLOTS) if self.overlay.staging.runs else bytearray(SLOTS)
        for key in self.overlay.staging.records:
            if key < END_OF_SLOTS:
                slots[key[0] << 8 | key[1]] = 1
        self.expiry.scan_again(bytes(slots))
        self.is_holding, self.table = False, None
        self.overlay.clear()

    # -- the log, loads and ranges ------------------------------------------------------------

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
            began_ns = monotonic_ns()
            work.run(True)
            note_blocking_read(began_ns)
            self.install(work)
            self.is_retrying = True

    def is_stuck(self, bytes key, hlc, missing):
        if self.misses.note((key, hlc), missing) < STALLS_MAX:
            return False
        self.misses.forget((key, hlc))
        return True

    def take_work(self):
        """What has been asked for since the last call, or None."""
        loads = self.engine.take_loads()
        work = None
        if loads is not None or self.counting:
            work, self.counting = Work(loads, self.counting), []
        self.misses.begin_load(work)
        return work

    def install(self, work):
        """Put the result of a finished work where the waiting reads will find it."""
        self.misses.end_load(work)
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
        """A page needs all blocks of a bucket at once. If they do not fit the cache, it reads past that."""
        cache, misses = self.engine.cache, self.misses.count(start)
        wait = misses >= PAGE_MISSES_MAX or (misses and cache.used_bytes > cache.budget_bytes + CROWDED_BYTES)
        read = partial(self.engine.page_names, start, end, limit, DATABASE_OFFSET, database, now_ms,
                       BUCKET_PREFIX_BYTES, deadlines=WINNER_DEADLINES, snapshot=snapshot, wait=wait)
        try:
            if not self.is_retrying:
                self.engine.cache.recall_loans()
            self.is_retrying = False
            if self.is_holding:
                page = self.overlay.page(read, start, end, database, now_ms)
            elif not wait and self.sparse.may_serve(now_ms, snapshot):
                page = self.sparse.page(read, start, end, limit, database, now_ms)
            else:
                page = read(skip=PREFIX_BYTES)
        except engine_errors.NeedsDisk:
            self.misses.note(start)
            raise NeedsDisk from None
        except (engine_errors.EngineError, OSError) as error:
            self.meet(error)
            return self.page(start, end, limit, database, now_ms, snapshot)
        self.misses.forget(start)
        return page

    def snapshot(self):
        return self.engine.snapshot()

    def versions(self, bytes start, bytes end, limit):
        try:
            records, following = self.engine.page(start, end, limit, tombstones=True)
        except engine_errors.NeedsDisk:
            raise NeedsDisk from None
        except (engine_errors.EngineError, OSError) as error:
            self.meet(error)
            return self.versions(start, end, limit)
        return [Version(r.key, r.hlc, r.actor, r.deadline_ms, r.annotation, r.deleted, r.value)
                for r in records], following

    def read_dots(self, bytes start, bytes end, limit, wait):
        return self.read_range(start, end, 0, wait, 0, True, limit)

    def read_range(self, bytes start, bytes end, skip, wait, count=0, dots=False, limit=0):
        try:
            if self.is_alone:
                self.engine.cache.recall_loans()
            if self.is_holding and self.overlay.staging.count:
                return self.overlay.read_range(partial(self.ranges.read, start, end, 0, wait, False, 0),
                                               start, end, skip, count)
            return self.ranges.read(start, end, skip, wait, dots, limit, count)
        except engine_errors.NeedsDisk:
            raise NeedsDisk from None
        except (engine_errors.EngineError, OSError) as error:
            self.meet(error)
            return self.read_range(start, end, skip, wait, count, dots, limit)

    def records_passed(self):
        return self.ranges.passed

    def count_records(self, bytes start, bytes end, limit):
        try:
            return self.ranges.count(start, end, limit)
        except engine_errors.NeedsDisk:
            raise NeedsDisk from None
        except (engine_errors.EngineError, OSError) as error:
            self.meet(error)
            return self.count_records(start, end, limit)

    def scan(self, bytes start, bytes end):
        following = start
        try:
            stored = ((record.key, record.value) for record in self.engine.scan(start, end))
            for pair in self.overlay.scan(stored, start, end) if self.is_holding else stored:
                yield pair
                following = pair[0] + b"\0"
        except (engine_errors.EngineError, OSError) as error:
            self.meet(error)
            yield from self.scan(following, end)

    def count(self, database, now_ms, ranges, wait=False, asker=None):
        stored = self.count_stored(database, now_ms, ranges, wait, asker)
        return self.with_overlay({database: (stored, 0, 0)}, now_ms, ranges).get(database, (0,))[0]

    def with_overlay(self, dict stored, now_ms, ranges):
        """Return counts of the engine's keys as the running transaction sees them: see Overlay.counted."""
        try:
            return self.overlay.counted(stored, now_ms, ranges) if self.is_holding else stored
        except (engine_errors.EngineError, OSError) as error:
            self.meet(error)
            return self.with_overlay(stored, now_ms, ranges)

    def count_stored(self, database, now_ms, ranges, wait, asker):
        counted = self.counts.pop((id(asker), database, tuple(ranges)), None)
        if counted is not None and not wait:
            if counted.error is None:
                return counted.count
            self.meet(counted.error)
        if self.effort() <= COUNTED_AT_ONCE:
            return self.count_few(database, now_ms, ranges)
        counted = Counting(self.counter.begin(now_ms), database, ranges, asker)
        if not wait:
            self.counting.append(counted)
            raise BeingCounted(counted.waiters)
        counted.run()
        if counted.error is None:
            return counted.count
        self.meet(counted.error)
        return self.count_stored(database, now_ms, ranges, wait, asker)

    def count_few(self, database, now_ms, ranges):
        try:
            with self.engine.snapshot() as snapshot:
                return sum([snapshot.census(
                    DATABASE_OFFSET, first.to_bytes(2, "big"), (last + 1).to_bytes(2, "big"), now_ms,
                    WINNER_DEADLINES).get(database, (0, 0, 0))[0] for first, last in ranges])
        except (engine_errors.EngineError, OSError) as error:
            self.meet(error)
            return self.count_few(database, now_ms, ranges)

    def effort(self):
        """Of counting all that the engine holds, in records."""
        stats = self.engine.stats()
        return (stats["entries"] + stats["table_bytes"] // RECORD_BYTES + stats["memtable_keys"]
                + (COUNTED_AT_ONCE + 1) * bool(stats["sealed_bytes"]))

    def is_ingesting(self, bytes prefix):
        return any([table.properties.least_key[:len(prefix)] <= prefix <= table.properties.greatest_key
                    for ingestion in self.engine.schedule.ingestions for _, table in ingestion.placed])

    def walk(self, walk):
        return Walking(self.engine.snapshot(walk.sees_remains()), walk, self.damage)

    def note_replaced(self, bytes start, bytes end):
        """Records with start <= key < end have changed past `write`. Call it in the same turn."""
        first, behind = slots_between(start, end)
        self.counter.note_replaced(first, behind)
        self.sparse.clear()
        self.field_slots[first:behind] = ALL_SLOTS[first:behind]
        self.expiry.scan_again(bytes(first) + ALL_SLOTS[first:behind] + bytes(SLOTS - behind))

    # -- damage -------------------------------------------------------------------------------

    def meet(self, error):
        """Take the error of a read, and raise DamagedStore unless that may be repeated."""
        if not self.damage.meet(error):
            raise DamagedStore(f"IOERR {self.damage.sentence_for(error)}") from None

    def losses(self):
        return self.engine.losses

    def is_lost(self, bytes key, hlc=0):
        return loss_of(self.engine.losses, key, hlc) is not None

    def is_suspect(self):
        return bool(self.damage.suspects)

    def watch_losses(self, on_change):
        self.engine.reads_remains, self.damage.on_loss = is_replicated, on_change

    def flush_mark(self):
        return self.engine.sequence

    def has_flushed(self, mark):
        if self.engine.schedule.flushed_sequence >= mark:
            return True
        try:
            return not self.engine.seal() and self.engine.view.sealed is None
        except engine_errors.EngineError as error:
            raise refused(error) from None

    def regain(self, dict stored, list doubtful):
        self.damage.regain(stored, doubtful)

    # -- deleting ranges ----------------------------------------------------------------------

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
        if self.is_holding:
            self.overlay.flushes[database] = hlc, actor
            return
        self.log_flush(database, hlc, actor)
        self.seal_flushed()

    def log_flush(self, database, hlc, actor):
        if self.is_full:
            self.space.note_garbage()
        for first, end in ((b"", END_OF_SLOTS), (FIRST_ITEM, END_OF_ITEMS)):
            self.delete_range(first, end, database, hlc, actor)

    def seal_flushed(self):
        """It ends the frame of the log."""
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
        self.unsynced.range_position = self.engine.written_position + 1
        try:
            self.engine.put_range_delete(&entry, DATABASE_OFFSET, database)
        except engine_errors.EngineError as error:
            raise refused(error) from None
        if not first and end == END_OF_SLOTS:
            self.counter.note_flushed(database, hlc)
        else:
            self.counter.note_replaced(*slots_between(first, end))


cdef inline Entry entry_of(const char* key, uint32_t key_bytes, const Row* row) noexcept:
    return Entry(key, key_bytes, row.value, row.value_bytes, row.hlc, row.actor, row.expiry.word,
                 row.annotation, DELETE if row.tombstone else PUT)


cdef Enclosure enclosure_of(LongValue value, Engine engine):
    cdef Enclosure enclosure = Enclosure.__new__(Enclosure)
    enclosure.entry = entry_of(value.change.key, value.change.key_bytes, &value.change.row)
    enclosure.owner, enclosure.start, enclosure.patch = value.text, value.start, value.patch
    if value.patch is None:
        return enclosure
    cdef Entry base = entry_of(value.change.key, value.change.key_bytes, &value.base)
    if value.logged_base is None:
        enclosure.base_sequence = sequence_of_loan(engine.view.active, &base)
    else:
        enclosure.base = engine.envelopes.find(&base)
    return enclosure


cdef inline int note_write(EngineStore store, const Entry* entry) except -1:
    if store.sparse.bytes:
        store.sparse.note(entry)
    if store.tracks_unsynced:
        note_written(&store.unsynced, entry.key, entry.key_bytes, store.engine.written_position + 1)
    return note_key(store.journal, entry.key, entry.key_bytes)


cdef inline void note_unsynced_read(EngineStore store, const char* key, bint has_items) noexcept:
    """A large collection may have changes in memory that reach the log only at the end of the batch."""
    note_shown(&store.unsynced, key, store.engine.records.last_hash, has_items)
    if has_items and len(store.callbacks):
        store.unsynced.shown_position = store.engine.written_position + 1


cdef inline Bytes bytes_of(Span span) noexcept:
    return Bytes(span.at, span.size)


cdef int log_overlay(EngineStore store) except -1:
    cdef Overlay overlay = store.overlay
    cdef Record record
    cdef Entry entry
    for database, (hlc, actor) in overlay.flushes.items():
        store.log_flush(database, hlc, actor)
    for record in overlay.staging.between(b"", b"") if overlay.staging.runs else (
            list(overlay.staging.records.values())):
        lend(record, &entry)
        if not (overlay.flushes and overlay.is_flushed(entry.key, entry.key_bytes, entry.hlc)):
            note_write(store, &entry)
            store.engine.add(&entry)
    if overlay.flushes:
        store.seal_flushed()
    return 0


cdef int ingest_overlay(EngineStore store) except -1:
    """If the manifest cannot be written, the table stays visible, and a later step tries again."""
    engine = <object>store.engine
    engine.ingest([store.table])
    store.overlay.staging.take_table()
    store.counter.note_replaced(0, SLOTS)
    store.sparse.clear()
    engine.sync()
    step = engine.schedule.take_ingestions()
    step.run()
    if (error := engine.finish(step)) is not None:
        raise error
    step.cleanup()
    return 0


def flush_here(engine):
    """`flush_now` where no thread runs steps."""
    engine.flush()
    return True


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
