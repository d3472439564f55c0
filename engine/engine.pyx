"""The engine: commit log, memtable and tables behind one door.

    put     pending log frame + memtable          commit   one write of the frame
    lookup  active memtable, sealed memtable, tables from the newest to the oldest, range deletes
    seal    a new memtable and a new log segment; the old pair waits for a flush step
    steps   flush and compaction, run by whoever owns the threads

There is no thread and no clock in here. All methods belong to one thread (the event loop); only
what a step, a sync, a load or a snapshot does in its own run() may happen elsewhere, and touches
nothing of the engine: it works on immutable tables, on a sealed memtable, or on pinned versions.

Of two versions of a key the one with the greater dot wins, wherever they are found, so a put never
reads: an old version that arrives late is stored and hidden. A lookup may stop as soon as the dot it
has found is above the greatest dot of everything it has not looked into yet.

A write is refused (WriteRefused, with a sentence for the client) when the log cannot take it; reads
go on. DiskFull is over when space is back. After a failed fsync nobody knows what the disk holds:
the engine is poisoned until a restart has read the log again. It is also poisoned when it finds one of its
invariants broken (steps/invariants.py).
"""

from engine.bases cimport Sequences, change_in_place, make_patch
from engine.coding.murmur cimport key_hash
from engine.entries.batch cimport KEY_BYTES_MAX, PAIR_BYTES_MAX, Batch
from engine.entries.entry cimport ABSENT, DELETE, NEEDS_DISK, RANGE_DELETE, Entry
from engine.entries.range_deletes cimport is_drop
from engine.entries.record cimport Record, make_record
from engine.envelopes cimport Enclosure
from engine.log.format cimport FRAME_BYTES_MAX, FRAME_HEADER_BYTES, RECORD_BYTES_MAX
from engine.log.patch cimport base_bytes_min
from engine.memory.memtable cimport Memtable
from engine.memory.nodes cimport Node

from engine.files.checkpoint import write_checkpoint
from engine.files.disk import Disk
from engine.errors import (
    BrokenInvariant, DiskFull, EngineClosed, EntryTooLarge, LogNotWritten, NeedsDisk, OutOfOrder, Poisoned,
    WriteRefused, too_large,
)
from engine.files.folder import Folder
from engine.options import Options
from engine.reading.lost_keys import loss_of
from engine.reading.paging import page_names, page_records
from engine.entries.range_deletes import DROP, RangeDeleteRecord
from engine.entries.record import as_bytes
from engine.recovery import recover
from engine.reading.snapshot import make_scan, make_snapshot
from engine.reading.statistics import approximate_size, collect_statistics, verify_tables
from engine.reading.table_search import TableSearch
from engine.steps.ingestion import IncomingTable, greatest_hlc
from engine.steps.invariants import Invariants, broken_invariant
from engine.steps.schedule import Schedule
from engine.workplace import Workplace
from engine.log.sync import Sync
from engine.log.writer import ROOM_BYTES

cdef uint64_t WRITE_ROOM_BYTES = ROOM_BYTES
# get() lets go of evicted blocks at this; whoever uses the C door does so by commit().
cdef uint64_t RETIRED_BYTES_MAX = 1 << 20
# Recovery copies so many bytes for patches in the time in which it reads one byte of the log.
cdef uint64_t REBUILT_PER_LOG_BYTE = 4
# So full is a memtable or its log when the next segment is prepared.
cdef double NEARLY_FULL = 0.875
# During a flush, writers get so much of the remaining memory at full speed, and so much more as the flush
# proceeds. They then follow its pace. With a fixed share they would get ever slower until its end.
cdef double UNBRAKED_SHARE = 0.5, FLUSH_CREDIT = 0.4
cdef double BRAKED_BYTES_MIN = 8 << 20     # a memtable grows by chunks, and the pressure needs a few of them


cdef class Engine:
    """Made by `Engine.open`."""

    @staticmethod
    def open(path, options=None, now_ms=0, disk=None):
        """Opens the directory, or makes it. Raises DirectoryInUse, DamagedFile, UnknownFormat.

        `now_ms` is the time, for the engine's own stamps; `disk` replaces the operating system.
        """
        cdef Engine engine = Engine.__new__(Engine)
        if options is None:
            options = Options()
        elif not isinstance(options, Options):
            raise TypeError("options is an engine.Options")
        if now_ms < 0 or now_ms >> 48:
            raise ValueError("now_ms is a time in Unix milliseconds")
        engine.path, engine.options = str(path), options
        engine.memtable_bytes = options.memtable_bytes
        engine.log_bytes_max = options.log_bytes_max
        engine.level0_tables_slowdown = options.slowdown_tables
        engine.level0_tables_stop = options.level0_tables_stop
        engine.cache = BlockCache(options.block_cache_bytes)
        engine.records = RecordCache(engine.cache)
        engine.loads = Loads()
        engine.patch = PatchWriter()
        engine.envelopes = Envelopes()
        engine.unsynced = []
        engine.reads_remains = nowhere
        engine.workplace = Workplace(engine.path, options, disk or Disk(), engine.cache)
        engine.start(now_ms)
        return engine

    def start(self, now_ms):
        self.folder = Folder(self.workplace.disk, self.path)
        try:
            found = recover(self.workplace, self.folder.has_failed_sync())
        except BaseException:
            self.folder.close()
            self.folder = None
            raise
        self.view = View(found.memtable, None, TableSearch(found.version), found.range_deletes)
        self.losses = found.version.losses
        self.sequence = found.sequence
        self.frame_sequence = self.first_base = found.sequence + 1
        # Our own stamps are clock << 16, like the server's, and never behind what is stored.
        self.greatest_hlc = max(found.greatest_hlc, (<uint64_t>now_ms) << 16)
        self.reports = found.reports
        self.log = found.log
        self.synced_position = found.position
        self.log_start = found.log_start
        self.written_position = self.log.end_position()
        self.sealed_sequence = found.flushed_sequence
        self.workplace.invariants = Invariants(found.version, found.flushed_sequence)
        self.schedule = Schedule(self.workplace, found.flushed_sequence)
        self.schedule.synced_position = self.synced_position
        if found.is_in_doubt:
            self.flush_replayed()

    def flush_replayed(self):
        """Put what was replayed into a table, since the disk may lack a part of its log. Without that, no
        later write could be recovered. So if it fails, the engine serves only reads."""
        try:
            if self.log.file is None:
                raise DiskFull("the disk is full")
            self.seal_before(self.log)
            self.run_steps(kind="flush")
        except (OSError, DiskFull) as error:
            self.refused = Poisoned(f"an fsync of the log has failed before this start, and its writes "
                                    f"cannot be stored again ({error}); restart when the disk works")
            self.reports.append(f"{self.path}: open for reads only: {self.refused}")
            return
        self.folder.clear_failed_sync()
        self.reports.append(f"{self.path}: an fsync of the log had failed, so its writes were stored again")

    cdef int show(self, View view) except -1:
        """What lookups have lent may be elsewhere now: `layout` tells."""
        self.view = view
        self.losses = view.version.losses
        self.layout += 1
        return 0

    cdef int check_open(self) except -1:
        if self.folder is None:
            raise EngineClosed("the engine is closed")
        return 0

    # The C door.

    cdef int lookup(self, const char* key, uint32_t key_bytes, Entry* out) except -1:
        """See RecordCache.lookup. What is missing waits in take_loads(). Raises LostRange."""
        cdef int answer = self.records.lookup(self.view, key, key_bytes, out, self.loads)
        if self.losses and answer != NEEDS_DISK:
            self.check_lost(key[:key_bytes], 0 if answer == ABSENT else out.hlc)
        return answer

    cdef int lookup_from(self, const char* key, uint32_t key_bytes, uint64_t floor_hlc,
                         Entry* out) except -1:
        cdef int answer = self.view.lookup_from(key, key_bytes, floor_hlc, out, self.loads)
        if self.losses and answer != NEEDS_DISK:
            self.check_lost(key[:key_bytes], floor_hlc if answer == ABSENT else out.hlc)
        return answer

    cdef int check_lost(self, bytes key, uint64_t hlc) except -1:
        loss = loss_of(self.losses, key, hlc)
        if loss is not None and not self.reads_remains(key):
            raise loss.as_error()
        return 0

    cdef int add(self, const Entry* e) except -1:
        """Into the pending frame and the memtable; ignored when the memtable has a newer version.
        Raises WriteRefused, and then nothing has happened."""
        cdef uint64_t hash = key_hash(e.key, e.key_bytes)
        cdef Node* node = self.view.active.find(e.key, e.key_bytes, hash)
        if not admits(self, e, hash, node):
            return 0
        if 2 * <size_t>e.value_bytes >= base_bytes_min:
            return add_long(self, e, hash, node)
        self.log.add(e, -1, 0)
        return put_logged(self, e, hash, node)

    cdef int add_envelope(self, Envelope envelope) except -1:
        """`add` for a record that is only read after a restart (envelopes.pyx)."""
        cdef Entry e = envelope.entry()
        envelope.hash, envelope.sequence = key_hash(e.key, e.key_bytes), self.sequence + 1
        cdef Node* node = self.view.active.find(e.key, e.key_bytes, envelope.hash)
        if not admits(self, &e, envelope.hash, node):
            return 0
        cdef bint is_patched = self.envelopes.describe(
            envelope, self.patch, self.view.active, Sequences(self.first_base, envelope.sequence))
        if not (is_patched and self.log.add_patch(&e, self.patch)):
            self.log.add(&e, -1, 0)
        e.value_bytes = 0
        put_logged(self, &e, envelope.hash, node)
        return self.envelopes.hold(envelope)

    cdef int put_range_delete(self, const Entry* e, int32_t offset, uint8_t byte) except -1:
        """`e` is a RANGE_DELETE with the start as its key and the end as its value; ignored when one is
        there that hides as much."""
        if self.refused is not None:
            raise self.refused.with_traceback(None)
        cdef View view = self.view
        ranges = view.range_deletes.added(RangeDeleteRecord(
            e.key[:e.key_bytes], e.value[:e.value_bytes], e.hlc, e.actor, offset, byte,
            self.sequence + 1,
        ), self.sealed_sequence)
        if ranges is view.range_deletes:
            return 0
        self.log.add(e, offset, byte)
        self.sequence += 1
        self.view = View(view.active, view.sealed, view.tables, ranges)
        self.records.clear()
        if e.hlc > self.greatest_hlc and not is_drop(e.hlc):
            self.greatest_hlc = e.hlc
        return 0

    cpdef bint dirty(self) noexcept:
        return self.log.dirty()

    @property
    def written_sequence(self):
        """The number of the last write that was committed or recovered."""
        return self.frame_sequence - 1

    cpdef int commit(self) except -1:
        """Writes what is pending, without fsync. DiskFull: it stays pending, and the next commit
        tries again. What lookups have lent until now may go: call it once per turn of the loop."""
        self.records.settle(0)
        if self.frame_sequence + self.log.pending_records != self.sequence + 1 and self.refused is None:
            raise halt(self, broken_invariant(
                f"a frame of {self.log.pending_records} records would hold the writes "
                f"from {self.frame_sequence} to {self.sequence}"))
        if not self.log.dirty():
            return 0
        if self.refused is not None:
            raise self.refused.with_traceback(None)
        try:
            self.log.commit(self.frame_sequence, self.synced_position)
        except Poisoned as error:
            self.refused = error
            raise
        self.frame_sequence = self.sequence + 1
        self.written_position = self.log.end_position()
        cdef double filled = filled_share(self)
        if filled >= 1 and self.view.sealed is None:
            self.try_seal()
        elif self.syncs_each_commit:
            self.log.write_zeros(self.synced_position)
            if filled >= NEARLY_FULL:
                self.workplace.prepare_log()
        return 0

    @property
    def poison(self):
        """The Poisoned that refuses all writes, or None."""
        return self.refused

    def retry_log(self):
        """After LogNotWritten: write the pending frame again, and take writes from then on. Raises
        WriteRefused or OSError if the disk still fails; the engine then stays as it was."""
        failure = self.refused
        if not isinstance(failure, LogNotWritten):
            return
        self.log.cut_back()
        self.refused = None
        try:
            self.commit()
        except WriteRefused:
            self.refused = failure
            raise

    cpdef int write_room(self) except -1:
        """1: write freely; 0: memory is full and the flush is behind, ask again after a step was
        finished. Raises WriteRefused."""
        cdef uint64_t used
        if self.refused is not None:
            raise self.refused.with_traceback(None)
        if self.folder is None:
            self.check_open()
        used = self.view.active.bytes_used() + self.envelopes.held_bytes
        if self.view.sealed is not None:
            used += self.view.sealed.bytes_used()
        if used >= self.memtable_bytes or self.view.tables.level0_count >= self.level0_tables_stop:
            return self.check_stall(used >= self.memtable_bytes)
        self.stalled = False
        self.log.ensure(WRITE_ROOM_BYTES)
        return 1

    cdef int check_stall(self, bint memory_is_full) except -1:
        """0, but when the steps that would end the stall fail, their failure is the answer."""
        error = self.schedule.errors.get("flush" if memory_is_full else "compaction")
        if error is not None:
            kind = DiskFull if isinstance(error, OSError) else WriteRefused
            raise kind(f"writes wait for a flush or a compaction that fails: {error}")
        if self.view.sealed is None and self.view.tables.level0_count < self.level0_tables_stop:
            self.seal()
            return 1
        if not self.stalled:
            self.stalled = True
            self.stalls += 1
        return 0

    cpdef double write_pressure(self) noexcept:
        """0: write as fast as you like. From there to 1, where write_room() is 0: flushes or
        compactions are falling behind, slow down (see write_delay_usec_per_kib)."""
        cdef double filled, unbraked, tables = 0, memory = 0
        cdef double half = self.memtable_bytes / 2.0
        cdef int over = self.view.tables.level0_count - self.level0_tables_slowdown
        filled = min(1.0, self.view.active.bytes_used() / half)
        if over >= 0:
            # The active memtable is the next table: so the pressure rises between flushes, too.
            tables = (over + filled) / (self.level0_tables_stop - self.level0_tables_slowdown)
        if self.backlog_tables:
            # With half the slope, since writes do not stop for the backlog.
            tables = max(tables, (over + filled + self.backlog_tables) / 2
                         / (self.level0_tables_stop - self.level0_tables_slowdown))
        if self.view.sealed is not None:
            half = max(1.0, <double>self.memtable_bytes - self.view.sealed.bytes_used())
            filled = self.view.active.bytes_used() / half
            if filled > UNBRAKED_SHARE:
                unbraked = UNBRAKED_SHARE + FLUSH_CREDIT * self.schedule.flushed_share()
                unbraked = max(UNBRAKED_SHARE, min(unbraked, 1 - BRAKED_BYTES_MIN / half))
                memory = (filled - unbraked) / (1 - unbraked)
        return min(1.0, max(0.0, tables, memory))

    cpdef double write_delay_usec_per_kib(self) noexcept:
        """How long the owner should let pass for each KiB that is written: the square of the pressure in
        milliseconds. So a tenth of the pressure asks for 100 MB/s, a third for 10, all of it for 1: somewhere
        on the way writes come in as fast as they go out. Who obeys it counts the delays."""
        cdef double pressure = self.write_pressure()
        return 1000 * pressure * pressure

    def resize(self, options):
        """Go on with other Options, which differ in sizes: of the two budgets, the log, new tables, the
        levels and reading ahead. Like a commit, it ends what lookups have lent. The block cache shrinks at
        once; a memtable that is too large now stalls writes until it is flushed."""
        self.check_open()
        if not isinstance(options, Options):
            raise TypeError("options is an engine.Options")
        is_cache_resized = options.block_cache_bytes != self.options.block_cache_bytes
        self.options = self.workplace.options = options
        self.memtable_bytes = options.memtable_bytes
        self.log_bytes_max = options.log_bytes_max
        if is_cache_resized:
            self.cache.budget_bytes = options.block_cache_bytes
            self.records = RecordCache(self.cache)
            self.records.settle(0)
            self.cache.fit_slots()

    # Sealing and steps.

    def seal(self):
        """Starts a new memtable and log segment, so that a step flushes the old ones. False when
        there is nothing to flush, or a sealed memtable waits already. Raises WriteRefused."""
        cdef View view = self.view
        self.check_open()
        self.commit()
        if self.view.sealed is not None:
            return view.sealed is None         # the commit may have sealed it
        if view.active.count == 0 and not self.unflushed_ranges():
            return False
        self.envelopes.move_into(view.active)
        log = self.workplace.begin_log(self.written_position)
        if self.log.file is not None:
            self.log.hand_over(log)
            self.unsynced.append(self.log)
        self.seal_before(log)
        return True

    def seal_before(self, LogWriter log):
        """Have the memtable flushed, and go on with a segment that has no frames yet."""
        cdef View view = self.view
        assert view.sealed is None
        self.log, self.first_base = log, self.sequence + 1
        self.sealed_sequence = self.sequence
        self.schedule.seal(log, self.sequence, self.greatest_hlc)
        self.log_start = log.start_position
        self.written_position = log.end_position()
        self.show(View(self.workplace.make_memtable(), view.active, view.tables, view.range_deletes))

    def try_seal(self):
        """Without space for a segment the memtable goes on growing; write_room() ends that."""
        try:
            self.seal()
        except WriteRefused:
            pass

    def unflushed_ranges(self):
        return any(item.sequence > self.schedule.flushed_sequence for item in self.view.range_deletes)

    def step_wanted(self, now_ms=0, drop_below_hlc=0):
        """Whether take_step(), with the same arguments, would give one."""
        return self.schedule.wanted(self.view, now_ms, drop_below_hlc)

    def take_step(self, now_ms=0, drop_below_hlc=0):
        """The most urgent step that is not under way, or None: see engine/steps/step.py. One flush and
        `compactions_max` compactions may run at the same time, and be finished in any order.

        A compaction may drop tombstones and what expired before `now_ms`, if older than
        `drop_below_hlc`: what the caller knows to be seen by all who should."""
        self.check_open()
        step = self.schedule.take(self.view, now_ms, drop_below_hlc)
        self.level0_tables_slowdown = self.options.slowdown_tables + self.schedule.excused_tables
        self.level0_tables_stop = self.options.level0_tables_stop + self.schedule.excused_tables
        self.backlog_tables = self.schedule.backlog.tables
        return step

    def finish(self, step):
        """Puts a step's result in force. Returns its error, or None."""
        view = self.schedule.finish(step, self.view)
        if step.error is None:
            if step.kind == "flush":
                self.note_synced(step.position)
            self.show(view)
            self.backlog_tables = self.schedule.backlog.tables
            if self.schedule.drops_unflushed(view):
                self.try_seal()
            self.records.settle(0)
        elif isinstance(step.error, BrokenInvariant):
            halt(self, step.error)
        return step.error

    def run_steps(self, now_ms=0, drop_below_hlc=0, kind=None):
        """Runs steps here and now until none (of that kind) is wanted; returns how many. Raises
        what stopped one."""
        count = 0
        while True:
            if kind == "flush" and self.view.sealed is None:
                return count
            step = self.take_step(now_ms, drop_below_hlc)
            if step is None:
                return count
            count += 1
            step.run()
            error = self.finish(step)
            if error is not None:
                raise error
            step.cleanup()

    def flush(self):
        """Everything that was written is in tables when this returns."""
        self.check_open()
        self.run_steps(kind="flush")
        if self.seal():
            self.run_steps(kind="flush")

    # Reading.

    def get(self, key, *, bint wait=True):
        """The Record of the key, or None. Reads the disk if it must; without `wait`, for an event loop,
        it raises NeedsDisk instead: run take_loads(), install it, ask again. An expired record is
        returned; the caller knows the time. Like a commit, it ends what lookups have lent."""
        cdef Entry e
        cdef bytes name = as_bytes(key)
        cdef int answer
        self.check_open()
        answer = self.lookup(name, len(name), &e)
        while answer == NEEDS_DISK:
            if not wait:
                raise NeedsDisk("a block of a table")
            self.load_now()
            answer = self.lookup(name, len(name), &e)
        record = None if answer == ABSENT or e.kind == DELETE else make_record(&e)
        self.records.settle(RETIRED_BYTES_MAX)
        return record

    def take_loads(self):
        """The blocks that lookups and pages have missed since the last call, or None. Run them in
        a thread, then install them."""
        if not len(self.loads):
            return None
        loads = self.loads
        self.loads = Loads()
        return loads

    def install(self, Loads loads not None):
        """Puts what loads.run() has read into the cache."""
        loads.install_into(self.cache)

    def load_now(self):
        loads = self.take_loads()
        if loads is not None:
            loads.run()
            self.install(loads)

    cdef View view_from(self, bytes start):
        """Return the View for a read of records that begins at this key."""
        return self.view.remains() if self.losses and self.reads_remains(start) else self.view

    def page(self, start, end, Py_ssize_t limit, int offset=-1, int byte=0, bint tombstones=False):
        """(records, next start or None): up to `limit` records with start <= key < end (an empty
        end: no bound) and, with offset >= 0, key[offset] == byte, ascending. Looks at a bounded
        number of entries and bytes, so there may be fewer although more follow. Raises NeedsDisk."""
        self.check_open()
        cursor = self.view_from(as_bytes(start)).merged(
            self.sequence, self.loads, self.options.scan_readahead_bytes)
        return page_records(cursor, self.loads, as_bytes(start), as_bytes(end), limit, offset, byte,
                            tombstones)

    def page_names(self, start, end, limit, offset=-1, byte=0, now_ms=0, whole=0, skip=0, deadlines=None,
                   snapshot=None, wait=False, note_dead=None):
        """(keys, next start or None): as `page`, but only keys, of records that live at `now_ms`,
        without their first `skip` bytes. Keys that agree in their first `whole` bytes are never
        split between two pages, even if `limit` is exceeded. `deadlines` (entries/deadlines.pyx)
        replace those of the entries. With a `snapshot`, the keys are those of its moment. With
        `wait` it reads the disk itself, past the cache. `note_dead` is called with the number of
        deleted and expired records that the page has passed."""
        self.check_open()
        loads = None if wait else self.loads
        cursor = (self.view.merged(self.sequence, loads, self.options.scan_readahead_bytes)
                  if snapshot is None else snapshot.cached_cursor(loads))
        keys, following, dead_count = page_names(
            cursor, self.loads, as_bytes(start), as_bytes(end), limit, offset, byte, now_ms, whole, skip,
            deadlines)
        if note_dead is not None:
            note_dead(dead_count)
        return keys, following

    def scan(self, start=b"", end=b"", reverse=False):
        """Iterates over the records with start <= key < end of this moment (an empty end: no
        bound), ascending or, with `reverse`, descending. Use it on the thread of the engine."""
        self.check_open()
        return make_scan(self.pinned(True, self.view_from(as_bytes(start))), start, end, reverse, owned=True)

    def snapshot(self, remains=False):
        """A consistent view of now, usable in any thread: see engine/reading/snapshot.pyx. With `remains` it
        shows what is left in lost ranges."""
        self.check_open()
        return self.pinned(view=self.view.remains() if remains else None)

    def pinned(self, fills=False, view=None):
        return make_snapshot(view or self.view, self.sequence, self.options.scan_readahead_bytes, fills)

    # Writing, for Python.

    def has_room(self):
        """Whether a write would be taken now, without waiting for a step. Raises WriteRefused."""
        self.check_open()
        return self.write_room() == 1

    def write(self, Batch batch not None, sync=False):
        """Stores the batch as one frame, stamped by the engine's own counter. While memory is full it
        runs the steps that are due, here and now. Raises WriteRefused."""
        cdef Entry e
        cdef int32_t offset
        cdef uint8_t byte
        cdef const char* at = batch.writes.at
        cdef const char* end = at + batch.writes.used
        cdef uint64_t most = batch.writes.used + batch.count * <uint64_t>RECORD_BYTES_MAX
        self.check_open()
        if most > FRAME_BYTES_MAX - FRAME_HEADER_BYTES:
            raise EntryTooLarge(f"a batch holds at most {FRAME_BYTES_MAX} bytes")
        self.commit()  # what others have pending is a frame of its own
        while not self.write_room():
            if not self.run_steps():
                raise WriteRefused("memory is full, and the steps under way were not finished yet")
        self.log.ensure(most)
        e.actor = 0
        e.annotation = 0
        while at < end:
            at = batch.read(at, &e, &offset, &byte)
            e.hlc = self.greatest_hlc + 1
            if e.kind == RANGE_DELETE:
                self.put_range_delete(&e, offset, byte)
            else:
                self.add(&e)
        self.commit()
        if sync:
            self.sync()

    def put(self, key, value, deadline_ms=0, sync=False):
        """`write` of one pair: see Batch.put."""
        cdef Batch batch = Batch()
        batch.put(key, value, deadline_ms)
        self.write(batch, sync)

    def delete(self, key, sync=False):
        """`write` of one delete."""
        cdef Batch batch = Batch()
        batch.delete(key)
        self.write(batch, sync)

    def put_record(self, Record record not None):
        """A write with a dot of the caller's; commit it like any other."""
        cdef Entry e
        self.check_open()
        e.key, e.key_bytes = record.key, len(record.key)
        e.value, e.value_bytes = record.value, len(record.value)
        e.hlc, e.actor = record.hlc, record.actor
        e.deadline_ms, e.annotation = record.deadline_ms, record.annotation
        e.kind = record.kind
        self.add(&e)

    def delete_range(self, start, end, hlc, actor, offset=-1, byte=0):
        """A range delete with a dot of the caller's; commit it like any other write."""
        cdef Entry e
        cdef bytes first = as_bytes(start), bound = as_bytes(end)
        self.check_open()
        e.key, e.key_bytes = first, len(first)
        e.value, e.value_bytes = bound, len(bound)
        e.hlc, e.actor, e.deadline_ms, e.annotation = hlc, actor, 0, 0
        e.kind = RANGE_DELETE
        self.put_range_delete(&e, offset, byte)

    def drop(self, start, end):
        """Forget start <= key < end (an empty end: no bound) on this node, as if it had never been stored:
        no tombstone stays, and other versions may come back. Lookups miss the range from now on; steps free
        its space, whole tables unread. While it is `dropping` what is written there is lost as well. Durable
        like any write."""
        self.delete_range(start, end, DROP, DROP)
        self.commit()
        self.try_seal()

    def dropping(self, start, end):
        """Whether a drop from `start` to below `end` is not over. If a full disk held it up, it goes on."""
        if self.schedule.drops_unflushed(self.view):
            self.try_seal()
        return self.schedule.drops_within(self.view, start, as_bytes(end))

    def take_sync(self):
        """What must be fsynced so that everything committed so far is durable; None if it is."""
        self.check_open()
        if self.refused is not None:
            raise self.refused.with_traceback(None)
        self.commit()
        return self.sync_of_committed()

    def sync_of_committed(self):
        logs = [log for log in (*self.unsynced, self.log) if log.file is not None]
        fresh = [log for log in logs if log.fresh]
        if self.synced_position >= self.written_position and not fresh:
            return None
        for log in fresh:
            log.fresh = False
        files = [log.file for log in logs]
        folder = None if all([log.was_prepared for log in fresh]) else self.folder
        return Sync(files, self.written_position, self.written_sequence, folder,
                    self.workplace.note_synced if fresh else None)

    def finish_sync(self, sync):
        """Takes the result of sync.run(). A failure poisons the engine."""
        if not sync.ran:
            raise ValueError("this sync was not run")
        if sync.error is not None:
            self.note_failed_sync(sync.error)
            return
        self.note_synced(sync.position)

    def note_failed_sync(self, error):
        """Refuse all writes, and have the next start distrust the log. For an owner that syncs the current
        segment by itself."""
        self.refused = Poisoned(f"an fsync of the log failed ({error}); restart to find out what was stored")
        self.folder.mark_failed_sync()

    def note_synced(self, position):
        """The log up to there is on the disk, or is not needed any more."""
        self.schedule.synced_position = self.synced_position = max(self.synced_position, position)
        self.unsynced = [log for log in self.unsynced if log.end() > self.synced_position]

    def sync(self):
        """Everything written so far is on the disk when this returns. Raises WriteRefused."""
        sync = self.take_sync()
        if sync is not None:
            sync.run()
            self.finish_sync(sync)
            if self.refused is not None:
                raise self.refused.with_traceback(None)

    # Tables from elsewhere: see engine/steps/ingestion.py.

    def receive_table(self):
        """Return a new IncomingTable. For any thread. Raises OSError."""
        return IncomingTable(self.workplace)

    def ingest(self, tables):
        """Show the opened and synced IncomingTables to readers, all at once, and return their Ingestion. It
        `is_durable` after a sync of the log and a step. Raises WriteRefused, and then nothing has happened.

        The `cleared_sequence` of each must be one of this engine, or 0."""
        self.check_open()
        if not tables or any([table.properties.cleared_sequence > self.sequence for table in tables]):
            raise ValueError("there is no table, or one claims to have seen writes that were not made here")
        if self.refused is not None:
            raise self.refused.with_traceback(None)
        for table in tables:
            if self.dropping(table.properties.least_key, table.properties.greatest_key + b"\0"):
                raise WriteRefused("the range of an ingested table is being dropped")
        self.commit()
        try:
            view, ingestion = self.schedule.ingest(self.view, tables, self.sequence, self.written_position)
        except OutOfOrder as error:
            raise halt(self, broken_invariant(f"ingestion: {error}")) from None
        self.workplace.next_segment = None         # the next segment's number must follow these tables'
        self.show(view)
        self.records.clear()
        self.greatest_hlc = max(self.greatest_hlc, max(map(greatest_hlc, tables)))
        return ingestion

    # Damage: see engine/rescue/triage.py.

    def use_losses(self, losses):
        """Make these the lost ranges, durably. Raises OSError, and then nothing has changed."""
        self.check_open()
        losses = tuple(losses)
        if losses != self.losses:
            self.workplace.manifest.append({"lost": [loss.as_edit() for loss in losses]})
            self.show_version(self.view.version.with_losses(losses))

    def use_patched(self, table):
        """Read this table in place of the one with its number, until a compaction has replaced it."""
        version = self.view.version
        [level] = [level for level, other in version.placed() if other.number == table.number]
        self.show_version(version.replaced([table.number], [(level, table)]))
        self.schedule.note_damaged(table.number)

    def show_version(self, version):
        self.show(View(self.view.active, self.view.sealed, TableSearch(version), self.view.range_deletes))
        self.records.clear()

    # The whole directory.

    def checkpoint(self, target):
        """A copy of the tables in a new directory, by hard links; everything written is flushed
        first."""
        self.flush()
        self.link_tables(target)

    def link_tables(self, target):
        """The same of the tables as they are now, without a flush; in any thread while no step runs."""
        write_checkpoint(self.workplace, self.view.version, str(target))

    def approximate_size(self, start, end):
        """Stored bytes of the keys start <= key < end (an empty end: no bound), tables only."""
        self.check_open()
        return approximate_size(self.view.version, as_bytes(start), as_bytes(end))

    def stats(self):
        """Numbers about the engine, by name: see engine/reading/statistics.py."""
        self.check_open()
        return collect_statistics(self, {
            "memtable_bytes": self.view.active.bytes_used(), "memtable_keys": self.view.active.count,
            "sealed_bytes": self.view.sealed.bytes_used() if self.view.sealed is not None else 0,
            "log_bytes": self.written_position - self.log_start, "sequence": self.sequence,
            "stalled": self.stalled or self.view.tables.level0_count >= self.level0_tables_stop,
            "refused": str(self.refused) if self.refused is not None else "",
            "step_error": "; ".join(map(str, self.schedule.errors.values())),
            "compactions_running": len(self.schedule.compacting), "stalls": self.stalls,
            "write_pressure": self.write_pressure(),
            "write_delay_usec_per_kib": self.write_delay_usec_per_kib(),
            **self.schedule.counters,
        })

    def verify(self):
        """Reads every table through and checks it against its properties. Raises DamagedFile."""
        self.check_open()
        verify_tables(self.view.version)

    @property
    def version(self):
        """The tables, by level."""
        return self.view.version

    @property
    def manifest(self):
        return self.workplace.manifest

    def close(self):
        """Commits, syncs and lets go. The memtable comes back from the log at the next open. Steps
        that were taken must have run to their end."""
        if self.folder is None:
            return
        try:
            if self.refused is None:
                self.sync()
                self.log.end_session(self.sequence + 1, self.synced_position)
                self.workplace.manifest.note_synced(self.synced_position)
        finally:
            self.log.close()
            self.workplace.manifest.close()
            folder = self.folder
            self.folder = None
            folder.close()

    def __enter__(self):
        self.check_open()
        return self

    def __exit__(self, *failure):
        self.close()


cdef object halt(Engine engine, error):
    """Refuse all writes and steps with this BrokenInvariant, and return it. What was committed is synced
    now, because a poisoned engine syncs no more."""
    engine.workplace.invariants.broken = error
    if engine.refused is None or isinstance(engine.refused, LogNotWritten):
        engine.refused = error
        if (sync := engine.sync_of_committed()) is not None:
            sync.run()
            engine.finish_sync(sync)
    return error


cdef inline double filled_share(Engine engine) noexcept:
    """Return how full the active memtable or its part of the log is. It is sealed at 1."""
    cdef double memory = engine.view.active.bytes_used() + engine.envelopes.held_bytes
    cdef double logged = (engine.written_position - engine.log_start + engine.view.active.unlogged_bytes
                          + engine.log.rebuilt_bytes // REBUILT_PER_LOG_BYTE)
    return max(2 * memory / engine.memtable_bytes, logged / engine.log_bytes_max)


cdef inline bint admits(Engine engine, const Entry* e, uint64_t hash, Node* node) except -1:
    """Return whether a version is newer than what is at its key's node. Raises WriteRefused."""
    if engine.refused is not None:
        raise engine.refused.with_traceback(None)
    if e.key_bytes > KEY_BYTES_MAX or <uint64_t>e.key_bytes + e.value_bytes > PAIR_BYTES_MAX:
        raise too_large()
    if node != NULL:
        return engine.view.active.supersedes(e, node)
    engine.records.drop(e.key, e.key_bytes, hash)
    return True


cdef int add_long(Engine engine, const Entry* e, uint64_t hash, Node* node) except -1:
    """Log and store an admitted version that may become a patch."""
    cdef Memtable active = engine.view.active
    cdef Sequences sequences = Sequences(engine.first_base, engine.sequence + 1)
    cdef Enclosure enclosure = engine.envelopes.find(e) if engine.envelopes.held_bytes else None
    cdef bint is_described = enclosure is not None and engine.envelopes.describe_value(
        enclosure, engine.patch, active, node, sequences)
    cdef bint is_patched = (is_described or (
        e.value_bytes >= base_bytes_min and make_patch(engine.patch, active, sequences, e, node)
    )) and engine.log.add_patch(e, engine.patch)
    cdef uint64_t used_bytes = active.bytes_used()
    cdef Entry stored = e[0]
    cdef const char* value
    if not is_patched:
        engine.log.add(e, -1, 0)
    elif (value := change_in_place(engine.patch, active, node)) != NULL:
        stored.value = value
    put_logged(engine, &stored, hash, node)
    if is_patched and not (is_described and enclosure.patch is None):      # the log shows what is quoted
        active.unlogged_bytes += active.bytes_used() - used_bytes
    if enclosure is not None:
        enclosure.sequence = engine.sequence
    return 0


cdef inline int put_logged(Engine engine, const Entry* e, uint64_t hash, Node* node) except -1:
    """Put the version that was logged last into the memtable."""
    engine.sequence += 1
    try:
        engine.view.active.put(node, e, hash, engine.sequence)
    except MemoryError:                    # the log has a later version than the memtable
        engine.first_base = engine.sequence + 1
        raise
    engine.greatest_hlc = max(engine.greatest_hlc, e.hlc, e.annotation)
    return 0


def nowhere(key):
    return False
