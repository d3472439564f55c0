"""What a command sees while it runs at its coordinator: the merged states of its keys, and its own
writes on top. Nothing leaves before the command has ended, so it may be run again from the start.

A View is one command (or one transaction); a KeyspaceView is one database of it, with the doors that
storage/database.py declares, so that the same handlers run on one node and on a cluster.

What a command writes is

    causal  after it has seen the value (INCR, APPEND, SET with GET or NX, GETDEL): it replaces just
            what it has read; something concurrent stays beside it as a sibling. Where it has read several
            siblings it builds on the one that GET shows; the others are `overruled`, for the journal.
            Numbers that were added to have the siblings' additions in them already (versions/count.pyx).
    blind   without (SET, MSET, DEL): it replaces everything older

and EXPIRE annotates the version it saw (versions.annotate). Dots are given at once, from a clock
that has seen everything that was read, so later commands of a transaction see the earlier ones.
"""

from functools import partial

from cluster.atomic.known import Known
from cluster.atomic.leaves import PACKED_BYTES_MAX, PACKED_ITEMS_MAX, Leaves
from cluster.collections.collection cimport Collection
from cluster.collections.expiring_hash import ExpiringHash, StoredHash, copy_summary
from cluster.collections.hash import Hash
from cluster.errors import NeedsDisk, StoreError, WrongType
from cluster.placement.keys import named_in
from cluster.placement.keys cimport KEY_BYTES_MAX, is_leaf, stored_key
from cluster.quorum.levels import ALL
from cluster.storage.limits import LENGTH_MAX
from cluster.storage.limits cimport check_pair
from cluster.versions.causal import LateContext, observe, observe_annotations, observe_state
from cluster.versions.head import EVERYBODY, has_fields_ended, is_field_due, key_deadline_ms, summary_of
from cluster.versions.head cimport exists, items_in, live_items, packed_bytes
from cluster.versions.joining import dead_at, over_text, under, with_summary
from cluster.versions.joining cimport change, delete, expire
from cluster.versions.sibling cimport Sibling
from cluster.versions.state import overruled, parse_context
from cluster.versions.state cimport (
    annotate, blind, count_on, live, merge, put, state_of_head, to_record, winner)
from cluster.versions.summary cimport may_have_summary
from cluster.versions.version cimport Version

# An actor's causal version covers all its earlier ones. Commands of different logs, or of none, do not see
# what the others have staged, so each kind writes as an actor of its own: the top bits of the generation.
cdef uint64_t LOG_ACTOR = <uint64_t>1 << 31, LOCAL_LOG_ACTOR = <uint64_t>1 << 30

TYPES = {"h": "hash", "s": "set", "z": "zset", "l": "list", "x": "stream"}


cdef class Seen:
    """A live record as handlers know it (database.Record). `items()` gives those of a collection."""

    cdef readonly bytes value
    cdef readonly uint64_t deadline_ms, hlc, actor, annotation
    cdef readonly Head head
    cdef readonly object items

    @property
    def type(self):
        return "string" if self.head is None else TYPES[chr(self.head.tag)]


cdef Seen record_of(State state, items):
    cdef Sibling sibling = winner(state)
    cdef Seen record = Seen.__new__(Seen)
    record.value, record.deadline_ms, record.head = sibling.value, deadline_of(state), state.head
    record.hlc, record.actor, record.annotation = sibling.hlc, sibling.actor, sibling.annotation
    record.items = items
    return record


cdef class View:
    """`states`: stored key -> State, as the quorum read gave it; `wanted`: what is still to be read.

    `copies` and `wanted_copies` are the same for what each single replica has (causal.Copy). `guessing` is a
    Replica whose States are gone on with until their keys are read: so a script that finds its keys one by
    one names many of them in one run. What came of that run is thrown away. `known` and `locked` are those of
    leaves.Leaves. With a `leader` the command also sees what that has staged."""

    def __init__(self, clock, actor, pair_bytes_max, siblings_max, known=None, locked=None,
                 Leader leader=None):
        self.prepare(clock, actor, leader)
        self.pair_bytes_max, self.siblings_max = pair_bytes_max, siblings_max
        self.known, self.locked = known, locked

    cdef int prepare(self, Clock clock, uint64_t actor, Leader leader) except -1:
        self.clock, self.actor, self.leader, self.whole = clock, actor, leader, True
        if leader is not None:
            self.actor |= LOCAL_LOG_ACTOR if leader.log.is_local else LOG_ACTOR
        self.states, self.wanted, self.alone = {}, {}, {}        # (dicts in place of sets keep their order)
        self.written, self.valued = {}, {}
        return 0

    @property
    def follows(self):
        """{leaf: its head}: both have to come from the same replicas."""
        if self.heads is None:
            self.heads = {}
        return self.heads

    @property
    def leaves(self):
        """Those of large collections; most commands meet none."""
        if self.used is None:
            self.used = Leaves(self, self.known or Known(), self.locked)
        return self.used

    @property
    def reads_all(self):
        return self.level == ALL

    cpdef int begin(self) except -1:
        """Before each run: what an earlier one wrote is forgotten."""
        if self.written or self.valued:
            self.written, self.valued, self.late, self.overruled = {}, {}, None, None
        self.builds_on_value = False
        if self.used is not None:
            self.used.begin()
        return 0

    cdef int finish(self, uint64_t line_hlc) except -1:
        """After each run: write into leaves what it has changed. Raises StoreError."""
        if self.used is not None:
            self.used.finish(line_hlc)
        return 0

    cdef int end(self, list changes) except -1:
        """The command has ended, and writes these Versions."""
        if self.used is not None:
            self.used.end(changes)
        return 0

    cdef int close(self) except -1:
        """Nothing runs any more. Without cycles its memory is free at once, and warm for the next command."""
        if self.used is not None:
            self.used.end([])
        self.used = self.execution = None
        return 0

    cdef int ask(self, Coordinator coordinator, int level, bint building, execution) except -1:
        """Where this node answers reads alone, what it has counts as read at this level."""
        self.coordinator, self.level, self.building, self.execution = coordinator, level, building, execution
        return 0

    cdef State look(self, key):
        """What this node has, if it answers reads of the key alone; else None. A large collection is put
        together by those who have its lock."""
        cdef State state
        head = None if self.heads is None else self.heads.get(key)
        if self.coordinator is None or (head is not None and head not in self.alone):
            return None
        state = self.coordinator.alone(key, self.level, self.building)
        if state is not None and key in self.coordinator.replica.staged:
            state = merge(self.staged_state(key) or state, state)
        if state is None or (state.head is not None and state.head.spread and self.locked is not None
                             and key not in self.locked and not self.execution.lock_at_once(key)):
            return None
        self.clock.follow(state.seen.greatest().hlc)
        self.states[key] = self.alone[key] = state
        return state

    cdef State staged_state(self, key):
        """Return what earlier commands have staged of a stored key, or None."""
        cdef State state = None if self.leader is None else self.leader.staged_state(key)
        self.has_read_staged |= state is not None
        if self.locked and self.is_foreign(key):           # keys of another partition cannot be locked
            self.has_read_foreign |= self.coordinator.roster.scope_of(key) == (
                self.coordinator.roster.scope_of(next(iter(self.locked))))
        return state

    cdef bint is_foreign(self, key) except -1:
        """Return whether a log that is not this command's has staged a stored key at this node."""
        version = self.coordinator.replica.staged.get(key)
        return version is not None and (self.leader is None or self.leader.staged.get(key) is not version)

    cdef int look_ahead(self, list keys) except -1:
        """Read these stored keys and the wanted ones, as far as this node can do that alone."""
        for key in self.wanted:
            if key not in self.states:
                self.look(key)
        for key in keys:
            if key not in self.states and self.look(key) is None:
                self.wanted[key] = True
        return 0

    def certain(self, key):
        """As `state`, without guesses."""
        return self.all_certain((key,))[0]

    def forget_read(self):
        """All is to be read anew, leaves after their heads."""
        self.wanted = {key: True for key in (*self.wanted, *self.states) if key not in self.follows}
        self.states.clear()
        self.alone.clear()
        if self.used is not None:
            self.used.forget_read()

    def forget(self, leaves):
        """The States of these stored keys are not needed any more."""
        for key in leaves:
            for noted in (self.states, self.alone, self.wanted, self.follows):
                noted.pop(key, None)

    def all_certain(self, keys):
        """[State, ...]. Raises NeedsDisk, with all that are missing wanted."""
        states = [self.written.get(key) or self.states.get(key) or self.look(key) for key in keys]
        missing = [key for key, state in zip(keys, states) if state is None]
        if missing:
            self.wanted.update(dict.fromkeys(missing, True))
            raise NeedsDisk
        return states

    cpdef State state(self, key):
        """The State of a stored key, own writes included. Raises NeedsDisk until it is read."""
        cdef State state = self.written.get(key)
        if state is None:
            state = self.states.get(key)
        if state is None:
            state = self.look(key)
        if state is None:
            self.wanted[key] = True
            state = None if self.guessing is None else self.guessing.known(key)
        if state is None:
            raise NeedsDisk
        return state

    @property
    def unread(self):
        """Keys that were asked for and are not read yet."""
        return [key for key in self.wanted if key not in self.states]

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
        state = self.state(key)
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
        self.builds_on_value = True
        if len(state.siblings) > 1:
            self.overruled = (self.overruled or []) + [(key, one) for one in overruled(state, now_ms)]
        # A collection has replaced all older strings, and a replica may still have one of them.
        seen = state.seen if state.head is None else blind(state.head.hlc, 0, b"").seen
        return self.put_causal(key, seen, value, tombstone, deadline_ms,
                               count_on(state, value, self.actor | 1, now_ms) if adds else b"")

    cpdef State put_blind(self, key, bytes value, bint tombstone=False, uint64_t deadline_ms=0):
        """An entry of a log is never stamped again, so the key is read first, to be later than all of it."""
        cdef State state
        if self.leader is not None and key not in self.written and not is_leaf((<bytes>key)[3]):
            state = self.states.get(key) or self.look(key)
            if state is None:
                self.wanted[key] = True
            else:
                self.stamp_above(state)
        state = blind(self.clock.stamp(), self.actor, value, tombstone, deadline_ms)
        self.written[key] = state
        return state

    def annotate(self, key, hlc, actor, deadline_ms):
        """Give the version with this dot another deadline, whoever gave it the one that it has.

        One of this command's own is no other's to replace: it is written with that deadline."""
        state, read = self.state(key), self.states.get(key)
        if not actor & 1 and (read is None or not read.covers(hlc, actor)):
            self.written[key] = blind(hlc, actor, winner(state).value, False, deadline_ms)
            return
        observe_annotations(self.clock, state)
        self.written[key] = annotate(state, hlc, actor, deadline_ms, self.clock.stamp())

    cdef int write_head(self, key, State state, Head head) except -1:
        """A collection that follows the `state` of its key."""
        if state.head is None and state.siblings:
            head = over_text(head, winner(state).hlc)
        self.written[key] = state_of_head(head)
        is_full = packed_bytes(head) > PACKED_BYTES_MAX or len(items_in(head)) > PACKED_ITEMS_MAX
        if is_full and exists(head, self.clock.now_ms):    # spreading is a birth
            self.leaves.spread(key, head)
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
                late.settle(self.written, changes)

    cpdef list changes(self):
        """What there is to write, as Versions."""
        versions = [version_of(key, state) for key, state in self.written.items()]
        return versions if self.used is None else versions + self.used.edited()


cdef class KeyspaceView:
    """One database inside a View. `local` is this node's own Keyspace of that database."""

    synchronous = True               # nothing here waits: what is not read yet raises NeedsDisk

    def __init__(self, view, local):
        self.view, self.local, self.database = view, local, local.database

    @property
    def places(self):
        return self.local.places

    @property
    def shared(self):
        return self.local.shared

    cdef bytes stored(self, bytes key):
        if key is not self.last_key:
            if len(key) > KEY_BYTES_MAX:
                raise StoreError(f"ERR a key has at most {KEY_BYTES_MAX} bytes, not {len(key)}")
            self.last_key, self.last_stored = key, stored_key(self.database, key)
        return self.last_stored

    cdef Sibling shown(self, key):
        return live(self.view.state(self.stored(key)), self.view.clock.now_ms)

    # -- one key ------------------------------------------------------------------------------

    def get(self, key):
        cdef Seen record = self.record(key)
        if record is not None and record.head is not None:
            raise WrongType
        return record

    cpdef object record(self, key):
        cdef bytes stored = self.stored(key)
        cdef State state = self.view.state(stored)
        if live(state, self.view.clock.now_ms) is None:
            self.view.valued[stored] = True
            return None
        if state.head is None:
            self.view.valued[stored] = True
            return record_of(state, None)
        return record_of(state, partial(self._items, stored, state.head))

    cpdef list _items(self, stored, Head head):
        """[(subkey, value), ...] of a collection."""
        if head.spread:
            return self.view.leaves.items(stored, head)
        return list(live_items(head, self.view.clock.now_ms).items())

    def type(self, key):
        state = self.view.state(self.stored(key))
        return None if live(state, self.view.clock.now_ms) is None else record_of(state, None).type

    def exists(self, key):
        return self.shown(key) is not None

    def deadline(self, key):
        state = self.view.state(self.stored(key))
        return -2 if live(state, self.view.clock.now_ms) is None else deadline_of(state)

    def dot(self, key):
        state = self.view.state(self.stored(key))
        sibling = winner(state)
        if sibling is None:
            return None
        expired = 0 < sibling.deadline_ms <= self.view.clock.now_ms
        due = may_have_summary(state.head) and is_field_due(state.head, self.view.clock.now_ms)
        return (sibling.hlc, sibling.actor, due + sibling.annotation, expired)

    def need(self, keys):
        missing = False
        for key in keys:
            try:
                self.view.state(self.stored(key))
            except NeedsDisk:
                missing = True
        if missing:
            raise NeedsDisk

    def put(self, key, value, deadline_ms=0, *, exempt=False, adds=False):
        if not exempt:
            self.check_size(len(key), len(value))
        stored = self.stored(key)
        if stored in self.view.valued:
            self.view.replace(stored, value, False, deadline_ms, adds)
        else:
            self.view.put_blind(stored, value, False, deadline_ms)

    def delete(self, key):
        stored = self.stored(key)
        cdef View view = self.view
        cdef State state = view.state(stored) if stored in view.states else None
        if state is not None and state.head is not None:
            if state.head.spread:
                view.leaves.delete(stored, state.head)
            else:
                view.write_head(stored, state, delete(
                    state.head, view.clock.now_ms, view.stamp_above(state), view.actor))
            return
        if stored in self.view.valued:
            self.view.replace(stored, b"", True)
        else:
            self.view.put_blind(stored, b"", True)

    def annotate(self, key, record, deadline_ms):
        view, stored = self.view, self.stored(key)
        if record.head is None:
            view.annotate(stored, record.hlc, record.actor, deadline_ms)
        elif record.head.spread:
            view.leaves.expire(stored, record.head, deadline_ms)
            if summary := summary_of(record.head):         # that may have changed its witness
                self.put_summary(key, summary)
        else:
            state = view.state(stored)
            head = under(state.head, dead_at(state.head, view.clock.now_ms))       # the expired stay dead
            view.write_head(stored, state, expire(head, deadline_ms, view.stamp_above(state), view.actor))

    def put_copy(self, key, record):
        if record.head is None:
            exempt = len(record.value) > self.view.pair_bytes_max
            self.put(key, record.value, record.deadline_ms, exempt=exempt)
            return
        if record.head.spread:
            self.view.leaves.prepare(self.stored(key))
        self.replace_items(key, record.head.tag, record.items(), record.deadline_ms)
        if (summary := summary_of(record.head)) is not None:
            copy_summary(self, key, summary)

    def put_summary(self, key, summary):
        view, stored = self.view, self.stored(key)
        state = view.state(stored)
        if state.head is not None and live(state, view.clock.now_ms) is not None:
            view.written[stored] = state_of_head(
                with_summary(state.head, summary, view.stamp_above(state), view.actor))

    def has_lost_last_field(self, key):
        head = self.view.state(self.stored(key)).head
        return head is not None and has_fields_ended(head, self.view.clock.now_ms)

    def collection(self, key, kind, names=None):
        stored = self.stored(key)
        state = self.view.state(stored)
        if live(state, self.view.clock.now_ms) is None:
            return kind()
        if state.head is None or state.head.tag != kind.tag[0]:
            raise WrongType
        if kind is StoredHash:
            kind = Hash
        elif may_have_summary(state.head) and (summary := summary_of(state.head)) is not None:
            return ExpiringHash(self, key, summary, names)
        if state.head.spread:
            return self.view.leaves.value(stored, state.head, kind)
        return kind.load(self._items(stored, state.head))

    def stored_bytes(self, key):
        cdef Seen record = self.record(key)
        if record is None or record.head is None or not record.head.spread:
            return None if record is None else len(record.value)
        return self.view.leaves.of(self.stored(key)).bytes

    def keep(self, key, Collection value):
        """A value whose changes are refused still has them noted: see leaves.Large.take_back_refused."""
        added, changes, stored = value.added or (), list(value.changed.items()), self.stored(key)
        if not changes:
            return value.commit() if type(value) is ExpiringHash else None
        self.check_items(key, changes)
        view, state = self.view, self.view.state(stored)
        if state.head is not None and state.head.spread:
            view.leaves.write(stored, value, changes, added)
        else:
            view.write_head(stored, state, change(state.head, value.tag[0], changes, view.clock.now_ms,
                                                  view.stamp_above(state), view.actor, added))
        value.changed, value.added = {}, None

    def replace(self, key, value, deadline_ms=0):
        changes = value.changes()
        self.check_items(key, changes)
        self.replace_items(key, value.tag[0], changes, deadline_ms)

    def replace_items(self, key, tag, items, deadline_ms):
        """A new collection that covers everything older."""
        if not items:
            self.delete(key)
            return
        view, stored = self.view, self.stored(key)
        state = view.state(stored)
        if state.head is not None and state.head.spread:
            view.leaves.delete(stored, state.head)
            state = view.state(stored)
        hlc = view.stamp_above(state)
        head = change(None, tag, items, view.clock.now_ms, hlc, view.actor)
        head.cover = {EVERYBODY: hlc - 1}
        view.write_head(stored, state, expire(head, deadline_ms, hlc, view.actor) if deadline_ms else head)

    def stamp(self):
        return self.view.clock.stamp(), self.view.actor | 1       # (odd: see leaves.leaf_of)

    def rank(self, key):
        if self.view.coordinator is None:
            return 0
        stored = self.stored(key)
        plan, head = self.view.coordinator.roster.plan_of(stored), self.view.state(stored).head
        is_own = head is None or head.birth_actor >> 32 == self.view.actor >> 32
        if plan.since <= 1 or (plan.mine == 0 and is_own):
            return max(0, plan.mine)
        return max(0, plan.mine) + 10 * (1 + plan.since % 9)

    cpdef check_items(self, key, changes):
        for subkey, value in changes:
            if value is not None:
                self.check_size(len(key), len(subkey) + len(value))

    cpdef check_size(self, key_bytes, value_bytes):
        check_pair(key_bytes, min(value_bytes, LENGTH_MAX), self.view.pair_bytes_max)

    def flush(self):
        raise StoreError("ERR a whole database is not deleted inside a transaction on a cluster")

    # -- with versions: the KV commands -------------------------------------------------------

    def state(self, key):
        state = self.view.state(self.stored(key))
        if state.head is None:
            return state
        if live(state, self.view.clock.now_ms) is not None:
            raise WrongType
        return State()

    def put_with_context(self, key, value, context, *, tombstone=False, deadline_ms=0):
        """A causal write; (parsed context, new State). Raises BadContext, TooManySiblings."""
        self.check_size(len(key), len(value))
        parsed = parse_context(context)
        self.state(key)                # raises WrongType
        return parsed, self.view.put_causal(self.stored(key), parsed, value, tombstone, deadline_ms)

    def put_blind(self, key, value, *, tombstone=False, deadline_ms=0):
        """A blind write, whatever was read before; the context of whoever made it."""
        self.check_size(len(key), len(value))
        stored = self.stored(key)
        late = LateContext(stored, self.view.put_blind(stored, value, tombstone, deadline_ms))
        self.view.late = [*(self.view.late or ()), late]
        return late

    def copies(self, key):
        """[Copy, ...]: what each replica has, apart from what this command has written."""
        return self.view.copies_of(self.stored(key))

    # -- what is this node's own --------------------------------------------------------------

    def page(self, cursor, count=10):
        """Only transactions and scripts come by here, and these do not stop half-way. Keys that they have
        created stand on the last page."""
        cursor, names = self.local.shared.on_the_spot(self.local.page, cursor, count)
        own = self._own_keys()
        if own:
            names = [name for name in names if own.get(name, True)]
        if cursor == 0:
            names += [name for name, lives in own.items() if lives and not self._was_there(name)]
        return cursor, names

    def size(self):
        return self.local.shared.on_the_spot(self.local.size) + sum(
            [lives - self._was_there(name) for name, lives in self._own_keys().items()])

    def _own_keys(self):
        """{key: whether it is there now}, of those that this command has written or that are staged."""
        cdef View view = self.view
        states = {key: merge(view.staged_state(key), view.coordinator.replica.known(key) or State())
                  for key in (() if view.leader is None else view.leader.staged) if key[3] == self.database}
        return {named_in(key): live(state, view.clock.now_ms) is not None
                for key, state in (states | view.written).items() if key[3] == self.database}

    def _was_there(self, name):
        return self.local.shared.on_the_spot(self.local.exists, name)


cdef uint64_t deadline_of(State state) except? 0:
    """Of a live key, as TTL shows it."""
    return key_deadline_ms(state.head) if may_have_summary(state.head) else winner(state).deadline_ms


cdef KeyspaceView keyspace_view(View view, local, int database):
    """`KeyspaceView(view, local)` for callers that know the number of the database."""
    cdef KeyspaceView keyspace = KeyspaceView.__new__(KeyspaceView)
    keyspace.view, keyspace.local, keyspace.database = view, local, database
    return keyspace


cpdef Version version_of(bytes key, State state):
    """A State as a Version for replicas."""
    cdef Version version = Version.__new__(Version)
    version.hlc, version.actor, version.deadline_ms, version.tombstone, version.value = to_record(state)
    version.key, version.annotation = key, 0 if version.actor & 1 else winner(state).annotation
    return version


def state_of_nothing():
    """The State of a key that no replica has."""
    return State()
