"""Where a command gets the keys that it has not written itself.

A Source gives what this node can answer alone. What it cannot give is `wanted` in the ReadSet, and is read at
a quorum before the next run (reader.pyx).

    QuorumSource   for a command without a log. It gives States, and merges nothing that a log has staged
    LeaderSource   for a logged command. It gives encoded records: those that its leader has staged, or else
                   those of this node's replica, under the read lease or after a shared read or a comparison
                   (bulk_reader.pyx)

A script finds its keys one by one. So that it names many of them in one run, it goes on with guesses, which
are this node's records of keys that are not read yet. What came of such a run is thrown away.
"""

from contextlib import suppress

from cluster.atomic.command_state cimport COMPARED, GUESSED
from cluster.commits.leader cimport Entry
from cluster.errors import StoreError
from cluster.placement.keys cimport PREFIX_BYTES
from cluster.quorum.levels import BadLevel
from cluster.quorum.plan cimport Plan
from cluster.storage.store cimport FOUND, PENDING, Store
from cluster.versions.fields cimport Dot, below
from cluster.versions.head cimport is_head, is_spread
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.row cimport is_held, newest_in
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport merge, state_of, supersedes, unwritten
from cluster.versions.successor cimport succeeds
from cluster.versions.version cimport Version, version_from
from libc.stdint cimport uint32_t

from cluster.branches import reached

LATELY_MS = 60_000
cdef Py_ssize_t LONG_STRING_BYTES = 8 << 10, HELD_BYTES_MAX = 1 << 20
cdef Py_ssize_t MANY_KEYS = 1000
cdef Py_ssize_t CLOCK_ENTRIES_MAX = 1 << 16            # replicas prune the clocks, and a Source does not


cdef class Source:
    """Fills the ReadSet of one command from this node's replica. This base class finds no key there."""

    cdef int ask(self, int level, execution) except -1:
        """Where this node answers reads alone, what it has counts as read at this level."""
        self.level, self.execution = level, execution
        self.run_ms = self.coordinator.env.steady_ms()
        return 0

    cdef bint must_wait(self) except -1:
        """Return whether another log has staged one of the locked keys."""
        if self.locked is not None and self.coordinator.replica.staged_entries:
            for key in self.locked:
                if self.is_foreign(key):
                    return True
        return False

    cdef bint is_outdated(self) except -1:
        """Return whether the command has to read anew."""
        return self.reads.has_read_foreign

    cdef bint is_synchronous(self) noexcept:
        """Return whether the run waits for the disk itself, as a script does on a single node."""
        return self.overlay.has_run_script or (self.shared is not None and self.shared.synchronous)

    cdef int look_ahead(self, list keys) except -1:
        """Read these stored keys and the wanted ones, as far as this node can do that alone."""
        for key in list(self.reads.wanted):
            if key not in self.reads.states:
                self.look(key)
        if self.locked and 2 * len(self.locked) <= len(keys):
            keys = list(dict.fromkeys(keys))
        if len(keys) > 1:
            self.coordinator.prefetch_all(keys)
        for key in keys:
            if key not in self.reads.states and self.look(key) is None:
                self.reads.wanted[key] = True
        return 0

    cdef State look(self, key):
        """What this node has, if it answers reads of the key alone; else None. A command that writes
        needs the lock of a large collection."""
        cdef State state = self.own_state(key)
        if state is not None and self.coordinator.replica.staged_hlc(key):
            state = merge(self.staged_state(key) or state, state)
        if state is None or (state.head is not None and state.head.spread and self.locked
                             and key not in self.locked and not self.execution.lock_at_once(key)):
            return None
        self.clock.follow(state.seen.greatest().hlc)
        self.hold(key, state)
        return state

    cdef State own_state(self, key):
        """Return what this node's replica has of a stored key, or None unless that counts as read."""
        return None

    cdef bint is_covered(self, bytes key) except -1:
        """Return whether this node's replica has all that the run must see of a stored key, although that
        may not be in memory. Raises BadLevel."""
        return False

    cdef int hold(self, bytes key, State state, object request=None) except -1:
        """Keep what was read of a stored key for the next runs. A quorum gave it, if there is a `request`."""
        self.reads.states[key] = state
        return 0

    cdef State guess(self, bytes key):
        """Return what this node has of a stored key, which may be outdated, or None."""
        if self.is_synchronous():
            with suppress(StoreError):
                self.coordinator.replica.store.fetch_version(key)
        cdef State state = self.coordinator.replica.known(key)
        if state is not None and self.coordinator.replica.staged_hlc(key):     # as `look` shows it
            state = merge(self.staged_state(key) or state, state)
            if state.head is not None and state.head.spread:
                reached("a guess shows a staged large collection")
        return state

    cdef State staged_state(self, key):
        """Return what earlier commands of its log have staged of a stored key, or None."""
        self.note_foreign(key)
        return None

    cdef int note_foreign(self, key) except -1:
        if self.locked and self.is_foreign(key):
            self.reads.has_read_foreign |= self.is_in_scope(key)
        return 0

    cdef bint is_foreign(self, key) except -1:
        """Return whether a log that is not this command's has staged a stored key at this node."""
        return self.coordinator.replica.staged_hlc(key) != 0

    cdef bint is_in_scope(self, key) except -1:
        """Return whether a stored key lies with the locked ones. Those of other partitions get no lock."""
        roster = self.coordinator.roster
        return roster.scope_of(key) == roster.scope_of(next(iter(self.locked)))

    def want_used(self, bint was_long):
        """The last run has to be repeated. Without a log, all that it has used is in the ReadSet."""

    def count_unloaded(self):
        """Return for how many keys `catch_up` would have to wait for the disk, and ask for their blocks."""
        cdef Store store = self.coordinator.replica.store
        cdef Py_ssize_t count = 0
        cdef bytes key
        cdef Row row
        for key in self.reads.states if self.locked else ():
            with suppress(StoreError):
                count += key in self.locked and store.read_from(
                    key, <uint32_t>len(key), lately_hlc(self), &row) == PENDING
        return count

    def catch_up(self):
        """A plain SET takes no lock. What this node has stored of one while the command waited is seen, too:
        else the command would replace it under a newer dot."""
        cdef State read, own
        for key, read in self.reads.states.items():
            own = stored_lately(self, key) if self.locked and key in self.locked else None
            if own is not None and own.head is None and below(
                    read.seen.horizon if read.head is None else Dot(read.head.hlc, 0), own.seen.horizon):
                self.clock.follow(own.seen.hlc_max)
                self.reads.states[key] = merge(read, own)


cdef class QuorumSource(Source):
    """Gives a key only where a quorum would give the same (Coordinator.alone), or after a shared read."""

    cdef int ask(self, int level, execution) except -1:
        self.building = len(execution.keys) != 0
        return Source.ask(self, level, execution)

    cdef State own_state(self, key):
        cdef State state = self.coordinator.alone(key, self.level, self.building)
        if state is None and has_shared_read(self, key):
            state = self.coordinator.replica.known(key)
        return state

    cdef bint is_covered(self, bytes key) except -1:
        return self.execution.has_shared_read(key)


cdef class LeaderSource(Source):
    """Gives the writes that are staged in the command's log, on top of this node's replica."""

    cdef int ask(self, int level, execution) except -1:
        if not self.reads.states:
            self.reads.sweep_rounds = self.coordinator.sweeps.holds.rounds
        return Source.ask(self, level, execution)

    cdef bint must_wait(self) except -1:
        """It also waits while a flush is under way."""
        cdef bint is_any_staged = self.coordinator.replica.staged_entries != 0
        cdef bytes key
        if self.locked is None:
            return False
        if self.leader.flush is not None:
            return True
        for key in self.locked:
            if (is_any_staged and self.is_foreign(key)) or self.coordinator.sweeps.holds.is_held(key):
                return True
        return False

    cdef bint is_outdated(self) except -1:
        """That is so because of another log, a busy signal or a flush."""
        cdef ReadSet reads = self.reads
        if reads.has_read_foreign or reads.has_broken_filter or self.leader.flush is not None:
            return True
        holds = self.coordinator.sweeps.holds
        return holds.is_any_swept(reads.states, reads.sweep_rounds) or (
            reads.dropped is not None and holds.is_any_swept(reads.dropped, reads.sweep_rounds))

    cdef int find(self, bytes key, Row* row) except -1:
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
        self.reads.read_staged = self.reads.read_staged or set()
        self.reads.read_staged.add(key)
        row[0] = newer
        return FOUND

    cdef int read_own(self, bytes key, Row* row) except -1:
        """Return what this node has stored of a key, if its read lease covers that or a quorum has given the
        same; else PENDING. Nothing is stored during a run, so it is enough that the lease was valid when the
        run began."""
        cdef Coordinator coordinator = self.coordinator
        cdef int answer
        cdef bint is_covered
        try:
            is_covered = self.is_covered(key)
            if not (is_covered or (self.reads.dropped is not None and key in self.reads.dropped)):
                return PENDING
            while (answer := coordinator.replica.read(key, <uint32_t>len(key), row)) == PENDING:
                if not (self.reads.waits_for_disk or self.is_synchronous()):
                    return PENDING
                coordinator.replica.store.load()
        except (StoreError, BadLevel):     # a quorum is asked instead, which reports it
            return PENDING
        if not is_covered and (
                answer != FOUND or self.reads.dropped[key] != fingerprint(version_from(key, row))):
            return PENDING
        if answer == FOUND:
            if not self.clock.believes(newest_in(row)):
                return PENDING
            self.clock.follow(row.hlc)
        coordinator.reads.begun += 1
        return answer

    cdef State own_state(self, key):
        cdef Row row
        cdef int answer = self.read_own(key, &row)
        if answer == PENDING:
            return None
        if answer == FOUND and not self.is_replaced_by_staged(key, &row):
            return state_of(&row)
        return unwritten()

    cdef bint is_covered(self, bytes key) except -1:
        """It has by the read lease, as the only replica, by a comparison, or by a shared read
        (shared_reads.pyx)."""
        cdef Plan plan = self.coordinator.roster.plan_of(key)
        if self.reads.dropped is not None and self.reads.dropped.get(key) is COMPARED:
            return 0 <= plan.mine < plan.readable
        if lacks_many(self) and self.is_synchronous():
            return is_only_replica(plan)
        if may_read_alone(plan, self.level) and self.coordinator.leases.holder.covers(
                plan, key, len(key), self.run_ms):
            return True
        return is_only_replica(plan) or has_shared_read(self, key)

    cdef int hold(self, bytes key, State state, object request=None) except -1:
        """A leader keeps only a few long strings, and reads the others again from its own replica. It waits
        for the disk then, or no run would have them all. Without the lease that needs the quorum's `request`
        to compare with, and is tried once."""
        cdef ReadSet reads = self.reads
        cdef Sibling sibling
        cdef Py_ssize_t size = 0
        for sibling in state.siblings if state.head is None else ():
            size += len(sibling.value)
        if size > LONG_STRING_BYTES and (
                reads.held_bytes + size > HELD_BYTES_MAX or self.leader.is_window_full()):
            reads.dropped = reads.dropped or {}
            if self.is_covered(key) or (request is not None and key not in reads.dropped):
                if request is not None:
                    reads.dropped[key] = fingerprint(request)
                reads.waits_for_disk = True
                reads.wanted.pop(key, None)
                return 0
        reads.held_bytes += size
        reads.states[key] = state
        return 0

    cdef State guess(self, bytes key):
        """A script needs the items of a large collection to go on, so such a guess counts as read until
        `ReadSet.drop_guesses`."""
        cdef State state = Source.guess(self, key)
        if state is not None and state.head is not None and state.head.spread and self.is_synchronous() and (
                self.locked and (key in self.locked or self.execution.lock_at_once(key))):
            self.reads.states[key], self.reads.wanted[key] = state, GUESSED
        return state

    cdef int guess_record(self, bytes key, Row* row) except -1:
        """Do for a script what `guess` does, without decoding the record. Return PENDING where a State is
        needed."""
        cdef int answer
        replica = self.coordinator.replica
        if replica.staged_hlc(key):
            return PENDING
        try:
            while (answer := replica.read(key, <uint32_t>len(key), row)) == PENDING:
                replica.store.load()
        except StoreError:
            return PENDING
        if answer == FOUND and (
                is_held(row) or (is_head(row) and is_spread(row)) or not self.clock.believes(newest_in(row))):
            return PENDING
        return answer

    def want_used(self, bint was_long):
        """The last run has to be repeated. If it was long or has used many keys, it may have outlasted the
        lease under which it read some. So ask for those, too, or it would take one more run to name them."""
        cdef Overlay overlay = self.overlay
        if not was_long and len(overlay.valued) + len(overlay.written) + len(self.reads.wanted) < MANY_KEYS:
            return
        cdef dict dropped = self.reads.dropped or {}
        for key in overlay.valued:
            if key not in dropped:
                self.reads.wanted.setdefault(key, True)
        for key in overlay.written:
            if key not in dropped and len(<bytes>key) > PREFIX_BYTES:
                self.reads.want_stamp(key)

    cdef int find_original(self, bytes key, Row* row) except -1:
        """Return FOUND and the record that the run has read of a stored key before writing it, or ABSENT."""
        cdef State state = self.reads.states.get(key)
        cdef int answer
        if state is not None:
            return self.reads.lend(key, state, row)
        cdef Leader leader = self.leader_of(key)
        cdef Version staged = None if leader is None else leader.staged.get(key)
        if staged is not None:
            staged.lend(row)
            return FOUND
        while (answer := self.coordinator.replica.read(key, <uint32_t>len(key), row)) == PENDING:
            self.coordinator.replica.store.load()
        return answer

    cdef State staged_state(self, key):
        cdef Leader leader = self.leader_of(key)
        cdef State state = None if leader is None else leader.staged_state(key)
        if state is not None:
            self.reads.read_staged = self.reads.read_staged or set()
            self.reads.read_staged.add(key)
        self.note_foreign(key)
        return state

    cdef bint is_foreign(self, key) except -1:
        return self.coordinator.replica.staged_hlc(key, self.leader.log.is_local) != 0

    cdef bint is_in_scope(self, key) except -1:
        return Source.is_in_scope(self, key) if self.entries is None else self.leader_of(key) is not None

    cdef bint is_replaced_by_staged(self, bytes key, const Row* stored) except -1:
        """Return whether a staged head has all of a stored one, which then need not be decoded."""
        cdef Leader leader = self.leader_of(key) if self.coordinator.replica.staged_hlc(key) else None
        cdef Version staged = None if leader is None else leader.staged.get(key)
        cdef Row row
        if staged is None:
            return False
        staged.lend(&row)
        return is_head(&row) and replaces(&row, stored)

    cdef Leader leader_of(self, bytes key):
        """Return the Leader whose staged writes the command sees of a stored key, or None."""
        if self.entries is None:
            return self.leader
        cdef Entry entry = self.entries.get(self.coordinator.roster.plan_of(key).partition)
        return None if entry is None else entry.leader

    cdef bint is_clock_past(self, bytes key) except -1:
        """Return whether this node's clock is later than all acknowledged writes of a key's partition."""
        cdef Coordinator coordinator = self.coordinator
        if not self.clock.agreed:
            return False
        cdef Plan plan = coordinator.roster.plan_of(key)
        if plan is not self.overlay.stamped_plan and (is_only_replica(plan) or (
                may_read_alone(plan, self.level)
                and coordinator.leases.holder.covers_clocks(plan, self.run_ms))):
            if coordinator.env.store.greatest_hlc() <= self.clock.last:
                self.overlay.stamped_plan = plan
        return plan is self.overlay.stamped_plan


cdef tuple fingerprint(record):
    """Return what tells a Version, or the result of a read, from other records of its key."""
    return record.hlc, record.actor, record.expiry_word, record.tombstone, hash(record.value)


cdef bint replaces(const Row* newer, const Row* older) except -1:
    """Return whether the merge of two records is certainly the first."""
    if not newer.actor & 1:
        return newer.hlc > older.hlc
    if is_head(newer):
        return is_head(older) and succeeds(older, newer, 0)
    return supersedes(older, newer, CLOCK_ENTRIES_MAX)


cdef inline uint64_t lately_hlc(Source source) except? 0:
    return source.clock.now_ms - <uint64_t>LATELY_MS << LOGICAL_BITS


cdef State stored_lately(Source source, bytes key):
    """Return what this node has of a stored key, or None. What is not at hand is looked for only among the
    writes of the last minute. That waits for the disk if a flush has come in between."""
    cdef State state = source.coordinator.replica.known(key)
    cdef Store store = source.coordinator.replica.store
    cdef uint64_t floor_hlc = lately_hlc(source)
    cdef Row row
    cdef int answer
    if state is not None:
        return state
    try:
        while (answer := store.read_from(key, <uint32_t>len(key), floor_hlc, &row)) == PENDING:
            store.load()
    except StoreError:
        return None
    is_recent = answer == FOUND and row.hlc >= floor_hlc and source.clock.believes(row.hlc)
    return state_of(&row) if is_recent else None


cdef inline bint may_read_alone(Plan plan, int level) except -1:
    """Return whether a lease would let this node answer a read at this level. Raises BadLevel."""
    return 0 <= plan.mine < plan.readable and plan.need(level, False).leased


cdef inline bint is_only_replica(Plan plan) noexcept:
    return plan.count == plan.readable == 1 and plan.mine == 0


cdef inline bint has_shared_read(Source source, bytes key) except -1:
    return source.execution is not None and not lacks_many(source) and source.execution.has_shared_read(key)


cdef inline bint lacks_many(Source source) except -1:
    """Return whether the run will be repeated after a comparison. It costs less then to guess and compare the
    other keys, too, than to keep those that a lease or a shared read covers."""
    return len(source.reads.wanted) - len(source.reads.states) >= MANY_KEYS
