"""What a command sees while it runs at its coordinator: the merged states of its keys, and its own
writes on top. Nothing leaves before the command has ended, so it may be run again from the start.

A View is one command, transaction or batch. Handlers see it through keyspace_view.pyx. It turns their writes
into versions, and its state is divided by how long it lasts. A key is looked for

    1. in the Overlay, which has the writes of the present run (command_state.pyx)
    2. in the ReadSet, which outlives a run (command_state.pyx)
    3. at the Source, which gives what this node can answer alone (sources.pyx)
    4. at a quorum, before the next run (reader.pyx)

`find` gives the encoded record, and `state` the same as a State. Neither gives a key that a transaction
across slots holds: the run ends as if the key had to be read, and its Execution waits (mark_waits.py).

What a command writes is

    causal  after it has seen the value (INCR, APPEND, SET with GET or NX, GETDEL): it replaces just
            what it has read; something concurrent stays beside it as a sibling. Where it has read several
            siblings it builds on the one that GET shows; the others are `overruled`, for the journal.
            Numbers that were added to have the siblings' additions in them already (versions/count.pyx).
    blind   without (SET, MSET, DEL): it replaces everything older

and EXPIRE annotates the version it saw (versions.annotate). Dots are given at once, from a clock
that has seen everything that was read, so later commands of a transaction see the earlier ones.
"""

cimport cython
from cluster.atomic import write_limit
from cluster.atomic.command_state cimport version_of
from cluster.atomic.sources cimport QuorumSource
from cluster.commits.leader cimport VERSION_BYTES
from cluster.errors import NeedsDisk, StoreError
from cluster.quorum.levels import ALL
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.causal import observe, observe_annotations, observe_state
from cluster.versions.expiry cimport expiry_from, is_mark, lane_in
from cluster.versions.head cimport exists, items_in, packed_bytes
from cluster.versions.joining import over_text
from cluster.versions.sibling cimport Sibling, make_sibling
from cluster.versions.state import overruled
from cluster.versions.state cimport annotate as annotated, blind, count_on, put, state_of_head, winner
from cluster.versions.value_types import TYPES
from cluster.versions.writers import UNLOGGED_NAME_BIT

from cluster.branches import reached

PACKED_ITEMS_MAX, PACKED_BYTES_MAX = 64, 16 << 10      # of a head
cdef bytes PACKED_TAGS = b"".join([each.tag for each in TYPES if each.stays_packed])
cdef Py_ssize_t UNCHECKED_BYTES_MAX = write_limit.BYTES_MIN // 2
FLUSH_NOT_LOGGED = ("ERR on a cluster a script can flush only the whole database that it runs in, at write "
                    "level QUORUM or above")
cdef uint64_t unlogged_name_bit = UNLOGGED_NAME_BIT


@cython.freelist(256)
cdef class View:
    """That of a command without a log. LoggedView (logged_view.pyx) adds what an entry of a log needs."""

    def __init__(self, clock, actor, pair_bytes_max, siblings_max):
        """Make a View without a cluster, which sees only what is put into its ReadSet."""
        self.prepare(Source(), None, clock, None)
        self.actor, self.collection_actor = actor, actor ^ unlogged_name_bit
        self.pair_bytes_max, self.siblings_max = pair_bytes_max, siblings_max
        self.begin()

    cdef int prepare(self, Source source, Coordinator coordinator, Clock clock, dict locked) except -1:
        self.source = source
        self.overlay = source.overlay = Overlay.__new__(Overlay)
        self.reads = source.reads = ReadSet.__new__(ReadSet)
        self.coordinator = source.coordinator = coordinator
        self.clock = source.clock = clock
        self.locked = source.locked = locked
        source.whole = True
        return 0

    @property
    def large(self):
        """Its LargeCollections (large.pyx); most commands meet none."""
        if self.used is None:
            self.used = self.large_class(self)
        return self.used

    @property
    def reads_all(self):
        return self.source.level == ALL

    # -- the runs of a command ----------------------------------------------------------------

    cdef int ask(self, int level, execution) except -1:
        """The command has its keys, and begins to read at this level."""
        self.execution = execution
        return self.source.ask(level, execution)

    cpdef int begin(self) except -1:
        """Before each run: what an earlier one wrote is forgotten."""
        if self.has_begun:
            self.overlay = self.source.overlay = Overlay.__new__(Overlay)
        self.has_begun = True
        if self.execution is not None:
            self.source.run_ms = self.coordinator.env.steady_ms()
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
        if self.overlay.overruled is None:
            self.reads.states.clear()
            self.overlay.written.clear()
            self.reads.encoded = None
            self.overlay.valued.clear()
        return 0

    cdef int close(self) except -1:
        """Nothing runs any more. Without cycles its memory is free at once, and warm for the next command."""
        if self.used is not None:
            self.used.close()
        self.used = self.execution = self.source.execution = None
        return 0

    def drop_guesses(self):
        """A run has ended. The large collections that it has guessed are read before any is loaded."""
        if self.reads.drop_guesses() and self.used is not None:
            self.used.stop_loading()

    def forget(self, key):
        """A stored key is to be read anew, if the next run asks for it."""
        self.reads.forget(key)
        if self.used is not None:
            self.used.forget(key)

    def forget_read(self):
        """All is to be read anew."""
        self.reads.forget_all()
        if self.used is not None:
            self.used.forget_read()

    # -- reading ------------------------------------------------------------------------------

    cdef int find(self, bytes key, Row* row) except -1:
        """Return FOUND and the record of a stored key, own writes included, or ABSENT; PENDING until
        it is read."""
        written = self.overlay.written.get(key)
        if type(written) is not Version:
            return self.find_decoded(key, row)
        (<Version>written).lend(row)
        return FOUND

    cdef int find_decoded(self, bytes key, Row* row) except -1:
        """`find` by way of the key's State."""
        try:
            return self.reads.lend(key, self.state(key), row)
        except NeedsDisk:
            return PENDING

    cpdef State state(self, key):
        """The State of a stored key, own writes included. Raises NeedsDisk until it is read."""
        cdef Overlay overlay = self.overlay
        cdef State state = overlay.written_state(key)
        cdef bint is_own = state is not None
        cdef uint64_t lane
        if state is None and overlay.flush_record is not None and overlay.has_flushed(<bytes>key):
            state = blind(overlay.flush_record.hlc, overlay.flush_record.actor, b"", True)
        if state is None:
            state = self.reads.states.get(key)
        if state is None:
            state = self.source.look(key)
        if state is None:
            self.reads.wanted[key] = True
            state = self.source.guess(key) if self.reads.may_guess else None
        if state is None:
            raise NeedsDisk
        if not is_own and not overlay.passes_marks and (lane := lane_of(state)):
            self.meet_mark(key, lane)
        self.note_shown(key, state, is_own)
        return state

    cdef State inspect(self, key):
        """`state` for a command that shows a key's type, deadline or version."""
        return self.state(key)

    cdef bint has_read(self, bytes key) except -1:
        return key in self.overlay.valued or key in self.reads.states

    cdef int meet_mark(self, bytes key, uint64_t lane) except -1:
        """Raise NeedsDisk, unless the task may see a held key. A guess may show a mark that is gone."""
        if self.execution is None or self.execution.task.may_pass_marks(key):
            return 0
        if not self.reads.is_guess(key):
            self.overlay.held_key, self.overlay.held_lane = key, lane
        raise NeedsDisk

    # -- writing ------------------------------------------------------------------------------

    cdef int overwrite(self, bytes key, bytes value, bint tombstone, uint64_t deadline_ms,
                       bint adds) except -1:
        """Write a causal or a blind version, by what the run has seen of the key."""
        cdef Version version = Version.__new__(Version)
        cdef State state
        version.key, version.value, version.tombstone = key, value, tombstone
        version.expiry.word = deadline_ms
        has_value = self.overlay.valued.get(key)
        if has_value is None or (tombstone and not has_value):     # DEL itself looks whether the key exists
            self.note_overwrite(key)
            version.hlc, version.actor = self.stamp_blind(key), self.actor
            self.write_record(version)
        elif self.is_rewritten(version, adds and has_value):
            self.write_record(version)
        elif has_value:
            self.replace(key, value, tombstone, deadline_ms, adds)
        else:
            state = self.state(key)
            self.put_over(key, state, self.replaced_in(key, state), value, tombstone, deadline_ms, b"")
        return 0

    cpdef State put_blind(self, key, bytes value, bint tombstone=False, uint64_t deadline_ms=0):
        self.note_overwrite(key)
        cdef State state = blind(self.stamp_blind(key), self.actor, value, tombstone, deadline_ms)
        self.overlay.written[key] = state
        return state

    cpdef State put_causal(self, key, Context context, bytes value, bint tombstone=False,
                           uint64_t deadline_ms=0, bytes count=b""):
        """A version that replaces what `context` covers; the new State."""
        return self.put_over(key, self.state(key), context, value, tombstone, deadline_ms, count)

    cdef State put_over(self, key, State state, Context context, bytes value, bint tombstone,
                        uint64_t deadline_ms, bytes count):
        self.count_written(len(<bytes>key) + len(value) + VERSION_BYTES)
        if context is not state.seen:
            observe_state(self.clock, state)
            observe(self.clock, context)
        written = put(state, context, self.stamp_above(state), self.actor | 1, value, tombstone,
                      deadline_ms, self.siblings_max, count)
        self.overlay.written[key] = written
        return written

    cpdef State replace(self, key, bytes value, bint tombstone=False, uint64_t deadline_ms=0,
                        bint adds=False):
        """A version that was made from the one that GET shows, in place of all that is there."""
        cdef State state = self.state(key)
        cdef uint64_t now_ms = self.clock.now_ms
        cdef Context context = self.replaced_in(key, state)
        self.overlay.builds_on_value = True
        if len(state.siblings) > 1:
            self.overlay.overruled = (self.overlay.overruled or []) + [
                (key, one) for one in overruled(state, now_ms) if context.covers(one.hlc, one.actor)]
        return self.put_over(key, state, context, value, tombstone, deadline_ms,
                             count_on(state, value, self.actor | 1, now_ms) if adds else b"")

    cdef Context replaced_in(self, key, State state):
        """Return what a new version replaces of a key."""
        if state.head is not None:         # it has replaced all older strings, which a replica may still have
            reached("a string follows a collection")
            return blind(state.head.hlc, 0, b"").seen
        return state.seen

    cpdef annotate(self, key, uint64_t hlc, uint64_t actor, uint64_t deadline_ms):
        """Give the version with this dot another deadline, whoever gave it the one that it has.

        One of this command's own is no other's to replace: it is written with that deadline. `states`
        alone cannot tell, since a long string is not kept there (LeaderSource.hold)."""
        cdef State state = self.state(key), read = self.reads.states.get(key)
        cdef Sibling own = winner(state)
        if key not in self.overlay.written or (read is not None and read.covers(hlc, actor)) or (
                own.annotation) or (actor & 1 and len(state.siblings) > 1):
            observe_annotations(self.clock, state)
            self.overlay.written[key] = annotated(state, hlc, actor, deadline_ms, self.clock.stamp())
        elif actor & 1:
            self.overlay.written[key] = timed = State.__new__(State)
            (<State>timed).seen = state.seen
            (<State>timed).siblings = make_sibling(
                hlc, actor, own.value, False, expiry_from(deadline_ms), 0, own.count),
        else:
            self.overlay.written[key] = blind(hlc, actor, own.value, False, deadline_ms)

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
            self.overlay.written[key] = state_of_head(head)
        return 0

    cdef int write_record(self, Version version) except -1:
        """Put a record into the overlay. It has to replace or contain what `find` gives for its key."""
        self.count_written(len(version.key) + len(version.value) + VERSION_BYTES)
        self.overlay.written[version.key] = version
        return 0

    cdef int count_written(self, Py_ssize_t size) except -1:
        """Count bytes that the run is about to write, and raise StoreError once it is past the limit, so that
        it neither goes on for long nor fills the memory. A write may replace an earlier one, so the overlay
        is added up now and then."""
        cdef Overlay overlay = self.overlay
        overlay.counted_bytes += size
        if overlay.counted_bytes % UNCHECKED_BYTES_MAX < size and not overlay.is_too_large:
            overlay.is_too_large = size + self.written_bytes() > self.write_bytes_max()
        if overlay.is_too_large:
            raise StoreError(write_limit.TOO_LARGE)
        return 0

    def write_bytes_max(self):
        """Return the limit on the run's entry."""
        if self.execution is not None and self.execution.task.ends_transaction():
            return write_limit.ENTRY_BYTES_MAX
        return write_limit.BYTES_MAX

    cpdef Py_ssize_t written_bytes(self) except -1:
        """Return at most the size of the entry that the run's writes would become."""
        return (0 if self.used is None else self.used.bytes_written()) + self.overlay.size()

    cdef uint64_t stamp(self) except 0:
        """Return a new timestamp. Raises StoreError until the nodes agree on the time."""
        return self.clock.tick() if self.clock.agreed else self.clock.stamp()

    cdef uint64_t stamp_above(self, State state) except 0:
        """A timestamp later than all that is there. Raises StoreError where clocks do not allow one."""
        if not self.clock.agreed or state.seen.greatest().hlc > self.clock.last:
            observe_state(self.clock, state)
        return self.clock.tick()

    cpdef list changes(self):
        """What there is to write, as Versions."""
        cdef list versions = [] if self.overlay.flush_record is None else [self.overlay.flush_record]
        cdef Version version
        cdef bytes key
        for key, written in self.overlay.written.items():
            version = written if type(written) is Version else version_of(key, written)
            versions.append(version)
            self.note_change(version, versions)
        return versions if self.used is None else versions + self.used.versions()

    cpdef settle(self, changes):
        """The writes have ended, as these: contexts of blind ones are known now."""
        cdef Overlay overlay = self.overlay
        if overlay.late is not None:
            for late in overlay.late:
                late.settle({key: overlay.written_state(key) for key in list(overlay.written)}, changes)

    # -- what a log adds to -------------------------------------------------------------------

    cdef int flush(self, bytes key) except -1:
        """Delete all keys of the whole database whose empty key this is. Raises StoreError."""
        raise StoreError(FLUSH_NOT_LOGGED)

    def expect_unnamed_keys(self):
        """A script begins that may use other keys than those which it names."""

    def commit_seen(self, key):
        """Read a stored key, and see to it that a later leader shows no older value. Raises NeedsDisk."""
        self.state(key)

    cdef uint64_t stamp_blind(self, bytes key) except 0:
        """Return the timestamp for a blind write of a stored key."""
        return self.stamp()

    cdef bint is_rewritten(self, Version version, bint adds) except -1:
        """Make a causal record of a Version without decoding what is there, or return False."""
        return False

    cdef int note_shown(self, key, State state, bint is_own) except -1:
        """The run is shown this State of a stored key. It `is_own` if the run has written it."""
        return 0

    cdef int note_overwrite(self, bytes key) except -1:
        """A stored key is about to be replaced whole."""
        return 0

    cdef int note_change(self, Version version, list versions) except -1:
        """This is the last of the `versions` to be written so far. More may be added for it."""
        return 0


cdef View unlogged_view(Coordinator coordinator, dict locked):
    """Return the View of a command without a log. The caller sets its limits and `large_class`."""
    cdef View view = View.__new__(View)
    view.prepare(QuorumSource.__new__(QuorumSource), coordinator, coordinator.clock, locked)
    view.actor = coordinator.roster.actor
    view.collection_actor = view.actor ^ unlogged_name_bit
    return view


cdef inline uint64_t lane_of(State state) except? 0:
    """Return the lane of the transaction that holds a key, or 0."""
    for sibling in state.siblings:
        if is_mark((<Sibling>sibling).expiry):
            return lane_in((<Sibling>sibling).expiry)
    return 0
