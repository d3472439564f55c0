"""The View of a command whose writes become an entry of a commit log.

An entry is never stamped again, and plain writes of the same keys go around the log. So a logged run notes
what it has looked at (`Overlay.valued`), and which unsettled plain writes it was shown (seen_writes.pyx). It
is enough to have looked at a key (SETNX, EXISTS, WATCH) for its write to be causal: replicas can then tell
that the command has missed a plain SET, which is stamped again (storage/replica.pyx).

Its Source is a LeaderSource, so `find` decodes nothing unless versions have to be merged.
"""

from cluster.atomic.command_state cimport Overlay
from cluster.atomic.sources cimport LeaderSource
from cluster.atomic.view import FLUSH_NOT_LOGGED
from cluster.bus.key_filter cimport filter_of
from cluster.bus.work cimport FILTERED, Work
from cluster.errors import StoreError
from cluster.placement.keys cimport DATABASE_AT, RECEIPTS, WHOLE, unit_of
from cluster.quorum.plan cimport Plan
from cluster.settling.settled cimport EXTRA_MS, SEEN_MS, is_plain_actor, needs_settling
from cluster.storage.flush_records cimport flush_key
from cluster.storage.missed_writes cimport horizon_in, missed_in, missed_range, with_write_kept
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.context cimport Context
from cluster.versions.fields cimport Dot
from cluster.versions.head cimport is_head
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.rewriting cimport rewrite
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR, Row, is_held
from cluster.versions.sibling cimport Sibling, Unwrapped
from cluster.versions.state cimport State, take_shown, winner
from cluster.versions.version cimport Version
from cluster.versions.writers import LOCAL_NAME_BIT
from libc.stdint cimport uint8_t, uint64_t

cdef uint64_t local_name_bit = LOCAL_NAME_BIT


cdef View logged_view(Coordinator coordinator, dict locked, Leader leader):
    """Return the View of a command at this leader. The caller sets its limits and `large_class`."""
    cdef View view = LoggedView.__new__(LoggedView)
    cdef LeaderSource source = LeaderSource.__new__(LeaderSource)
    view.prepare(source, coordinator, coordinator.clock, locked)
    view.leader = source.leader = leader
    if leader.log.is_local:
        view.actor = (coordinator.roster.actor | LOCAL_LOG_ACTOR) ^ local_name_bit
    else:
        view.actor = coordinator.roster.actor | LOG_ACTOR
    view.collection_actor = view.actor
    return view


cdef class LoggedView(View):
    """It has no fields of its own, and so shares the free list of its base class."""

    # -- reading ------------------------------------------------------------------------------

    cdef int find(self, bytes key, Row* row) except -1:
        """A guess does not count as a look at the key, so that deleting it decodes nothing either."""
        cdef LeaderSource source = <LeaderSource>self.source
        cdef Overlay overlay = self.overlay
        cdef int answer = FOUND
        written = overlay.written.get(key)
        if type(written) is Version:
            (<Version>written).lend(row)
        elif written is not None or key in self.reads.states or overlay.has_flushed(key):
            return self.find_decoded(key, row)
        else:
            answer = source.find(key, row)
            if answer == PENDING and self.reads.may_guess and source.is_synchronous() and (
                    (answer := source.guess_record(key, row)) != PENDING):
                self.note_use(key)
                self.reads.wanted[key] = True
                return answer
            if answer == PENDING or (answer == FOUND and is_held(row) and not overlay.passes_marks):
                return self.find_decoded(key, row)
            self.note_read(key, row.hlc if answer == FOUND else 0, row.actor if answer == FOUND else 0)
        overlay.valued.setdefault(key, False)
        return answer

    cdef State inspect(self, key):
        """A key's type, deadline and version count as its value, since a missed SET may have changed them."""
        cdef State state = self.state(key)
        self.overlay.valued[key] = True
        return state

    cdef int note_shown(self, key, State state, bint is_own) except -1:
        cdef Sibling shown
        self.overlay.valued.setdefault(key, False)
        if not is_own:
            shown = winner(state)
            self.note_read(key, 0 if shown is None else shown.hlc, 0 if shown is None else shown.actor)
        return 0

    cdef int note_read(self, bytes key, uint64_t hlc, uint64_t actor) except -1:
        """A logged run is shown the version of a stored key with this dot; hlc 0 if there is none."""
        cdef Coordinator coordinator = self.coordinator
        self.note_use(key)
        if not hlc or not is_plain_actor(actor):
            return 0
        if (self.leader.log.is_local or not needs_settling(key)) and (
                hlc == coordinator.replica.swept_hlc[<uint8_t>key[DATABASE_AT]]
                or not needs_receipt(self, hlc)):
            return 0
        if coordinator.settled.has_write(coordinator.roster.plan_of(key).partition, key, len(key), hlc, actor,
                                         True) or coordinator.replica.staged_hlc(key) == hlc:
            return 0
        self.overlay.seen_writes = self.overlay.seen_writes or {}
        self.overlay.seen_writes[key] = hlc, actor
        return 0

    cdef void note_use(self, bytes key) noexcept:
        """A logged run reads or overwrites a stored key. Only a script writes keys that it has not named."""
        if not self.source.is_synchronous() or <uint8_t>key[DATABASE_AT] == RECEIPTS:
            return
        if is_filtered(self) and filter_of(key, len(key)) & ~self.coordinator.roster.work.keys:
            leave_filter(self)

    def expect_unnamed_keys(self):
        if is_filtered(self):
            leave_filter(self)

    def meets_plain_writes(self):
        """Return whether the locked keys of a logged command may also be written around its log."""
        cdef bytes key = next(iter(self.locked))
        return has_plain_writes(self.leader.plan, <uint8_t>key[DATABASE_AT])

    # -- writing ------------------------------------------------------------------------------

    cpdef State put_causal(self, key, Context context, bytes value, bint tombstone=False,
                           uint64_t deadline_ms=0, bytes count=b""):
        cdef State state = self.put_over(key, self.state(key), context, value, tombstone, deadline_ms, count)
        self.overlay.written[key] = state = with_write_kept(state)
        return state

    cdef Context replaced_in(self, key, State state):
        """That is all, but for a plain SET that an earlier command has missed and whose client may still
        wait. As long as that stays a sibling, each replica that gets it declines it, whichever of them has
        led the log meanwhile, and it is stamped again."""
        if state.head is not None or len(state.siblings) < 2 or self.siblings_max < 2:
            return View.replaced_in(self, key, state)
        cdef Sibling newest = state.siblings[0], missed = missed_in(state)
        cdef uint64_t timeout_ms = self.coordinator.defaults.write_timeout_ms
        if missed is None or not newest.actor & (LOG_ACTOR | LOCAL_LOG_ACTOR) or (
                (missed.hlc >> LOGICAL_BITS) + timeout_ms < self.clock.now_ms):
            return state.seen
        return Context((missed.hlc - 1, 0), state.seen.clock, state.seen.cloud)

    cdef bint is_rewritten(self, Version version, bint adds) except -1:
        cdef Row there
        cdef int answer = self.find(version.key, &there)
        version.hlc, version.actor = self.stamp(), self.actor | 1
        return answer != PENDING and rewrite(version, &there if answer == FOUND else NULL, adds,
                                             self.clock.now_ms)

    cdef int note_overwrite(self, bytes key) except -1:
        """Unless the run has looked at the key, a plain write that it has missed may count as the earlier."""
        cdef Overlay overlay = self.overlay
        if <uint8_t>key[DATABASE_AT] < WHOLE and key not in overlay.valued:
            overlay.overwritten = overlay.overwritten or set()
            overlay.overwritten.add(key)
        return 0

    cdef uint64_t stamp_blind(self, bytes key) except 0:
        """An entry of a log is never stamped again, so it has to be later than all that the key has. The key
        is read only where the clock alone does not prove that."""
        cdef LeaderSource source = <LeaderSource>self.source
        cdef Overlay overlay = self.overlay
        cdef State state
        self.note_use(key)
        if not overlay.has_flushed(key) and (key in self.reads.states or not (
                source.is_clock_past(key) or key in overlay.valued)) and key not in overlay.written:
            state = self.reads.states.get(key) or source.look(key)
            if state is None:
                self.reads.want_stamp(key)
            else:
                self.stamp_above(state)
        return self.stamp()

    def commit_seen(self, key):
        """Put the plain write that a stored key shows into the log, unless repair has proved that all
        replicas have it. It may still be under way, and the next leader must not show an older value."""
        cdef State state = self.state(key)
        cdef Sibling shown = winner(state)
        if shown is not None and not (
                shown.actor & (1 | LOG_ACTOR | LOCAL_LOG_ACTOR)
                or shown.hlc < self.coordinator.replica.verified[
                    self.coordinator.roster.plan_of(key).partition]):
            self.overlay.written[key] = state

    cdef int flush(self, bytes key) except -1:
        """From here on the run sees each key of the database as a replica will after its sweep: deleted with
        the dot of the flush."""
        cdef int database = <uint8_t>key[DATABASE_AT]
        if not may_log_flush(self) or (
                database < WHOLE or not self.locked or unit_of(key) != unit_of(next(iter(self.locked)))):
            raise StoreError(FLUSH_NOT_LOGGED)
        self.clock.follow(self.coordinator.env.store.greatest_hlc())
        cdef Version record = Version(flush_key(key), self.stamp_blind(key), self.actor, tombstone=True)
        self.overlay.flush(database, record)
        if self.used is not None:
            self.used.begin()
        return self.write_record(record.under(key))        # a run with an effect has written a key

    cdef int note_change(self, Version version, list versions) except -1:
        self.coordinator.sweeps.holds.note_write(version.key)
        if has_plain_writes(self.leader.plan, <uint8_t>version.key[DATABASE_AT]):
            add_missed_range(self, version, versions)
        return 0


cdef inline bint is_filtered(View view) noexcept:
    """Return whether a busy signal would promise that a View's run keeps to some keys."""
    cdef Work work = view.coordinator.roster.work
    return work.is_running and work.flags & FILTERED != 0


cdef void leave_filter(View view) noexcept:
    view.reads.leaves_filter = True
    view.reads.has_broken_filter = not view.coordinator.roster.work.drop_filter()


cdef bint may_log_flush(View view) except -1:
    """Return whether a View's log takes a flush. For a command that is not in a script, the client's node has
    looked at the level."""
    cdef Leader leader = view.leader
    return not leader.log.is_local and (
        not view.source.is_synchronous() or view.coordinator.roster.has_one_log(leader.plan, leader.level))


cdef inline bint has_plain_writes(Plan plan, int database) noexcept:
    """Return whether writes of a physical database may go around its log at a level that takes one."""
    return database < WHOLE or (database < RECEIPTS and plan.near != plan.everywhere)


cdef inline bint needs_receipt(View view, uint64_t hlc) except -1:
    """Return whether a plain write is so young that the log may still be asked about it."""
    cdef uint64_t end_ms = (hlc >> LOGICAL_BITS) + SEEN_MS + 2 * view.clock.drift_ms_max
    cdef uint64_t now_ms = view.clock.now_ms
    return now_ms <= end_ms or (now_ms <= end_ms + EXTRA_MS and (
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
    has_value = view.overlay.valued.get(key)
    if has_value is None or (view.overlay.overwritten is not None and key in view.overlay.overwritten):
        return 0
    if (<LeaderSource>view.source).find_original(key, &row) == FOUND:
        if version.tombstone and not (has_value or is_head(&row)) and take_shown(&row, now_ms, &string):
            return 0
        before = horizon_in(&row)
    if before.hlc < after_hlc:
        versions.append(missed_range(key, before, after_hlc, Dot(view.stamp(), view.actor), now_ms))
    return 0
