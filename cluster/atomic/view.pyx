"""What a command sees while it runs at its coordinator: the merged states of its keys, and its own
writes on top. Nothing leaves before the command has ended, so it may be run again from the start.

A View is one command, transaction or batch. Handlers see it through keyspace_view.pyx. A key is looked for

    1. in `written`, the overlay that becomes the next entry of the log
    2. among the versions that the leader has staged
    3. in this node's store, under its read lease or after a shared read or a comparison (bulk_reader.pyx)
    4. at a quorum (reader.pyx)

`find` gives the encoded record, and decodes nothing unless versions have to be merged. `state` gives the
same as a State. The overlay holds either form. Neither gives a key that a transaction across slots holds:
the run ends as if the key had to be read, and its Execution waits (mark_waits.py).

What a command writes is

    causal  after it has seen the value (INCR, APPEND, SET with GET or NX, GETDEL): it replaces just
            what it has read; something concurrent stays beside it as a sibling. Where it has read several
            siblings it builds on the one that GET shows; the others are `overruled`, for the journal.
            Numbers that were added to have the siblings' additions in them already (versions/count.pyx).
            In a commit log it is enough to have looked at the key (SETNX, EXISTS, WATCH): replicas can then
            tell that the command has missed a plain SET, which is stamped again (storage/replica.pyx).
    blind   without (SET, MSET, DEL): it replaces everything older

and EXPIRE annotates the version it saw (versions.annotate). Dots are given at once, from a clock
that has seen everything that was read, so later commands of a transaction see the earlier ones.
"""

from contextlib import suppress

from cluster.atomic import write_limit
from cluster.bus.key_filter cimport filter_of
from cluster.bus.work cimport FILTERED, Work
from cluster.commits.leader cimport VERSION_BYTES, Entry
from cluster.commits.seen_window import EXTRA_MS
from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys cimport DATABASE_AT, PREFIX_BYTES, RECEIPTS, WHOLE, owner_of, unit_of
from cluster.quorum.levels import ALL, BadLevel
from cluster.storage.flush_records cimport flush_key, flushed_database
from cluster.storage.missed_writes cimport horizon_in, missed_in, missed_range, with_write_kept
from cluster.storage.store cimport ABSENT, FOUND, PENDING, Store
from cluster.versions.causal import observe, observe_annotations, observe_state
from cluster.versions.expiry cimport expiry_from, is_mark, lane_in
from cluster.versions.fields cimport Dot, below
from cluster.versions.head cimport exists, is_head, is_spread, items_in, packed_bytes
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.joining import over_text
from cluster.versions.rewriting cimport rewrite
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR, is_held, newest_in
from cluster.versions.sibling cimport Sibling, Unwrapped, make_sibling
from cluster.versions.state import overruled
from cluster.versions.state cimport (
    annotate as annotated, blind, count_on, merge, put, record_of, state_of, state_of_head, supersedes,
    take_shown, unwritten, winner)
from cluster.versions.successor cimport succeeds
from cluster.versions.version cimport version_from
from cluster.versions.value_types import TYPES
from cluster.versions.writers import LOCAL_NAME_BIT
from libc.stdint cimport uint8_t, uint32_t

from cluster.branches import reached

PACKED_ITEMS_MAX, PACKED_BYTES_MAX = 64, 16 << 10      # of a head
cdef bytes PACKED_TAGS = b"".join([each.tag for each in TYPES if each.stays_packed])
LATELY_MS = 60_000
cdef Py_ssize_t LONG_STRING_BYTES = 8 << 10, HELD_BYTES_MAX = 1 << 20
cdef Py_ssize_t MANY_KEYS = 1000
cdef object FOR_STAMP = object()                       # in `wanted`: the key is only to be overwritten
cdef object GUESSED = object()                         # in `wanted`: the key's State is only a guess
cdef object COMPARED = object()                        # in `dropped`: a quorum had this replica's record
cdef Py_ssize_t UNCHECKED_BYTES_MAX = write_limit.BYTES_MIN // 2
FLUSH_NOT_LOGGED = ("ERR on a cluster a script can flush only the whole database that it runs in, at write "
                    "level QUORUM or above")
cdef Py_ssize_t CLOCK_ENTRIES_MAX = 1 << 16            # replicas prune the clocks, and a View does not
cdef uint64_t seen_extra_ms = EXTRA_MS
cdef uint64_t local_name_bit = LOCAL_NAME_BIT


cdef class View:
    """`states`: stored key -> State, as the quorum read gave it; `wanted`: what is still to be read.
    `valued`: stored key -> True if the run has seen its value, False if a logged run has only looked at it.

    `copies` and `wanted_copies` are the same for what each single replica has (causal.Copy). `guessing` is a
    Replica whose States are gone on with until their keys are read: so a script that finds its keys one by
    one names many of them in one run. What came of that run is thrown away. `locked` are the stored keys that
    nobody else uses meanwhile, None in a dry run. With a `leader` the command also sees what that has
    staged."""

    def __init__(self, clock, actor, pair_bytes_max, siblings_max, large_class=None, Leader leader=None):
        self.prepare(clock, actor, leader)
        self.pair_bytes_max, self.siblings_max = pair_bytes_max, siblings_max
        self.large_class = large_class

    cdef int prepare(self, Clock clock, uint64_t actor, Leader leader) except -1:
        self.clock, self.actor, self.leader, self.whole = clock, actor, leader, True
        if leader is not None:
            self.actor |= LOCAL_LOG_ACTOR if leader.log.is_local else LOG_ACTOR
            if leader.log.is_local:
                self.actor ^= local_name_bit
        self.states, self.wanted = {}, {}      # (dicts in place of sets keep their order)
        self.written, self.valued = {}, {}
        return 0

    @property
    def large(self):
        """Its LargeCollections (large.pyx); most commands meet none."""
        if self.used is None:
            self.used = self.large_class(self)
        return self.used

    @property
    def reads_all(self):
        return self.level == ALL

    cpdef int begin(self) except -1:
        """Before each run: what an earlier one wrote is forgotten."""
        if self.written or self.valued:
            self.written, self.valued, self.late, self.overruled = {}, {}, None, None
        self.builds_on_value = self.has_run_script = self.is_too_large = False
        self.counted_bytes = 0
        self.passes_marks = False
        self.held_key = None
        self.stamped_plan = self.flush_record = self.overwritten = self.seen_writes = None
        if self.coordinator is not None:
            self.run_ms = self.coordinator.env.steady_ms()
        if self.used is not None:
            self.used.begin()
        return 0

    cdef int finish(self) except -1:
        """After each run: make Versions of the items that it has changed. Raises StoreError."""
        if self.used is not None:
            self.used.finish()
        return 0

    cdef int end(self, list changes) except -1:
        """The command has ended, and writes these Versions."""
        if self.used is not None:
            self.used.end(len(changes) != 0)
        return 0

    cdef int drop_states(self) except -1:
        """Its writes are about to be proposed. Free what it has read and built while that is in the
        processor's cache, unless the end of the command needs it."""
        if self.overruled is None:
            self.states.clear()
            self.written.clear()
            self.encoded = None
            self.valued.clear()
        return 0

    cdef int close(self) except -1:
        """Nothing runs any more. Without cycles its memory is free at once, and warm for the next command."""
        if self.used is not None:
            self.used.close()
        self.used = self.execution = None
        return 0

    cdef int ask(self, Coordinator coordinator, int level, bint building, execution) except -1:
        """Where this node answers reads alone, what it has counts as read at this level."""
        self.coordinator, self.level, self.building, self.execution = coordinator, level, building, execution
        self.run_ms = coordinator.env.steady_ms()
        if not self.states:
            self.sweep_rounds = coordinator.sweeps.holds.rounds
        return 0

    cdef bint must_wait(self) except -1:
        """Return whether another log has staged one of the locked keys, or a flush is under way."""
        cdef bint is_any_staged = self.coordinator.replica.staged_entries != 0
        cdef bytes key
        if self.locked is None:
            return False
        if self.leader is not None and self.leader.flush is not None:
            return True
        for key in self.locked:
            if (is_any_staged and self.is_foreign(key)) or (
                    self.leader is not None and self.coordinator.sweeps.holds.is_held(key)):
                return True
        return False

    cdef bint is_outdated(self) except -1:
        """Return whether the command has to read anew, because of another log, a flush or a busy signal."""
        return self.has_read_foreign or self.has_broken_filter or (self.leader is not None and (
            self.leader.flush is not None
            or self.coordinator.sweeps.holds.is_any_swept(self.states, self.sweep_rounds)
            or (self.dropped is not None
                and self.coordinator.sweeps.holds.is_any_swept(self.dropped, self.sweep_rounds))))

    cdef int find(self, bytes key, Row* row) except -1:
        """Return FOUND and the record of a stored key, own writes included, or ABSENT; PENDING until
        it is read."""
        cdef int answer = PENDING
        written = self.written.get(key)
        if type(written) is Version:
            (<Version>written).lend(row)
            answer = FOUND
        elif written is None and self.leader is not None and not (
                key in self.states or self.has_flushed(key)):
            answer = self.find_own(key, row)
            if answer == PENDING and self.guessing is not None and self.is_synchronous() and (
                    (answer := guess_record(self, key, row)) != PENDING):
                return answer
            if answer == FOUND and is_held(row) and not self.passes_marks:
                answer = PENDING
            if answer != PENDING:
                self.note_read(key, row.hlc if answer == FOUND else 0, row.actor if answer == FOUND else 0)
        if answer == PENDING:
            try:
                return lend_state(self, key, self.state(key), row)
            except NeedsDisk:
                return PENDING
        if self.leader is not None:
            self.valued.setdefault(key, False)
        return answer

    cdef int find_own(self, bytes key, Row* row) except -1:
        """Return the stored or the staged record, if one of them has all that the other has; else PENDING."""
        cdef Row newer
        cdef int answer = self.read_own(key, row)
        if answer == PENDING or not self.coordinator.replica.staged_entries:
            return answer
        if self.is_foreign(key):
            return PENDING
        cdef Leader leader = self.leader_of(key)
        cdef Version staged = None if leader is None else leader.staged.get(key)
        if staged is None:
            return answer
        staged.lend(&newer)
        if answer == FOUND and not replaces(&newer, row):
            return PENDING
        self.read_staged = self.read_staged or set()
        self.read_staged.add(key)
        row[0] = newer
        return FOUND

    cdef int note_read(self, bytes key, uint64_t hlc, uint64_t actor) except -1:
        """A logged run is shown the version of a stored key with this dot; hlc 0 if there is none."""
        cdef Coordinator coordinator = self.coordinator
        if coordinator is None:
            return 0
        self.note_use(key)
        if actor & (1 | LOG_ACTOR | LOCAL_LOG_ACTOR) or not needs_receipt(self, hlc):
            return 0
        if hlc == coordinator.replica.swept_hlc[<uint8_t>key[DATABASE_AT]] or (
                actor == coordinator.roster.actor and coordinator.writes.is_settled(key, hlc)) or (
                coordinator.replica.staged_hlc(key) == hlc):
            return 0
        self.seen_writes = self.seen_writes or {}
        self.seen_writes[key] = hlc, actor
        return 0

    cdef void note_use(self, bytes key) noexcept:
        """A logged run reads or overwrites a stored key. Only a script writes keys that it has not named."""
        if not self.is_synchronous() or <uint8_t>key[DATABASE_AT] == RECEIPTS:
            return
        cdef Work work = self.coordinator.roster.work
        if work.is_running and work.flags & FILTERED and filter_of(key, len(key)) & ~work.keys:
            self.leaves_filter, self.has_broken_filter = True, not work.drop_filter()

    cdef int read_own(self, bytes key, Row* row) except -1:
        """Return what this node has stored of a key, if its read lease covers that or a quorum has given the
        same; else PENDING. Nothing is stored during a run, so it is enough that the lease was valid when the
        run began."""
        cdef Coordinator coordinator = self.coordinator
        cdef int answer
        cdef bint is_leased
        if coordinator is None:
            return PENDING
        try:
            is_leased = self.is_leased(key)
            if not (is_leased or (self.dropped is not None and key in self.dropped)):
                return PENDING
            while (answer := coordinator.replica.read(key, <uint32_t>len(key), row)) == PENDING:
                if not (self.waits_for_disk or self.is_synchronous()):
                    return PENDING
                coordinator.replica.store.load()
        except (StoreError, BadLevel):     # a quorum is asked instead, which reports it
            return PENDING
        if not is_leased and (answer != FOUND or self.dropped[key] != fingerprint(version_from(key, row))):
            return PENDING
        if answer == FOUND:
            if not self.clock.believes(newest_in(row)):
                return PENDING
            self.clock.follow(row.hlc)
        coordinator.reads.begun += 1
        return answer

    cdef bint is_leased(self, bytes key) except -1:
        """Return whether this node's replica has all that the run must see of a stored key: by the read
        lease, as the only replica, by a comparison, or by a shared read (shared_reads.pyx). Raises
        BadLevel."""
        cdef Plan plan = self.coordinator.roster.plan_of(key)
        if self.dropped is not None and self.dropped.get(key) is COMPARED:
            return 0 <= plan.mine < plan.readable
        if lacks_many(self) and self.is_synchronous():
            return is_only_replica(plan)
        if may_read_alone(plan, self.level) and self.coordinator.leases.covers(
                plan, key, len(key), self.run_ms):
            return True
        return is_only_replica(plan) or has_shared_read(self, key)

    cdef int hold(self, bytes key, State state, object request=None) except -1:
        """Keep what was read of a stored key for the next runs. A leader keeps only a few long strings, and
        reads the others again from its own replica. It waits for the disk then, or no run would have them
        all. Without the lease that needs the quorum's `request` to compare with, and is tried once."""
        cdef Sibling sibling
        cdef Py_ssize_t size = 0
        for sibling in state.siblings if state.head is None else ():
            size += len(sibling.value)
        if size > LONG_STRING_BYTES and self.leader is not None and (
                self.held_bytes + size > HELD_BYTES_MAX or self.leader.is_window_full()):
            self.dropped = self.dropped or {}
            if self.is_leased(key) or (request is not None and key not in self.dropped):
                if request is not None:
                    self.dropped[key] = fingerprint(request)
                self.waits_for_disk = True
                self.wanted.pop(key, None)
                return 0
        self.held_bytes += size
        self.states[key] = state
        return 0

    def take_compared(self, list keys):
        """A quorum has this replica's records of these locked keys. Whatever replaces one of them here is a
        later write, so the next runs read them on the spot, and nothing is kept."""
        self.dropped, self.waits_for_disk = self.dropped or {}, True
        for key in keys:
            self.dropped[key] = COMPARED
            self.wanted.pop(key, None)

    def meets_plain_writes(self):
        """Return whether the locked keys of a logged command may also be written around its log."""
        cdef bytes key = next(iter(self.locked))
        return has_plain_writes(self.leader.plan, <uint8_t>key[DATABASE_AT])

    cdef bint is_synchronous(self) noexcept:
        """Return whether the run waits for the disk itself, as a script does on a single node."""
        return self.has_run_script or (self.shared is not None and self.shared.synchronous)

    cdef bint has_read(self, bytes key) except -1:
        return key in self.valued or key in self.states

    cdef int write_record(self, Version version) except -1:
        """Put a record into the overlay. It has to replace or contain what `find` gives for its key."""
        self.count_written(len(version.key) + len(version.value) + VERSION_BYTES)
        self.written[version.key] = version
        return 0

    cdef int count_written(self, Py_ssize_t size) except -1:
        """Count bytes that the run is about to write, and raise StoreError once it is past the limit, so that
        it neither goes on for long nor fills the memory. A write may replace an earlier one, so the overlay
        is added up now and then."""
        self.counted_bytes += size
        if self.counted_bytes % UNCHECKED_BYTES_MAX < size and not self.is_too_large:
            self.is_too_large = size + bytes_written(self) > self.write_bytes_max()
        if self.is_too_large:
            raise StoreError(write_limit.TOO_LARGE)
        return 0

    def write_bytes_max(self):
        """Return the limit on the run's entry."""
        if self.execution is not None and self.execution.task.ends_transaction():
            return write_limit.ENTRY_BYTES_MAX
        return write_limit.BYTES_MAX

    def written_bytes(self):
        """Add up the overlay."""
        return bytes_written(self)

    cdef int flush(self, bytes key) except -1:
        """Delete all keys of the whole database whose empty key this is. From here on the run sees each of
        them as a replica will after its sweep: deleted with the dot of the flush. Raises StoreError."""
        cdef int database = <uint8_t>key[DATABASE_AT]
        if self.leader is None or not may_log_flush(self) or (
                database < WHOLE or not self.locked or unit_of(key) != unit_of(next(iter(self.locked)))):
            raise StoreError(FLUSH_NOT_LOGGED)
        self.clock.follow(self.coordinator.env.store.greatest_hlc())
        cdef uint64_t hlc = self.stamp_blind(key)
        self.written = {stored: written for stored, written in self.written.items()
                        if stored[DATABASE_AT] != database}
        if self.used is not None:
            self.used.begin()
        self.flush_record = Version(flush_key(key), hlc, self.actor, tombstone=True)
        return self.write_record(self.flush_record.under(key))     # a run with an effect has written a key

    cdef bint has_flushed(self, const char* key) noexcept:
        """Return whether the run has flushed the database of a stored key."""
        return self.flush_record is not None and (
            owner_of(<uint8_t>key[DATABASE_AT]) == flushed_database(self.flush_record.key))

    cdef uint64_t stamp(self) except 0:
        """Return a new timestamp. Raises StoreError until the nodes agree on the time."""
        return self.clock.tick() if self.clock.agreed else self.clock.stamp()

    cpdef State written_state(self, key):
        """Return what the run has written to a stored key, or None."""
        cdef Row row
        written = self.written.get(key)
        if type(written) is Version:
            (<Version>written).lend(&row)
            written = self.written[key] = state_of(&row)
        return <State>written

    cdef State look(self, key):
        """What this node has, if it answers reads of the key alone; else None. A command that writes
        needs the lock of a large collection."""
        cdef State state = None
        cdef Row row
        cdef int answer
        cdef bint is_replaced
        if self.coordinator is None:
            return None
        if self.leader is None:
            state = self.coordinator.alone(key, self.level, self.building)
            if state is None and has_shared_read(self, key):
                state = self.coordinator.replica.known(key)
        elif (answer := self.read_own(key, &row)) != PENDING:
            is_replaced = answer == FOUND and is_replaced_by_staged(self, key, &row)
            state = state_of(&row) if answer == FOUND and not is_replaced else unwritten()
        if state is not None and self.coordinator.replica.staged_hlc(key):
            state = merge(self.staged_state(key) or state, state)
        if state is None or (state.head is not None and state.head.spread and self.locked
                             and key not in self.locked and not self.execution.lock_at_once(key)):
            return None
        self.clock.follow(state.seen.greatest().hlc)
        self.hold(key, state)
        return state

    cdef Leader leader_of(self, bytes key):
        """Return the Leader whose staged writes the command sees of a stored key, or None."""
        if self.entries is None:
            return self.leader
        cdef Entry entry = self.entries.get(self.coordinator.roster.plan_of(key).partition)
        return None if entry is None else entry.leader

    cdef State staged_state(self, key):
        """Return what earlier commands have staged of a stored key, or None."""
        cdef Leader leader = self.leader_of(key)
        cdef State state = None if leader is None else leader.staged_state(key)
        if state is not None:
            self.read_staged = self.read_staged or set()
            self.read_staged.add(key)
        if self.locked and self.is_foreign(key):           # keys of another partition cannot be locked
            self.has_read_foreign |= leader is not None if self.entries is not None else (
                self.coordinator.roster.scope_of(key)
                == self.coordinator.roster.scope_of(next(iter(self.locked))))
        return state

    cdef bint is_foreign(self, key) except -1:
        """Return whether a log that is not this command's has staged a stored key at this node."""
        cdef int own_log = -1 if self.leader is None else self.leader.log.is_local
        return self.coordinator.replica.staged_hlc(key, own_log) != 0

    cdef int look_ahead(self, list keys) except -1:
        """Read these stored keys and the wanted ones, as far as this node can do that alone."""
        for key in list(self.wanted):
            if key not in self.states:
                self.look(key)
        if self.locked and 2 * len(self.locked) <= len(keys):
            keys = list(dict.fromkeys(keys))
        if len(keys) > 1 and self.coordinator is not None:
            self.coordinator.prefetch_all(keys)
        for key in keys:
            if key not in self.states and self.look(key) is None:
                self.wanted[key] = True
        return 0

    def count_unloaded(self):
        """Return for how many keys `catch_up` would have to wait for the disk, and ask for their blocks."""
        cdef Store store = self.coordinator.replica.store
        cdef Py_ssize_t count = 0
        cdef bytes key
        cdef Row row
        for key in self.states if self.locked else ():
            with suppress(StoreError):
                count += key in self.locked and store.read_from(
                    key, <uint32_t>len(key), lately_hlc(self), &row) == PENDING
        return count

    def catch_up(self):
        """A plain SET takes no lock. What this node has stored of one while the command waited is seen, too:
        else the command would replace it under a newer dot."""
        cdef State read, own
        for key, read in self.states.items():
            own = stored_lately(self, key) if self.locked and key in self.locked else None
            if own is not None and own.head is None and below(
                    read.seen.horizon if read.head is None else Dot(read.head.hlc, 0), own.seen.horizon):
                self.clock.follow(own.seen.hlc_max)
                self.states[key] = merge(read, own)

    def want_used(self):
        """The last run has to be repeated. If it has used many keys, it may have outlasted the lease under
        which it read some of them. So ask for those, too, or one more run would be needed to name them."""
        if self.leader is None or len(self.valued) + len(self.written) + len(self.wanted) < MANY_KEYS:
            return
        cdef dict dropped = self.dropped or {}
        for key in self.valued:
            if key not in dropped:
                self.wanted.setdefault(key, True)
        for key in self.written:
            if key not in dropped and len(<bytes>key) > PREFIX_BYTES:
                self.wanted.setdefault(key, FOR_STAMP)

    def forget_read(self):
        """All is to be read anew."""
        self.wanted = dict.fromkeys((*self.wanted, *self.states, *(self.dropped or ())), True)
        self.states.clear()
        self.held_bytes, self.dropped = 0, None
        self.read_staged, self.has_read_foreign, self.has_broken_filter = None, False, False
        if self.used is not None:
            self.used.forget_read()

    def drop_guesses(self):
        """A run has ended. The large collections that it has guessed are read before any is loaded."""
        self.encoded = None
        cdef list guessed = [key for key, mark in self.wanted.items() if mark is GUESSED]
        for key in guessed:
            self.wanted[key] = True
            del self.states[key]
        if guessed and self.used is not None:
            self.used.stop_loading()

    def forget(self, key):
        """A stored key is to be read anew, if the next run asks for it."""
        self.states.pop(key, None)
        self.wanted.pop(key, None)
        if self.dropped is not None and self.dropped.get(key) is COMPARED:
            del self.dropped[key]
        if self.read_staged:
            self.read_staged.discard(key)
        if self.used is not None:
            self.used.forget(key)

    cpdef State state(self, key):
        """The State of a stored key, own writes included. Raises NeedsDisk until it is read."""
        cdef State state = self.written_state(key)
        cdef bint is_own = state is not None
        cdef Sibling shown
        cdef uint64_t lane
        if state is None and self.flush_record is not None and self.has_flushed(<bytes>key):
            state = blind(self.flush_record.hlc, self.flush_record.actor, b"", True)
        if state is None:
            state = self.states.get(key)
        if state is None:
            state = self.look(key)
        if state is None:
            self.wanted[key] = True
            state = None if self.guessing is None else guess(self, key)
        if state is None:
            raise NeedsDisk
        if not is_own and not self.passes_marks and (lane := lane_of(state)):
            self.meet_mark(key, lane)
        if self.leader is not None:
            self.valued.setdefault(key, False)
            if not is_own:
                shown = winner(state)
                self.note_read(key, 0 if shown is None else shown.hlc, 0 if shown is None else shown.actor)
        return state

    cdef int meet_mark(self, bytes key, uint64_t lane) except -1:
        """Raise NeedsDisk, unless the task may see a held key. A guess may show a mark that is gone."""
        if self.execution is None or self.execution.task.may_pass_marks(key):
            return 0
        is_guess = key in self.wanted and (key not in self.states or self.wanted[key] is GUESSED)
        if not is_guess:
            self.held_key, self.held_lane = key, lane
        raise NeedsDisk

    @property
    def unread(self):
        """Keys that were asked for and are not read yet."""
        return [key for key in self.wanted if key not in self.states]

    def lacks_only_stamps(self):
        """Return whether keys are to be read, but only receipts, and keys that a write is stamped above."""
        cdef bytes key
        return self.lacks() and all([self.wanted[key] is FOR_STAMP or <uint8_t>key[DATABASE_AT] == RECEIPTS
                                     for key in self.unread])

    cdef bint lacks(self) except -1:
        """Whether there are any."""
        for key in self.wanted:
            if key not in self.states:
                return True
        return False

    cdef uint64_t stamp_above(self, State state) except 0:
        """A timestamp later than all that is there. Raises StoreError where clocks do not allow one."""
        if not self.clock.agreed or state.seen.greatest().hlc > self.clock.last:
            observe_state(self.clock, state)
        return self.clock.tick()

    cpdef State put_causal(self, key, Context context, bytes value, bint tombstone=False,
                           uint64_t deadline_ms=0, bytes count=b""):
        """A version that replaces what `context` covers; the new State."""
        cdef State state = self.put_over(key, self.state(key), context, value, tombstone, deadline_ms, count)
        if self.leader is not None:
            self.written[key] = state = with_write_kept(state)
        return state

    cdef State put_over(self, key, State state, Context context, bytes value, bint tombstone,
                        uint64_t deadline_ms, bytes count):
        self.count_written(len(<bytes>key) + len(value) + VERSION_BYTES)
        if context is not state.seen:
            observe_state(self.clock, state)
            observe(self.clock, context)
        written = put(state, context, self.stamp_above(state), self.actor | 1, value, tombstone,
                      deadline_ms, self.siblings_max, count)
        self.written[key] = written
        return written

    cpdef State replace(self, key, bytes value, bint tombstone=False, uint64_t deadline_ms=0,
                        bint adds=False):
        """A version that was made from the one that GET shows, in place of all that is there."""
        cdef State state = self.state(key)
        cdef uint64_t now_ms = self.clock.now_ms
        cdef Context context = self.replaced_in(key, state)
        self.builds_on_value = True
        if len(state.siblings) > 1:
            self.overruled = (self.overruled or []) + [
                (key, one) for one in overruled(state, now_ms) if context.covers(one.hlc, one.actor)]
        return self.put_over(key, state, context, value, tombstone, deadline_ms,
                             count_on(state, value, self.actor | 1, now_ms) if adds else b"")

    cdef Context replaced_in(self, key, State state):
        """Return what a new version replaces of a key. That is all, but for a plain SET that an earlier
        command has missed and whose client may still wait. As long as that stays a sibling, each replica that
        gets it declines it, whichever of them has led the log meanwhile, and it is stamped again."""
        if state.head is not None:         # it has replaced all older strings, which a replica may still have
            reached("a string follows a collection")
            return blind(state.head.hlc, 0, b"").seen
        if len(state.siblings) < 2 or self.leader is None or self.siblings_max < 2:
            return state.seen
        cdef Sibling newest = state.siblings[0], missed = missed_in(state)
        cdef uint64_t timeout_ms = self.coordinator.defaults.write_timeout_ms
        if missed is None or not newest.actor & (LOG_ACTOR | LOCAL_LOG_ACTOR) or (
                (missed.hlc >> LOGICAL_BITS) + timeout_ms < self.clock.now_ms):
            return state.seen
        return Context((missed.hlc - 1, 0), state.seen.clock, state.seen.cloud)

    cdef State inspect(self, key):
        """`state` for a command that shows a key's type, deadline or version. In a log these count as its
        value, since a missed SET may have changed them."""
        cdef State state = self.state(key)
        if self.leader is not None:
            self.valued[key] = True
        return state

    def commit_seen(self, key):
        """Put the plain write that a stored key shows into the log, unless repair has proved that all
        replicas have it. It may still be under way, and the next leader must not show an older value."""
        cdef State state = self.state(key)
        cdef Sibling shown = winner(state)
        if self.leader is not None and shown is not None and not (
                shown.actor & (1 | LOG_ACTOR | LOCAL_LOG_ACTOR)
                or shown.hlc < self.coordinator.replica.verified[
                    self.coordinator.roster.plan_of(key).partition]):
            self.written[key] = state

    cdef int overwrite(self, bytes key, bytes value, bint tombstone, uint64_t deadline_ms,
                       bint adds) except -1:
        """Write a causal or a blind version, by what the run has seen of the key."""
        cdef Version version = Version.__new__(Version)
        cdef State state
        version.key, version.value, version.tombstone = key, value, tombstone
        version.expiry.word = deadline_ms
        has_value = self.valued.get(key)
        if has_value is None or (tombstone and not has_value):     # DEL itself looks whether the key exists
            self.note_overwrite(key)
            version.hlc, version.actor = self.stamp_blind(key), self.actor
            self.write_record(version)
        elif self.leader is not None and is_rewritten(self, version, adds and has_value):
            self.write_record(version)
        elif has_value:
            self.replace(key, value, tombstone, deadline_ms, adds)
        else:
            state = self.state(key)
            self.put_over(key, state, self.replaced_in(key, state), value, tombstone, deadline_ms, b"")
        return 0

    cdef int note_overwrite(self, bytes key) except -1:
        """A stored key is about to be replaced whole. Unless the run has looked at it, a plain write that it
        has missed may count as the earlier one."""
        if <uint8_t>key[DATABASE_AT] < WHOLE and self.leader is not None and key not in self.valued:
            self.overwritten = self.overwritten or set()
            self.overwritten.add(key)
        return 0

    cpdef State put_blind(self, key, bytes value, bint tombstone=False, uint64_t deadline_ms=0):
        self.note_overwrite(key)
        cdef State state = blind(self.stamp_blind(key), self.actor, value, tombstone, deadline_ms)
        self.written[key] = state
        return state

    cdef uint64_t stamp_blind(self, bytes key) except 0:
        """An entry of a log is never stamped again, so it has to be later than all that the key has. The key
        is read only where the clock alone does not prove that."""
        cdef State state
        if self.leader is not None and self.coordinator is not None:
            self.note_use(key)
        if self.leader is not None and not self.has_flushed(key) and (key in self.states or not (
                is_clock_past(self, key) or key in self.valued)) and key not in self.written:
            state = self.states.get(key) or self.look(key)
            if state is None:
                self.wanted.setdefault(key, FOR_STAMP)
            else:
                self.stamp_above(state)
        return self.stamp()

    cpdef annotate(self, key, uint64_t hlc, uint64_t actor, uint64_t deadline_ms):
        """Give the version with this dot another deadline, whoever gave it the one that it has.

        One of this command's own is no other's to replace: it is written with that deadline. `states`
        alone cannot tell, since a long string is not kept there (`hold`)."""
        cdef State state = self.state(key), read = self.states.get(key)
        cdef Sibling own = winner(state)
        if key not in self.written or (read is not None and read.covers(hlc, actor)) or own.annotation or (
                actor & 1 and len(state.siblings) > 1):
            observe_annotations(self.clock, state)
            self.written[key] = annotated(state, hlc, actor, deadline_ms, self.clock.stamp())
        elif actor & 1:
            self.written[key] = timed = State.__new__(State)
            (<State>timed).seen = state.seen
            (<State>timed).siblings = make_sibling(
                hlc, actor, own.value, False, expiry_from(deadline_ms), 0, own.count),
        else:
            self.written[key] = blind(hlc, actor, own.value, False, deadline_ms)

    cdef int write_head(self, key, State state, Head head) except -1:
        """A collection that follows the `state` of its key."""
        if state.head is None and state.siblings:
            head = over_text(head, winner(state).hlc)
        cdef Py_ssize_t items_max = PACKED_ITEMS_MAX, bytes_max = PACKED_BYTES_MAX
        cdef bint is_full = len(items_in(head)) > items_max or (
            not 0 < head.bytes_bound <= bytes_max and packed_bytes(head) > bytes_max)
        # Spreading is a birth.
        if is_full and head.tag not in PACKED_TAGS and exists(head, self.clock.now_ms):
            self.large.spread(key, head)
        else:
            self.written[key] = state_of_head(head)
        return 0

    def copies_of(self, key):
        """[Copy, ...] of a stored key, in the order of its replicas. Raises NeedsDisk."""
        if self.copies is None:
            self.copies, self.wanted_copies = {}, {}
        copies = self.copies.get(key)
        if copies is None:
            self.wanted_copies[key] = True
            raise NeedsDisk
        return copies

    cpdef settle(self, changes):
        """The writes have ended, as these: contexts of blind ones are known now."""
        if self.late is not None:
            for late in self.late:
                late.settle({key: self.written_state(key) for key in list(self.written)}, changes)

    cpdef list changes(self):
        """What there is to write, as Versions."""
        cdef list versions = [] if self.flush_record is None else [self.flush_record]
        cdef Version version
        cdef bytes key
        for key, written in self.written.items():
            version = written if type(written) is Version else version_of(key, written)
            versions.append(version)
            if self.leader is not None:
                self.coordinator.sweeps.holds.note_write(key)
                if has_plain_writes(self.leader.plan, <uint8_t>key[DATABASE_AT]):
                    add_missed_range(self, version, versions)
        return versions if self.used is None else versions + self.used.versions()


cdef inline uint64_t lane_of(State state) except? 0:
    """Return the lane of the transaction that holds a key, or 0."""
    for sibling in state.siblings:
        if is_mark((<Sibling>sibling).expiry):
            return lane_in((<Sibling>sibling).expiry)
    return 0


cdef bint may_log_flush(View view) except -1:
    """Return whether a View's log takes a flush. For a command that is not in a script, the client's node has
    looked at the level."""
    cdef Leader leader = view.leader
    return not leader.log.is_local and (
        not view.is_synchronous() or view.coordinator.roster.has_one_log(leader.plan, leader.level))


cdef inline bint has_plain_writes(Plan plan, int database) noexcept:
    """Return whether writes of a physical database may go around its log at a level that takes one."""
    return database < WHOLE or (database < RECEIPTS and plan.near != plan.everywhere)


cdef inline bint needs_receipt(View view, uint64_t hlc) except -1:
    """Return whether a plain write is so young that the log may still be asked about it."""
    cdef uint64_t end_ms = (hlc >> LOGICAL_BITS) + SEEN_MS + 2 * view.clock.drift_ms_max
    cdef uint64_t now_ms = view.clock.now_ms
    return now_ms <= end_ms or (now_ms <= end_ms + seen_extra_ms and (
        view.coordinator.logs.seen_window.logged_extra_ms != 0))


cdef int add_missed_range(View view, Version version, list versions) except -1:
    """Add a missed range (storage/missed_writes.pyx) if the run has looked at a key, and the key's new record
    covers plain writes that it has not seen and whose clients may still wait. Deleting a string whose value
    was not read needs none: a SET may have come just before that, and a DEL just after."""
    cdef bytes key = version.key
    cdef uint64_t now_ms = view.clock.now_ms
    cdef Dot before = Dot(0, 0)
    cdef Row row
    cdef Unwrapped string
    version.lend(&row)
    cdef uint64_t after_hlc = horizon_in(&row).hlc
    if (after_hlc >> LOGICAL_BITS) + view.coordinator.defaults.write_timeout_ms + (
            view.clock.drift_ms_max) < now_ms:
        return 0
    has_value = view.valued.get(key)
    if has_value is None or (view.overwritten is not None and key in view.overwritten):
        return 0
    if find_original(view, key, &row) == FOUND:
        if version.tombstone and not (has_value or is_head(&row)) and take_shown(&row, now_ms, &string):
            return 0
        before = horizon_in(&row)
    if before.hlc < after_hlc:
        versions.append(missed_range(key, before, after_hlc, Dot(view.stamp(), view.actor), now_ms))
    return 0


cdef int find_original(View view, bytes key, Row* row) except -1:
    """Return FOUND and the record that the run has read of a stored key before it wrote that, or ABSENT."""
    cdef State state = view.states.get(key)
    cdef int answer
    if state is not None:
        return lend_state(view, key, state, row)
    cdef Leader leader = view.leader_of(key)
    cdef Version staged = None if leader is None else leader.staged.get(key)
    if staged is not None:
        staged.lend(row)
        return FOUND
    while (answer := view.coordinator.replica.read(key, <uint32_t>len(key), row)) == PENDING:
        view.coordinator.replica.store.load()
    return answer


cdef bint is_rewritten(View view, Version version, bint adds) except -1:
    """Make a causal record of a Version without decoding what is there, or return False."""
    cdef Row there
    cdef int answer = view.find(version.key, &there)
    version.hlc, version.actor = view.stamp(), view.actor | 1
    return answer != PENDING and rewrite(version, &there if answer == FOUND else NULL, adds,
                                         view.clock.now_ms)


cdef int guess_record(View view, bytes key, Row* row) except -1:
    """Do for a script what `guess` does, without decoding the record. The key does not count as seen, so
    deleting it decodes nothing either. Return PENDING where a State is needed."""
    cdef int answer
    if view.guessing.staged_hlc(key):
        return PENDING
    try:
        while (answer := view.guessing.read(key, <uint32_t>len(key), row)) == PENDING:
            view.guessing.store.load()
    except StoreError:
        return PENDING
    if answer == FOUND and (
            is_held(row) or (is_head(row) and is_spread(row)) or not view.clock.believes(newest_in(row))):
        return PENDING
    view.note_use(key)
    view.wanted[key] = True
    return answer


cdef State guess(View view, bytes key):
    """Return what this node has of a stored key, which may be outdated, or None. A script needs the items of
    a large collection to go on, so such a guess counts as read until `drop_guesses`."""
    if view.is_synchronous():
        with suppress(StoreError):
            view.guessing.store.fetch_version(key)
    cdef State state = view.guessing.known(key)
    if state is not None and view.guessing.staged_hlc(key):    # as `find` shows it
        state = merge(view.staged_state(key) or state, state)
        if state.head is not None and state.head.spread:
            reached("a guess shows a staged large collection")
    if state is not None and state.head is not None and state.head.spread and view.is_synchronous() and (
            view.leader is not None and view.locked
            and (key in view.locked or view.execution.lock_at_once(key))):
        view.states[key], view.wanted[key] = state, GUESSED
    return state


cdef Py_ssize_t bytes_written(View view) except -1:
    """Return at most the size of the entry that the overlay would become."""
    cdef Py_ssize_t size = 0 if view.used is None else view.used.bytes_written()
    cdef bytes key
    for key, written in view.written.items():
        size += len(key) + VERSION_BYTES
        if type(written) is Version:
            size += len((<Version>written).value)
        elif (<State>written).head is not None:
            size += packed_bytes((<State>written).head)
        else:
            size += sum([len((<Sibling>sibling).value) for sibling in (<State>written).siblings])
    return size


cdef tuple fingerprint(record):
    """Return what tells a Version, or the result of a read, from other records of its key."""
    return record.hlc, record.actor, record.expiry_word, record.tombstone, hash(record.value)


cdef int lend_state(View view, bytes key, State state, Row* row) except -1:
    """Return FOUND and the record of a State, or ABSENT. It is encoded once."""
    if not state.siblings:
        return ABSENT
    if view.encoded is None:
        view.encoded = {}
    cdef tuple pair = view.encoded.get(key)
    if pair is None or pair[0] is not state:
        pair = view.encoded[key] = state, version_of(key, state)
    (<Version>pair[1]).lend(row)
    return FOUND


cdef bint is_replaced_by_staged(View view, bytes key, const Row* stored) except -1:
    """Return whether the run sees a staged head that has all of a stored one, which need not be decoded."""
    cdef Leader leader = view.leader_of(key) if view.coordinator.replica.staged_hlc(key) else None
    cdef Version staged = None if leader is None else leader.staged.get(key)
    cdef Row row
    if staged is None:
        return False
    staged.lend(&row)
    return is_head(&row) and replaces(&row, stored)


cdef bint replaces(const Row* newer, const Row* older) except -1:
    """Return whether the merge of two records is certainly the first."""
    if not newer.actor & 1:
        return newer.hlc > older.hlc
    if is_head(newer):
        return is_head(older) and succeeds(older, newer, 0)
    return supersedes(older, newer, CLOCK_ENTRIES_MAX)


cdef inline uint64_t lately_hlc(View view) except? 0:
    return view.clock.now_ms - <uint64_t>LATELY_MS << LOGICAL_BITS


cdef State stored_lately(View view, bytes key):
    """Return what this node has of a stored key, or None. What is not at hand is looked for only among the
    writes of the last minute. That waits for the disk if a flush has come in between."""
    cdef State state = view.coordinator.replica.known(key)
    cdef Store store = view.coordinator.replica.store
    cdef uint64_t floor_hlc = lately_hlc(view)
    cdef Row row
    cdef int answer
    if state is not None:
        return state
    try:
        while (answer := store.read_from(key, <uint32_t>len(key), floor_hlc, &row)) == PENDING:
            store.load()
    except StoreError:
        return None
    is_recent = answer == FOUND and row.hlc >= floor_hlc and view.clock.believes(row.hlc)
    return state_of(&row) if is_recent else None


cpdef Version version_of(bytes key, State state):
    """A State as a Version for replicas."""
    cdef Version version = Version.__new__(Version)
    cdef Row row
    version.key, version.value = key, record_of(state, &row)
    version.hlc, version.actor, version.tombstone = row.hlc, row.actor, row.tombstone
    version.expiry, version.annotation = row.expiry, row.annotation
    return version


def state_of_nothing():
    """The State of a key that no replica has."""
    return State()


cdef inline bint may_read_alone(Plan plan, int level) except -1:
    """Return whether a lease would let this node answer a read at this level. Raises BadLevel."""
    return 0 <= plan.mine < plan.readable and plan.need(level, False).leased


cdef inline bint is_only_replica(Plan plan) noexcept:
    return plan.count == plan.readable == 1 and plan.mine == 0


cdef inline bint has_shared_read(View view, bytes key) except -1:
    return view.execution is not None and not lacks_many(view) and view.execution.has_shared_read(key)


cdef inline bint lacks_many(View view) except -1:
    """Return whether the run will be repeated after a comparison. It costs less then to guess and compare the
    other keys, too, than to keep those that a lease or a shared read covers."""
    return len(view.wanted) - len(view.states) >= MANY_KEYS


cdef bint is_clock_past(View view, bytes key) except -1:
    """Return whether this node's clock is later than every acknowledged write of a stored key's partition."""
    cdef Coordinator coordinator = view.coordinator
    if coordinator is None or not view.clock.agreed:
        return False
    cdef Plan plan = coordinator.roster.plan_of(key)
    if plan is not view.stamped_plan and (is_only_replica(plan) or (
            may_read_alone(plan, view.level) and coordinator.leases.covers_clocks(plan, view.run_ms))) and (
            coordinator.env.store.greatest_hlc() <= view.clock.last):
        view.stamped_plan = plan
    return plan is view.stamped_plan
