"""One replica's share of a write or a read: what to keep, given what is there.

The store keeps, of two versions of a key, the one with the greater dot; that is all that blind
writes need. So a blind write is stored without a look at what is on disk: only where something with
a *greater* dot may be (the memtable; a table written by a node whose clock is ahead) is it looked
for first. If there is something newer the writer is told (OLDER), so that its coordinator can stamp
again and its client's SET takes effect.

A causal state is merged with what is there before it is stored, so the version with the greatest
dot in the store is always this replica's whole knowledge of the key. The engine never merges by
itself: docs/decisions/0008-merge-on-write.md says why.

    incoming blind,  nothing newer there        -> stored as it is
    incoming blind,  newer blind there          -> OLDER
    incoming blind,  newer causal there         -> merged (a sibling unless covered), OLDER
    incoming blind,  a causal made from it      -> TAKEN
    incoming causal                             -> merged with whatever is there

A blind write that is merged under a logged command's version is lost, although that command has not seen it.
So while its client waits it is declined instead (`apply_awaited`), and its coordinator stamps it again.
The same answer sends it through the log while a transaction has pinned its key, or that is tied to an
entry in flight (atomic/ties.pyx).

**What was purged stays away.** Once all replicas of a partition are proved to have everything below its
*line* (watermarks.py), tombstones below it may be thrown away. A version below the line whose key is not
known any more, is only known to be deleted, or has causal versions, which do not remember what was
purged before them, can be nothing but a late message: it is answered like one that was overwritten
(OLDER, by the line), since that is what may have happened to it. An annotation above the line makes a
version below it no younger: it may be of something that was read before it was deleted, and purged
since; so it is taken only where that version, or what replaced it, is known. A coordinator that is alive
and merely has a slow clock stamps its blind write again. Only anti-entropy, from a replica that took part
in the proof, may bring such a version: then it was lost here.

**A proof stays true.** Reads show what is below a proof as settled (settling/settled.pyx). So once a replica
has compared a partition up to some time, it refuses earlier plain writes that are new to it, unless they come
from a replica that has them.

**A sweep is a version** (FLUSHALL, FLUSHDB): the replica remembers its dot for each database, and answers
for a key that it does not know that it was deleted then. Else nothing at all would be its answer, and lose
against a value elsewhere that was overwritten long before. Whoever missed a sweep hears of it when replicas
are compared (repair/exchange.py). Under 0x4003 | database u8 lies the actor, stamped with the hlc. The
flush of a whole database arrives as a record among other versions (flush_records.pxd).

**Nothing from the future** is stored, whoever brings it (Clock.believes): it would win over all that is
written until its time has come. What lies there since a clock was wrong stays as it is; it can be read, and
whoever writes the key is told (OLDER) how far ahead it is.

**In a lost range** of its store the replica is refilling, too (cluster/mending). The entry behind the last
partition in `refilling` says whether there is any, so that all other times cost no look at the store. An
annotation of a lost version below the line is refused: to store it could bring back what was purged, and to
answer OLDER would count as an acknowledgement.

Every write sets the bit of its Merkle leaf, which is all that anti-entropy costs a write.
"""

from cluster.storage.flush_records cimport flushed_database, is_flush_key
from cluster.storage.missed_writes cimport find_missed_range, has_kept, has_missed, horizon_in
from cluster.storage.store cimport ABSENT, FOUND, PENDING, PREFETCH_MAX
from cluster.versions.digest cimport Digested, digest_row
from cluster.placement.keys import can_have_items, items_database, run_of
from cluster.placement.keys cimport DATABASE_AT, ITEM_BIT, is_item_database, is_stored_key, owner_of
from cluster.versions.expiry cimport has_expiry, has_passed, same_expiry
from cluster.versions.fields cimport Dot, Input, below
from cluster.versions.parcels cimport unpack
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR, is_held, newest_in
from cluster.versions.head cimport is_head
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.joining cimport without_late, without_replaced, without_ripe
from cluster.versions.marker cimport lacks_live_value
from cluster.versions.purging cimport credible, is_below, is_outlived
from cluster.versions.rewriting cimport later_annotation
from cluster.versions.sibling cimport Sibling, annotated_later
from cluster.versions.state cimport (
    State, is_annotated_since, is_built_on, merge, prune, state_of, state_of_head, supersedes, to_record,
    unwritten)
from cluster.versions.successor cimport succeeds
from cluster.versions.version cimport Version
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from cpython.mem cimport PyMem_Free, PyMem_Malloc
from libc.string cimport memcmp, memset

from cluster.branches import reached
from cluster.errors import DiskFull, StoreError, StoreFault
from cluster.versions.fields import Malformed
from cluster.versions.joining import over_text

CLOCK_ENTRIES_MAX = 10
DATABASES = 256
SWEPT = b"\x40\x03"
LOST_KEY = "had the key in a damaged block, see `resp-kv doctor`"
cdef enum:
    RECORD_BYTES = 80          # that a merge may add to the value of a version
    INDEX_BYTES = 20           # that a record of an index has beside the key of its item
cdef uint64_t NEVER = ~<uint64_t>0     # below it is every timestamp

WAITING_READS_MAX = 4096


cdef class Replica(ChangedKeys):
    """`clock_entries_max` bounds the clock of a state (directive vector-clock-max-entries)."""

    def __init__(self, Store store, Clock clock, clock_entries_max=CLOCK_ENTRIES_MAX):
        self.store, self.clock, self.pinned = store, clock, {}
        self.tied = {}
        self.clock_entries_max, self.overruled, self.old_arrivals = clock_entries_max, {}, set()
        for database in range(DATABASES):
            self.may_have_items[database] = can_have_items(database)
        self.use_partitions(1)
        self.make_dirty()
        memset(self.swept_hlc, 0, sizeof(self.swept_hlc))
        memset(self.swept_actor, 0, sizeof(self.swept_actor))
        for database in range(DATABASES):
            hlc, actor = store.fetch_stamped(SWEPT + bytes([database]))
            if actor is not None:
                self.note_sweep(database, hlc, int.from_bytes(actor, "little"))

    def __cinit__(self):
        self.unapplied_partitions = 0
        self.waiting_reads = []

    def await_entries(self, callback):
        """Call back when fewer keys are `unapplied`. Return False instead if too many reads wait."""
        if len(self.waiting_reads) >= WAITING_READS_MAX:
            return False
        self.waiting_reads.append(callback)
        return True

    def use_partitions(self, int count):
        """How many there are, a power of two; lines and refilling begin anew."""
        self.slot_shift = 14 - (count.bit_length() - 1)
        memset(self.lines, 0, sizeof(self.lines))
        memset(self.verified, 0, sizeof(self.verified))
        memset(self.refilling, 0, sizeof(self.refilling))
        memset(self.closed, 0, sizeof(self.closed))
        self.refilling_count = 0

    cdef int read(self, const char* key, uint32_t key_bytes, Row* out) except -1:
        """FOUND (a tombstone is found), ABSENT or PENDING; `out` borrows from the store. Raises
        Refilling, DamagedStore."""
        if self.refilling[slot_of(key) >> self.slot_shift]:
            raise Refilling
        if self.unapplied is not None and key[:key_bytes] in self.unapplied:
            raise Unapplied
        cdef int answer = self.store.read(key, key_bytes, out)
        if self.refilling[SLOTS] and answer != PENDING and self.store.is_lost(
                key[:key_bytes], out.hlc if answer == FOUND and not out.actor & 1 else 0):
            raise Refilling(LOST_KEY)      # unless a blind version has replaced all that may be lost
        if answer == ABSENT and self.last_swept_hlc and slot_of(key) != SLOTS and (
                self.swept_hlc[database_of(key)]):
            out.hlc, out.actor = self.swept_hlc[database_of(key)], self.swept_actor[database_of(key)]
            out.expiry.word = out.annotation = 0
            out.tombstone, out.value, out.value_bytes = True, NULL, 0
            return FOUND
        return answer

    cpdef State known(self, bytes key):
        """The State of a stored key here, which may be behind others; None: it cannot be told at once, or is
        from the future."""
        cdef Row row
        cdef int answer
        try:
            answer = self.read(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row)
        except StoreError:
            return None
        if answer == PENDING or (answer == FOUND and not self.clock.believes(newest_in(&row))):
            return None
        return state_of(&row) if answer == FOUND else unwritten()

    cdef bint is_swept(self, const char* key, uint64_t hlc, uint64_t actor) noexcept:
        cdef int database = database_of(key)
        return slot_of(key) != SLOTS and (hlc < self.swept_hlc[database] or (
            hlc == self.swept_hlc[database] and actor < self.swept_actor[database]))

    cdef int apply(self, const char* key, uint32_t key_bytes, const Row* row, bint is_awaited) except -1:
        """TAKEN, OLDER or COLD; also UNSEEN or STAGED if it `is_awaited`. Raises FromTheFuture, TooLate,
        WriteRefused, Refilling, DamagedStore, DamagedState."""
        cdef Row there
        cdef int answer
        if not self.clock.believes(newest_in(row)):
            raise FromTheFuture(self.clock.doubt(newest_in(row)))
        if is_flush_key(key, key_bytes):
            self.clock.follow(row.hlc)
            self.sweep(flushed_database(key), row.hlc, row.actor)
            return TAKEN
        self.note_arrival(row)
        cdef uint64_t line_hlc = self.lines[slot_of(key) >> self.slot_shift]
        if row.hlc <= self.last_swept_hlc and self.is_swept(key, row.hlc, row.actor):
            self.writes += 1
            self.newest_hlc = self.swept_hlc[database_of(key)]
            return OLDER
        if row.hlc < line_hlc and self.closed[slot_of(key) >> self.slot_shift]:
            raise Closed
        if row.hlc < line_hlc and not self.trusting:
            answer = self.store.read(key, key_bytes, &there)
            if answer == PENDING:
                return COLD
            if self.is_late(key, key_bytes, &there if answer == FOUND else NULL, row, line_hlc):
                check_not_lost(self, key, key_bytes, row)
                self.writes += 1
                self.late += 1
                self.newest_hlc = line_hlc
                return OLDER
            if self.absorbing and there.actor & 1 and is_below(key, key_bytes, row, line_hlc):
                return TAKEN               # known here or purged; not late, or the living key would be buried
        if not row.actor & 1:
            return self.apply_blind(key, key_bytes, row, is_awaited)
        answer = self.store.read(key, key_bytes, &there)
        if answer == PENDING:
            return COLD
        self.writes += 1
        cdef uint64_t stored = self.stored
        answer = self.merge_in(key, key_bytes, &there if answer == FOUND else NULL, row)
        if self.touched is not None and self.stored != stored and (
                self.absorbing or not row.actor & LOG_ACTOR):
            self.note_merge(key[:key_bytes])
        return answer

    cdef int note_arrival(self, const Row* row) except -1:
        """A read repair or a hint may bring what a running round has still to pass on (`note_stored`)."""
        self.is_old = row.hlc < self.settled_hlc and not self.absorbing and newest_in(row) < self.settled_hlc
        return 0

    cdef int apply_awaited(self, const char* key, uint32_t key_bytes, const Row* row,
                           bint passes_pins) except -1:
        """`apply` for a blind write whose client still waits."""
        cdef int answer
        self.beside = False
        if (self.pinned or self.tied) and not passes_pins and (
                answer := meet_pin(self, key, key_bytes, row)) != TAKEN:
            return answer
        return self.apply(key, key_bytes, row, True)

    cdef bint is_late(self, const char* key, uint32_t key_bytes, const Row* there, const Row* row,
                      uint64_t line_hlc) except -1:
        """Whether a version below the line may be one that was overwritten by what has been purged."""
        cdef Digested known, incoming
        digest_row(key, key_bytes, row, line_hlc, &incoming)
        if incoming.newest_hlc >= line_hlc:
            return not knows(there, row)           # annotated since
        if there == NULL:
            return True
        if there.actor & 1 and not self.absorbing and not restores(row, there, self.clock.now_ms):
            # It may have been written after the purge, and would take the dead for a sibling.
            reached("a late version meets a causal one")
            return True
        digest_row(key, key_bytes, there, line_hlc, &known)
        return known.ripe_hlc < line_hlc

    cdef int apply_blind(self, const char* key, uint32_t key_bytes, const Row* row,
                         bint is_awaited) except -1:
        cdef Row there
        cdef uint64_t staged_hlc = self.staged_hlc(key[:key_bytes]) if self.staged_entries else 0
        cdef int answer = self.store.read_from(key, key_bytes, row.hlc, &there)
        if answer == PENDING:
            return COLD
        self.writes += 1
        cdef bint is_newest = answer == ABSENT or below(Dot(there.hlc, there.actor), Dot(row.hlc, row.actor))
        cdef bint is_there = not is_newest and there.hlc == row.hlc and there.actor == row.actor
        # A later plain write replaces this one only if no staged command has missed that, too.
        if is_awaited and staged_hlc >= row.hlc and (is_newest or is_there or (
                staged_hlc >= there.hlc and not there.actor & (1 | LOG_ACTOR | LOCAL_LOG_ACTOR))):
            if not (is_newest or is_there):
                reached("a staged command has missed two writes")
            self.newest_hlc = staged_hlc
            return STAGED
        if row.hlc < self.compared[slot_of(key) >> self.slot_shift] and is_awaited and is_newest:
            check_in_time(self, key)
        if is_newest or is_there:
            if is_newest or annotated_later(
                    row.annotation, row.expiry, there.annotation, there.expiry) or (
                    restores(row, &there, self.clock.now_ms)):
                self.store_row(key, key_bytes, row)
            if is_there or staged_hlc <= row.hlc:
                return TAKEN
            self.newest_hlc = staged_hlc   # a command was built without it, so it has to be stamped again
            self.superseded += 1
            return OLDER
        if is_awaited and has_kept(&there, row):
            return TAKEN
        cdef bint is_covered = not row.annotation and is_built_on(&there, row.hlc, row.actor)
        loser = self.overruled.get((key[:key_bytes], row.hlc, row.actor)) if is_covered else None
        if is_covered and (not is_awaited or loser is None or loser.was_kept):
            return TAKEN                   # it has come twice; a new stamp would undo what followed it
        self.newest_hlc, self.newest_actor = there.hlc, there.actor
        self.superseded += 1
        if is_awaited and self.clock.believes(there.hlc):
            if is_covered or has_missed(&there, row):
                return UNSEEN
            if there.actor & (LOG_ACTOR | LOCAL_LOG_ACTOR):
                answer = find_missed_range(self.store, key, key_bytes, horizon_in(&there).hlc, row)
                if answer == FOUND:
                    return UNSEEN
                if answer == PENDING or self.store.read_from(key, key_bytes, row.hlc, &there) != FOUND:
                    return COLD
        if there.actor & 1:
            self.merge_in(key, key_bytes, &there, row)
        return OLDER

    cdef uint64_t staged_hlc(self, bytes key, int skipped_log=-1) except? 1:
        """Return the timestamp of the last version of a stored key that this node has staged as a leader, or
        0. `skipped_log` leaves out the partition's log over all replicas (0) or that of a data centre (1)."""
        cdef uint64_t hlc = 0
        cdef int is_local
        for is_local in range(2 if self.staged_entries and slot_of(key) != SLOTS else 0):
            staged = self.staged[2 * (slot_of(key) >> self.slot_shift) + is_local]
            if is_local != skipped_log and staged is not None and (
                    version := (<dict>staged).get(key)) is not None:
                hlc = max(hlc, (<Version>version).hlc)
        return hlc

    cdef int look(self, const char* key, uint32_t key_bytes, uint64_t hlc, uint64_t actor,
                  Row* out) except -1:
        """Read what `apply` reads for a version; nothing, for most blind ones."""
        if actor & 1 or hlc < self.lines[slot_of(key) >> self.slot_shift]:
            return self.store.read(key, key_bytes, out)
        return self.store.read_from(key, key_bytes, hlc, out)

    cpdef int apply_all(self, list versions) except -1:
        """`apply_changes` for a list of Versions."""
        cdef Change* changes = <Change*>PyMem_Malloc(len(versions) * sizeof(Change))
        cdef Version version
        cdef Py_ssize_t at
        if changes == NULL:
            raise MemoryError
        try:
            for at, version in enumerate(versions):
                changes[at].key, changes[at].key_bytes = version.key, <uint32_t>len(version.key)
                version.lend(&changes[at].row)
            return self.apply_changes(changes, len(versions))
        finally:
            PyMem_Free(changes)

    cdef int apply_changes(self, const Change* changes, Py_ssize_t count) except -1:
        """Versions that belong together: COLD and nothing done, else each as `apply` has it; OLDER if one
        was. `beside` tells whether one met a causal version that its writer has not seen. If what they
        replace does not fit in memory together, it is read on the spot.

        The first needs no look ahead while the others are at hand, since nothing is stored before it. Its
        block may not be cached, and would be decompressed twice."""
        cdef Row there
        cdef const Change* change
        cdef int answer = TAKEN, applied
        cdef uint64_t newest_hlc = 0
        cdef Py_ssize_t size = 0, missing = 0, records = self.records_per_change(), at
        self.beside = False
        if count == 1:
            return self.apply(changes.key, changes.key_bytes, &changes.row, False)
        if count > SHORT_BUNDLE:
            self.prefetch_changes(changes, count)
        for at in range(count):
            change = &changes[at]
            size += records * (change.key_bytes + INDEX_BYTES) + RECORD_BYTES + change.row.value_bytes
            missing += at != 0 and self.look(
                change.key, change.key_bytes, change.row.hlc, change.row.actor, &there) == PENDING
        if missing:
            missing += self.look(
                changes.key, changes.key_bytes, changes.row.hlc, changes.row.actor, &there) == PENDING
        if missing and not self.store.is_stuck(changes.key[:changes.key_bytes], changes.row.hlc, missing):
            return COLD
        for change in changes[:count if missing else 0]:       # damage shows before anything is stored
            while self.look(
                    change.key, change.key_bytes, change.row.hlc, change.row.actor, &there) == PENDING:
                self.store.load()
        for change in changes[:count if self.refilling[SLOTS] else 0]:
            check_not_lost(self, change.key, change.key_bytes, &change.row)
        self.store.set_aside(records * count, size)            # a full disk takes all of them or none
        for change in changes[:count]:
            while (applied := self.apply(change.key, change.key_bytes, &change.row, False)) == COLD:
                if change == changes and not missing and not self.store.is_stuck(
                        changes.key[:changes.key_bytes], changes.row.hlc, 1):
                    return COLD
                self.store.load()
            if applied == OLDER:
                answer = OLDER
                newest_hlc = max(newest_hlc, self.newest_hlc)
        self.newest_hlc = newest_hlc
        return answer

    cdef void prefetch_changes(self, const Change* changes, Py_ssize_t count) noexcept:
        cdef Span[PREFETCH_MAX] spans
        cdef char[PREFETCH_MAX][SHORT_KEY_BYTES] room
        cdef Py_ssize_t at = 0, i
        while at < count:
            for i in range(min(count - at, PREFETCH_MAX)):
                spans[i] = self.key_in_store(&changes[at + i], room[i])
            self.store.prefetch(spans, min(count - at, PREFETCH_MAX))
            at += PREFETCH_MAX

    cdef Span key_in_store(self, const Change* change, char* room) noexcept:
        """Return the key to prefetch for a change. A subclass may build it in `room`."""
        return Span(change.key, change.key_bytes)

    cdef int records_per_change(self) noexcept:
        """Return how many records the store may have to write for each Version of a bundle."""
        return 1

    def forget(self, Version hint):
        """Delete a hint, unless something newer has come meanwhile: a tombstone with a deadline in
        1970, so that it is not taken for the hint of a delete. A causal state stays inside, for the next
        hint of the key to be merged with."""
        cdef Row row
        hint.lend(&row)
        if not hint.actor & 1:
            row.value_bytes = 0
        row.expiry.word, row.annotation, row.tombstone = 1, hint.annotation + 1, True
        self.store.write(PyBytes_AS_STRING(hint.key), <uint32_t>PyBytes_GET_SIZE(hint.key), &row)

    cdef int merge_in(self, const char* key, uint32_t key_bytes, const Row* there,
                      const Row* row) except -1:
        """Store the merge of two versions, if it differs from what is there."""
        cdef uint64_t line_hlc = self.lines[slot_of(key) >> self.slot_shift]
        if self.trusting and lacks(self, key, key_bytes) and there != NULL and (
                there.hlc <= row.hlc and is_below(key, key_bytes, there, line_hlc)):
            there = NULL                   # perhaps of an old backup: the other has all that still counts
        if there != NULL and has_expiry(there.expiry) and is_outlived(
                there, row.hlc, max(line_hlc, self.verified[slot_of(key) >> self.slot_shift])):
            there = NULL
        if is_head(row) and (there == NULL or (is_head(there) and not handed_over(there))) and succeeds(
                there, row, line_hlc):
            return self.replace(key, key_bytes, there, row)
        if supersedes(there, row, self.clock_entries_max):
            return self.replace(key, key_bytes, there, row)
        cdef uint64_t annotation = 0 if there == NULL else later_annotation(there, row)
        if annotation and self.clock.believes(annotation):
            self.is_old = self.is_old and annotation < self.settled_hlc
            return self.replace(key, key_bytes, there, row)
        incoming = state_of(row)
        self.check_annotations(incoming)
        if (<State>incoming).head is not None:
            return self.join_in(key, key_bytes, there, incoming)
        if there == NULL or (handed_over(there) and not there.actor & 1):
            return self.store_state(key, key_bytes, incoming)
        present = state_of(there)
        own, other = (present, incoming) if not self.absorbing else credible(
            present, incoming, lacks(self, key, key_bytes), self.trusting, line_hlc)
        merged = prune(merge(own, other), self.clock_entries_max)
        self.merges += 1
        self.beside = self.beside or is_beside(merged, incoming)
        self.is_old = self.is_old and not is_annotated_since(present, merged, self.settled_hlc)
        if merged == present and not lacks_live_value(present.siblings, merged.siblings, self.clock.now_ms):
            return TAKEN
        return self.store_state(key, key_bytes, merged)

    cdef int replace(self, const char* key, uint32_t key_bytes, const Row* there, const Row* row) except -1:
        """Store a version that has all that is there, if anything is."""
        cdef Row newer = row[0]
        self.merges += 1
        if there != NULL and row.hlc == there.hlc and row.actor == there.actor and (
                row.value_bytes == there.value_bytes) and (
                memcmp(row.value, there.value, row.value_bytes) == 0):
            return TAKEN
        newer.annotation = self.clock.tick()
        return self.store_row(key, key_bytes, &newer)

    cdef int join_in(self, const char* key, uint32_t key_bytes, const Row* there, State incoming) except -1:
        """Store the merge of a collection with what is there: without what the line lets go, and without
        the items below it that only a late message can have."""
        cdef uint64_t line_hlc = self.lines[slot_of(key) >> self.slot_shift]
        cdef State present = State()
        if there != NULL and not (handed_over(there) and not there.actor & 1):
            present = state_of(there)
        if line_hlc and not self.trusting:
            incoming = state_of_head(without_late(incoming.head, present.head, line_hlc))
            if present.siblings and present.head is None and there.hlc < line_hlc:
                # The items that this string has replaced may be purged, so none of them may return.
                incoming = state_of_head(over_text(incoming.head, there.hlc - 1))
        believed = present
        if lacks(self, key, key_bytes) and present.head is not None:
            believed = state_of_head(without_late(present.head, incoming.head, line_hlc) if self.trusting
                                     else without_replaced(present.head, incoming.head, line_hlc))
        merged = merge(believed, incoming)
        self.merges += 1
        # A deadline that replaces a mark may lie below the line, and has still to be announced.
        if line_hlc and (<State>merged).head is not None and (there == NULL or not is_held(there)):
            left = without_ripe((<State>merged).head, line_hlc)
            merged = merged if left is None else state_of_head(left)
        if merged == present:
            return TAKEN
        return self.store_state(key, key_bytes, merged)

    cdef int check_annotations(self, object state) except -1:
        """Deadlines that were set in the future. (Of dots the record's own is the greatest.)"""
        cdef Sibling sibling
        for sibling in state.siblings:
            if not self.clock.believes(sibling.annotation):
                raise FromTheFuture(self.clock.doubt(sibling.annotation))
        return 0

    cdef int store_state(self, const char* key, uint32_t key_bytes, object state) except -1:
        """A merged state under its greatest dot. The annotation grows with each merge, so that the
        store takes this one for the newest of those that have the same greatest dot."""
        cdef Row row
        cdef bytes value
        hlc, actor, deadline_ms, tombstone, value = to_record(prune(state, self.clock_entries_max))
        row.hlc, row.actor, row.expiry.word, row.tombstone = hlc, actor, deadline_ms, tombstone
        row.annotation = self.clock.tick() if actor & 1 else state.siblings[0].annotation
        row.value, row.value_bytes = PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value)
        self.store_row(key, key_bytes, &row)
        return TAKEN

    cdef int store_row(self, const char* key, uint32_t key_bytes, const Row* row) except -1:
        self.store.write(key, key_bytes, row)
        self.note_stored(key)
        return self.note_write(key, key_bytes, row)

    cdef int note_stored(self, const char* key) except -1:
        if self.is_old:
            self.old_arrivals.add(slot_of(key) >> self.slot_shift)
        self.dirty[slot_of(key)] |= <uint64_t>1 << (<uint8_t>key[2] >> 2)
        self.stored += 1
        if is_item_database(<uint8_t>key[DATABASE_AT]) and slot_of(key) != SLOTS:
            self.may_have_items[database_of(key)] = True
        return 0

    def glance(self, bytes key):
        """Return the pair that `take_changed` would give for a key now, or None while it has to be loaded.
        Raises StoreError."""
        cdef Row row
        cdef int answer = self.read(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row)
        if answer == PENDING:
            return None
        return (row.hlc, bool(row.tombstone)) if answer == FOUND else (0, True)

    # -- anti-entropy -------------------------------------------------------------------------

    def absorb(self, int partition, bytes parcel, uint64_t before_hlc, bint trusted):
        """Records of another replica of the partition (parcels.pyx): (those that are COLD as a parcel,
        those that are late as a parcel, how many changed something here and have a version older than
        `before_hlc`). Those from the future are left out, and counted in `disbelieved`. Those that a full
        disk refuses are counted in `declined`: the deletes behind them would make room.

        `trusted`: whether the other replica took part in the proof of this partition's line.
        Raises what `apply` does, and Malformed; records before the one that raised are stored."""
        cdef Input source
        cdef Row row
        cdef const char* key
        cdef const uint8_t* began
        cdef uint32_t key_bytes
        cdef uint64_t stored, late
        cdef int answer, changed = 0
        cdef list cold = [], refused = []
        source.at = <const uint8_t*>PyBytes_AS_STRING(parcel)
        source.end = source.at + PyBytes_GET_SIZE(parcel)
        self.trusting, self.absorbing = trusted, True
        try:
            while source.at < source.end:
                began = source.at
                unpack(&source, &key, &key_bytes, &row)
                self.check_key(partition, key, key_bytes)
                stored, late = self.stored, self.late
                try:
                    answer = self.apply(key, key_bytes, &row, False)
                except FromTheFuture:
                    self.disbelieved += 1
                    continue
                except DiskFull:
                    self.declined += 1
                    continue
                if answer == COLD:
                    cold.append((<const char*>began)[:source.at - began])
                elif self.late != late:
                    refused.append((<const char*>began)[:source.at - began])
                elif self.stored != stored and least_hlc(&row) < before_hlc:
                    changed += 1
        finally:
            self.trusting = self.absorbing = False
        return b"".join(cold), b"".join(refused), changed

    cdef int check_key(self, int partition, const char* key, uint32_t key_bytes) except -1:
        """Raise Malformed unless it is a stored key of the partition: the node's own records, its watermarks
        among them, lie in the same store."""
        if not is_stored_key(<const uint8_t*>key, key_bytes) or slot_of(key) >> self.slot_shift != partition:
            raise Malformed("a record that does not belong to the partition")
        return 0

    def sweep(self, database, hlc, actor):
        """Delete what is older than the dot in a physical database, and remember that."""
        if (hlc, actor) <= (self.swept_hlc[database], self.swept_actor[database]):
            return
        self.store.flush(database, hlc, actor)
        if self.may_have_items[database]:
            self.store.flush(items_database(database), hlc, actor)
            self.may_have_items[database] = self.store.greatest_hlc() > hlc    # later ones may be here
        self.store.keep(SWEPT + bytes([database]), hlc, actor.to_bytes(8, "little"))
        self.note_sweep(database, hlc, actor)
        first, last = run_of(database)
        memset(&self.dirty[<int>first], 0xFF, (last + 1 - first) * sizeof(uint64_t))
        self.note_sweep_of(database, hlc)

    def forget_ranges(self, ranges):
        """The store is about to drop these ranges of keys."""

    def note_sweep(self, int database, uint64_t hlc, uint64_t actor):
        self.swept_hlc[database], self.swept_actor[database] = hlc, actor
        self.last_swept_hlc = max(self.last_swept_hlc, hlc)

    def sweeps(self):
        """[(database, hlc, actor), ...]: the last one of each."""
        return [(database, self.swept_hlc[database], self.swept_actor[database])
                for database in range(DATABASES) if self.swept_hlc[database]]

    def make_dirty(self):
        memset(self.dirty, 0xFF, sizeof(self.dirty))

    @property
    def dirty_address(self):
        """Where the bits are, for merkle.Tree; they live as long as this object."""
        return <size_t>self.dirty

    def use_proof(self, int partition, uint64_t verified_hlc, uint64_t line_hlc):
        """See repair/watermarks.py."""
        self.verified[partition] = verified_hlc
        self.use_line(partition, line_hlc)

    def note_compared(self, int partition, uint64_t hlc):
        """Note that a proof may cover what this replica has of a partition before this timestamp."""
        if hlc > self.compared[partition] or not self.clock.believes(self.compared[partition]):
            self.compared[partition] = hlc

    def use_line(self, int partition, uint64_t line_hlc):
        self.lines[partition] = line_hlc if not self.closed[partition] else NEVER

    def close(self, int partition, bint closed, uint64_t line_hlc):
        """Whether to refuse all versions of a partition, since its range is being dropped or its tenure is
        not stored. An open one has this line."""
        self.closed[partition] = closed
        self.use_line(partition, line_hlc)

    def set_refilling(self, int partition, bint refilling):
        self.refilling_count += refilling - self.refilling[partition]
        self.refilling[partition] = refilling

    def is_refilling(self, int partition):
        return bool(self.refilling[partition])

    def note_losses(self, list ranges):
        """The store has these lost ranges now. Their leaves have to be summed up anew, once they are back."""
        cdef int slot
        self.set_refilling(SLOTS, bool(ranges))
        for start, end in ranges:
            first, last = [int.from_bytes(key[:2].ljust(2, b"\0"), "big") for key in (start, end)]
            for zone in (0, ITEM_BIT << 8):
                for slot in range(max(first - zone, 0), min(last - zone + 1, SLOTS)):
                    self.dirty[slot] = ~<uint64_t>0

    def cannot_read(self, bytes key):
        """Return whether damage may be why this replica has refused to read a stored key."""
        return self.store.is_suspect() or self.store.is_lost(key)


cdef inline bint lacks(Replica replica, const char* key, uint32_t key_bytes) except -1:
    """Return whether a replica may have lost versions of a key."""
    return replica.refilling[slot_of(key) >> replica.slot_shift] or (
        replica.refilling[SLOTS] and replica.store.is_lost(key[:key_bytes]))


cdef int check_not_lost(Replica replica, const char* key, uint32_t key_bytes, const Row* row) except -1:
    """Raise Refilling if a write annotates a version below the line that a damaged block may have held."""
    cdef uint64_t line_hlc = replica.lines[slot_of(key) >> replica.slot_shift]
    cdef Digested incoming
    cdef Row there
    cdef int answer
    if not replica.refilling[SLOTS] or replica.absorbing or row.hlc >= line_hlc or (
            is_item_database(<uint8_t>key[DATABASE_AT])):
        return 0
    digest_row(key, key_bytes, row, line_hlc, &incoming)
    if incoming.newest_hlc < line_hlc or not replica.store.is_lost(key[:key_bytes], row.hlc):
        return 0
    while (answer := replica.store.read(key, key_bytes, &there)) == PENDING:
        replica.store.load()
    if not knows(&there if answer == FOUND else NULL, row):
        raise Refilling(LOST_KEY)
    return 0


cdef bint restores(const Row* row, const Row* there, uint64_t now_ms) except -1:
    """Return whether a version is still alive, while only its marker is there."""
    if row.hlc != there.hlc or row.actor != there.actor or not same_expiry(row.expiry, there.expiry):
        return False
    if not has_expiry(row.expiry) or has_passed(row.expiry, now_ms):
        return False
    if not row.actor & 1:
        return there.tombstone and not row.tombstone and row.annotation == there.annotation
    cdef State present = state_of(there), incoming = state_of(row)
    return present == incoming and lacks_live_value(present.siblings, incoming.siblings, now_ms)


cdef inline int database_of(const char* key) noexcept:
    """The physical database to which a record belongs."""
    return owner_of(<uint8_t>key[DATABASE_AT])


class FromTheFuture(StoreFault):
    """A version was stamped too far ahead of this node's clock. It was not stored."""

    def __init__(self, doubt):
        super().__init__(f"ERR {doubt}")


class TooLate(StoreFault):
    """A plain write has arrived after repair has compared the writes of its time. It was not stored."""

    def __init__(self):
        super().__init__("TIMEOUT the write has reached a replica long after its time-out")


class Closed(StoreFault):
    """What an earlier tenure of the partition has left is being dropped, or the new one is not stored."""

    def __init__(self):
        super().__init__("REFILLING this replica makes room for the partition first")


class Refilling(StoreFault):
    """This replica has lost the partition, or a range of it, and does not have all of that again yet."""

    def __init__(self, why="has lost its data and is being refilled"):
        super().__init__(f"REFILLING this replica {why}")


class Unapplied(Refilling):
    """A crash has left a write of this key in a commit log, and not in the data (commits/unapplied.py)."""

    def __init__(self):
        super().__init__("has restarted, and waits for an election that decides its last writes")


cdef int check_in_time(Replica replica, const char* key) except -1:
    """Raise TooLate for a write from before a comparison, unless a wrong clock has dated that."""
    if replica.compared[slot_of(key) >> replica.slot_shift] >> LOGICAL_BITS < replica.clock.now_ms:
        raise TooLate
    return 0


cdef uint64_t least_hlc(const Row* row) except? 0:
    """Of the versions that a record holds."""
    if not row.actor & 1:
        return row.hlc
    return state_of(row).siblings[-1].hlc


cdef bint knows(const Row* there, const Row* row):
    """Whether each version of `row` is in what is there, or was replaced by it."""
    cdef Sibling sibling
    if there == NULL:
        return False
    if not (there.actor | row.actor) & 1:
        return there.hlc > row.hlc or (there.hlc == row.hlc and there.actor >= row.actor)
    present = state_of(there)
    for sibling in state_of(row).siblings:
        if not present.covers(sibling.hlc, sibling.actor):
            return False
    return True


cdef bint is_beside(State merged, State incoming):
    """Whether a causal version meets one by another writer that its own has not seen. That may have been
    replaced since, by somebody who has seen both."""
    cdef Sibling mine = incoming.siblings[0]
    cdef Py_ssize_t i
    if not mine.actor & 1 or merged.head is not None:
        return False
    for i in range(merged.seen.pair_count):
        if merged.seen.pairs[i].actor != mine.actor and not incoming.covers(
                merged.seen.pairs[i].hlc, merged.seen.pairs[i].actor):
            return True
    return False


cdef int meet_pin(Replica replica, const char* key, uint32_t key_bytes, const Row* row) except -1:
    """Return UNSEEN if a blind write would change a pinned or tied key, COLD if that is not known yet, else
    TAKEN."""
    cdef Row there
    pin = replica.pinned.get(key[:key_bytes])
    if pin is None or not pin.delays_plain_writes:
        pin = replica.tied.get(key[:key_bytes])
    if pin is None or not replica.clock.believes(row.hlc) or row.hlc <= max(
            replica.last_swept_hlc, replica.lines[slot_of(key) >> replica.slot_shift]):
        return TAKEN
    cdef int answer = replica.store.read_from(key, key_bytes, row.hlc, &there)
    if answer == PENDING:
        return COLD
    if answer == FOUND and not below(Dot(there.hlc, there.actor), Dot(row.hlc, row.actor)):
        return TAKEN
    reached("a pin turns a plain write down")
    replica.newest_hlc, replica.newest_actor = row.hlc, pin.own_actor
    return UNSEEN


cdef bint handed_over(const Row* row) noexcept:
    """Whether this is the rest of a hint that is no more (Replica.forget)."""
    return row.tombstone and row.expiry.word == 1
