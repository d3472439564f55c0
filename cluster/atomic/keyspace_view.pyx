# cython: binding=True
"""The Database of a command on a cluster. It reads through a View, and writes to that View's overlay.

Its C methods pass encoded records, as those of a single node do. What cannot be done on the bytes, such as
merging siblings or writing to a large collection, is done on States, and the command does not notice.
"""

from functools import partial

from cluster.atomic import view as views
from cluster.atomic.execution cimport Execution
from cluster.atomic.large cimport LargeCollections
from cluster.bus.roster cimport is_logged_level
from cluster.collections.collection cimport Collection
from cluster.collections.expiring_hash cimport ExpiringHash, expiring_hash
from cluster.collections.expiring_hash import StoredHash, copy_summary
from cluster.collections.hash import Hash
from cluster.collections.list cimport end_position
from cluster.commits.leader cimport VERSION_BYTES
from cluster.errors import KeyTooLong, NeedsDisk, StoreError, WrongType
from cluster.placement.keys import named_in
from cluster.placement.keys cimport KEY_BYTES_MAX, PREFIX_BYTES, WHOLE, encode_key
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator
from cluster.storage cimport limits
from cluster.storage.store cimport ABSENT, FOUND, PENDING
from cluster.storage.limits import LENGTH_MAX, check_collection_key
from cluster.quorum.levels import SERIAL, BadLevel, implies, text_of
from cluster.versions.causal import LateContext
from cluster.versions.editing cimport Edit, edited_head
from cluster.versions.head import has_fields_ended, is_field_due, key_deadline_ms, summary_of
from cluster.versions.expiry cimport deadline_or_never, has_passed
from cluster.versions.head cimport is_head, live_items, packed_bytes
from cluster.versions.joining import dead_at, over_text, under, with_summary
from cluster.versions.joining cimport change, delete, expire, join
from cluster.versions.packed cimport Packed, open_packed, packed_items
from cluster.versions.rewriting cimport retime
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.context import parse_context
from cluster.versions.told import context_of
from cluster.versions.state cimport live, merge, state_of_head, winner
from cluster.versions.summary cimport may_have_summary
from cluster.versions.version cimport Version, version_from
from cluster.versions.value_types import TYPE_NAMES
from cluster.versions.writers import NODE_BITS
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t, uint32_t
from libc.string cimport memcmp

NO_SLOT_LISTING = "ERR a script that runs at the leader of its keys cannot ask a node for the keys of a slot"
cdef uint64_t node_bits = NODE_BITS


cdef class Seen:
    """A live record as handlers know it (database.Record). `items()` gives those of a collection."""

    cdef readonly bytes value
    cdef readonly uint64_t deadline_ms, hlc, actor, annotation
    cdef readonly Head head
    cdef readonly object items
    cdef bytes stored

    @property
    def type(self):
        return "string" if self.head is None else TYPE_NAMES[self.head.tag]


cdef Seen record_of(State state, items):
    cdef Sibling sibling = winner(state)
    cdef Seen record = Seen.__new__(Seen)
    record.value, record.deadline_ms, record.head = sibling.value, deadline_of(state), state.head
    record.hlc, record.actor, record.annotation = sibling.hlc, sibling.actor, sibling.annotation
    record.items = items
    return record


cdef class KeyspaceView(Database):
    """One database inside a View. `local` is this node's own Keyspace of that database."""

    synchronous = True               # nothing here waits: what is not read yet raises NeedsDisk

    def __init__(self, view, local):
        self.view, self.local, self.database, self.shared = view, local, local.database, local.shared

    @property
    def places(self):
        return self.local.places

    cdef bytes stored(self, bytes key):
        if key is not self.last_key:
            self.stored_of(key, len(key))
            self.last_key = key
        return self.last_stored

    cdef bytes stored_of(self, const char* key, Py_ssize_t key_bytes):
        """Return the stored key. The last one is used again, with the hash that it has computed."""
        cdef bytes stored = self.last_stored
        if stored is not None and len(stored) == PREFIX_BYTES + key_bytes and (
                memcmp(<char*>stored + PREFIX_BYTES, key, key_bytes) == 0):
            return stored
        if key_bytes > KEY_BYTES_MAX:
            raise KeyTooLong("a key", KEY_BYTES_MAX)
        stored = PyBytes_FromStringAndSize(NULL, PREFIX_BYTES + key_bytes)
        encode_key(<uint8_t*><char*>stored, self.database, <const uint8_t*>key, <uint32_t>key_bytes)
        self.last_key, self.last_stored = None, stored
        return stored

    # -- records, for compiled bodies ---------------------------------------------------------

    cdef int find_any(self, const char* key, Py_ssize_t key_bytes, Row* row) except -1:
        return self.view.find(self.stored_of(key, key_bytes), row)

    cdef int find(self, const char* key, Py_ssize_t key_bytes, Unwrapped* string) except -1:
        cdef int answer = Database.find(self, key, key_bytes, string)
        if answer != PENDING:
            self.view.overlay.valued[self.last_stored] = True
        return answer

    cdef int mark_seen(self, const char* key, Py_ssize_t key_bytes) except -1:
        self.view.overlay.valued[self.stored_of(key, key_bytes)] = True
        return 0

    cdef int mark_inspected(self, const char* key, Py_ssize_t key_bytes) except -1:
        return 0 if self.view.leader is None else self.mark_seen(key, key_bytes)     # see LoggedView.inspect

    cdef int check_pair(self, Py_ssize_t key_bytes, Py_ssize_t value_bytes) except -1:
        return limits.check_pair(key_bytes, value_bytes, self.view.pair_bytes_max)

    cdef int reserve(self, Py_ssize_t records, Py_ssize_t text_bytes) except -1:
        return 0                           # the whole overlay is stored, or none of it

    cdef int blind(self, const char* key, Py_ssize_t key_bytes, const char* value,
                   Py_ssize_t value_bytes, uint64_t deadline_ms) except -1:
        return self.rewrite(key, key_bytes, value, value_bytes, deadline_ms, False)

    cdef int rewrite(self, const char* key, Py_ssize_t key_bytes, const char* value,
                     Py_ssize_t value_bytes, uint64_t deadline_ms, bint adds) except -1:
        self.check_pair(key_bytes, value_bytes)
        return self.view.overwrite(self.stored_of(key, key_bytes), value[:value_bytes], False, deadline_ms,
                                   adds)

    cdef int bury(self, const char* key, Py_ssize_t key_bytes) except -1:
        return self.remove(self.stored_of(key, key_bytes))

    cdef int set_deadline(self, const char* key, Py_ssize_t key_bytes, uint64_t deadline_ms) except -1:
        if is_retimed(self.view, self.stored_of(key, key_bytes), deadline_ms):
            return FOUND
        cdef bytes name = key[:key_bytes]
        record = self.record(name)
        if record is None:
            return ABSENT
        self.annotate(name, record, deadline_ms)
        return FOUND

    cdef bint keep_packed(self, bytes key, uint8_t tag, const Row* before, dict changes,
                          added=None) except -1:
        if type(self) is not KeyspaceView:         # a subclass that overrides `keep` has to see every write
            return False
        self.check_items(key, changes)
        return write_packed(self.view, self.stored(key), tag, before, changes, added) is not None

    cdef bytes new_position(self, bint left):
        return end_position(left, self.view.stamp(), self.view.actor | 1)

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
            self.view.overlay.valued[stored] = True
            return None
        if state.head is None:
            self.view.overlay.valued[stored] = True
            return record_of(state, None)
        cdef Seen record = record_of(state, partial(self._items, stored, state.head))
        record.stored = stored
        return record

    cpdef list _items(self, stored, Head head):
        """[(subkey, value), ...] of a collection."""
        if head.spread:
            return self.view.large.items(stored, head)
        return list(live_items(head, self.view.clock.now_ms).items())

    def type(self, key):
        state = self.view.inspect(self.stored(key))
        return None if live(state, self.view.clock.now_ms) is None else record_of(state, None).type

    def exists(self, key):
        return self.shown(key) is not None

    def has_value(self, key):
        cdef Sibling sibling
        for sibling in self.view.state(self.stored(key)).siblings:
            if sibling.live(self.view.clock.now_ms):
                return True
        return False

    def deadline(self, key):
        state = self.view.inspect(self.stored(key))
        return -2 if live(state, self.view.clock.now_ms) is None else deadline_of(state)

    def dot(self, key):
        state = self.view.inspect(self.stored(key))
        sibling = winner(state)
        if sibling is None:
            return None
        if self.view.used is not None:
            self.view.used.note_dot_shown(self.stored(key))
        expired = has_passed(sibling.expiry, self.view.clock.now_ms)
        due = may_have_summary(state.head) and is_field_due(state.head, self.view.clock.now_ms)
        return (sibling.hlc, sibling.actor, due + sibling.annotation, expired)

    cpdef need(self, keys):
        """In a spread database this is no look at the keys, on which the command's writes would depend."""
        cdef Row row
        cdef bint missing = False, is_unmarked
        cdef Execution execution = self.view.execution
        if execution is not None and execution.levels.read != execution.levels.write and (
                execution.task.defers_reads()):
            return
        for key in keys:
            stored = self.stored(key)
            is_unmarked = self.database < WHOLE and stored not in self.view.overlay.valued
            missing |= self.view.find(stored, &row) == PENDING
            if is_unmarked:
                self.view.overlay.valued.pop(stored, None)
        if missing:
            raise NeedsDisk

    def put(self, key, value, deadline_ms=0, *, exempt=False, adds=False):
        if not exempt:
            self.check_size(len(key), len(value))
        self.store(key, value, deadline_ms, adds)

    cdef int store(self, bytes key, bytes value, uint64_t deadline_ms, bint adds) except -1:
        """`put` for a value whose size has been checked."""
        self.view.overwrite(self.stored(key), value, False, deadline_ms, adds)
        return 0

    def delete(self, key):
        self.remove(self.stored(key))

    cdef int remove(self, bytes stored) except -1:
        """A collection that the command has looked at loses just the items that it has seen. Beside a leader
        that takes a blind version, since only such a one is stamped again if a command misses it."""
        cdef View view = self.view
        cdef Row row
        if not (view.has_read(stored) and view.find(stored, &row) == FOUND and is_head(&row)) or (
                view.leader is None and is_beside_leader(view, stored)):
            return view.overwrite(stored, b"", True, 0, False)
        cdef State state = view.state(stored)
        if state.head.spread:
            view.large.delete(stored, state.head)
            return 0
        return view.write_head(stored, state, delete(
            state.head, view.clock.now_ms, view.stamp_above(state), view.collection_actor))

    def annotate(self, key, record, deadline_ms):
        view, stored = self.view, self.stored(key)
        if record.head is None:
            view.annotate(stored, record.hlc, record.actor, deadline_ms)
            return
        self.given_deadline_ms = deadline_ms
        if record.head.spread:
            view.large.expire(stored, record.head, deadline_ms)
            if summary := summary_of(record.head):         # that may have changed its witness
                self.put_summary(key, summary)
        else:
            state = view.state(stored)
            head = under(state.head, dead_at(state.head, view.clock.now_ms))       # the expired stay dead
            view.write_head(stored, state, expire(
                head, deadline_ms, view.stamp_above(state), view.collection_actor))
            if (summary := summary_of(head)) is not None and view.state(stored).head.spread:
                self.put_summary(key, summary)             # it was too large, and spreading drops that

    def put_copy(self, key, Seen record, *, moves=False):
        if record.head is None:
            exempt = len(record.value) > self.view.pair_bytes_max
            self.put(key, record.value, record.deadline_ms, exempt=exempt)
            return
        check_collection_key(len(key))
        self.view.note_overwrite(self.stored(key))
        transfer = record.stored, record.head, self.stored(key), record.deadline_ms
        if not record.head.spread or not (
                (moves and self.view.large.rename(*transfer)) or self.view.large.copy_in_steps(*transfer)):
            self.replace_items(key, record.head.tag, record.items(), record.deadline_ms)
        if (summary := summary_of(record.head)) is not None:
            copy_summary(self, key, summary)

    def put_summary(self, key, summary):
        view, stored = self.view, self.stored(key)
        state = view.state(stored)
        if state.head is not None and live(state, view.clock.now_ms) is not None:
            if state.head.spread:          # the head gets a new witness
                view.large.draft(stored, state.head)
            view.overlay.written[stored] = state_of_head(
                with_summary(state.head, summary, view.stamp_above(state), view.collection_actor))

    def summary_if_ended(self, key):
        head = self.view.state(self.stored(key)).head
        has_ended = head is not None and has_fields_ended(head, self.view.clock.now_ms)
        return summary_of(head) if has_ended else None

    cpdef object collection(self, bytes key, kind, names=None):
        cdef bytes stored = self.stored(key)
        if not is_known_large(self.view, stored) and (value := self.load(stored, kind)) is not None:
            return value
        cdef State state = self.view.state(stored)
        if live(state, self.view.clock.now_ms) is None:
            return kind()
        if state.head is None or state.head.tag != (<bytes>kind.tag)[0]:
            raise WrongType
        if kind is StoredHash:
            kind = Hash
        elif may_have_summary(state.head) and (summary := summary_of(state.head)) is not None:
            return expiring_hash(self, key, summary, names, None)
        if state.head.spread:
            return large_of(self.view).value(stored, state.head)
        return kind.load(self._items(stored, state.head))

    cdef Collection recent_large(self, const char* key, Py_ssize_t key_bytes, uint8_t tag):
        """Saves encoding the head of a large collection that the run has decoded already."""
        cdef View view = self.view
        if view.used is None:
            return None
        cdef bytes stored = self.stored_of(key, key_bytes)
        if not is_known_large(view, stored):
            return None
        cdef State state = view.state(stored)
        if state.head is None or not state.head.spread or state.head.tag != tag or (
                may_have_summary(state.head) or live(state, view.clock.now_ms) is None):
            return None
        return (<LargeCollections>view.used).value(stored, state.head)

    cdef object load(self, bytes stored, kind):
        """Return a small collection from the bytes of its head, or None if the key holds anything else. The
        commands of a script or a batch share it, like a large one."""
        cdef Row row
        cdef Packed packed
        if not (self.view.find(stored, &row) == FOUND and is_head(&row) and self.lives(&row)
                and row.value[2] == (<bytes>kind.tag)[0]
                and open_packed(&row, self.view.clock.now_ms, &packed)):
            return None
        if self.loaded is None:
            self.loaded = {}
        cdef bytes head = row.value[:row.value_bytes]
        shown, value = self.loaded.get(stored, (None, None))
        if shown != head or type(value) is not kind or (<Collection>value).changed:
            value = kind.load(packed_items(&packed))
            self.loaded[stored] = head, value
        return value

    def written_hlc(self, key):
        """Every write of a collection gives its head a new dot. A string keeps its dot for a new deadline."""
        cdef Seen record = self.record(key)
        if record is None:
            return None
        return max(record.hlc, record.annotation) if record.head is None else record.hlc

    def stored_bytes(self, key):
        cdef Seen record = self.record(key)
        if record is None or record.head is None:
            return None if record is None else len(record.value)
        if not record.head.spread:
            return packed_bytes(record.head)
        return self.view.large.stored_bytes(self.stored(key), record.head)

    cpdef int keep(self, bytes key, Collection value) except -1:
        """A value whose changes are refused still has them noted, so a large one is made again."""
        cdef bytes stored = self.stored(key)
        cdef View view = self.view
        cdef State state
        added = value.added or ()
        if not value.changed:
            if type(value) is ExpiringHash:
                value.commit()
            return 0
        self.check_items(key, value.changed)
        cdef uint8_t tag = (<bytes>value.tag)[0]
        cdef bytes head = None
        cdef Row row
        cdef bint is_shared = False
        shown, shared = self.loaded.pop(stored, (None, None)) if self.loaded else (None, None)
        if not is_known_large(view, stored):
            is_shared = shared is value and view.find(stored, &row) == FOUND and (
                shown == row.value[:row.value_bytes])
            head = write_packed(view, stored, tag, &row if is_shared else NULL, value.changed, value.added)
        if head is None:
            state = view.state(stored)
            if state.head is not None and state.head.spread:
                large_of(view).write(stored, value, value.changed, added)
            else:
                view.write_head(stored, state, change(state.head, tag, value.changed, view.clock.now_ms,
                                                      view.stamp_above(state), view.collection_actor, added))
        elif is_shared:
            self.loaded[stored] = head, value
        value.changed, value.added = {}, None
        return 0

    def replace(self, key, value, deadline_ms=0):
        self.check_items(key, value.changed)
        changes = value.changes()
        self.replace_items(key, value.tag[0], changes, deadline_ms)

    def replace_items(self, key, tag, items, deadline_ms):
        """A new collection that covers everything older."""
        if not items:
            self.delete(key)
            return
        check_collection_key(len(key))
        view, stored = self.view, self.stored(key)
        view.note_overwrite(stored)
        state = view.state(stored)
        if state.head is not None and state.head.spread:
            view.large.delete(stored, state.head)
            state = view.state(stored)
        hlc = view.stamp_above(state)
        head = change(None, tag, items, view.clock.now_ms, hlc, view.collection_actor)
        if deadline_ms:
            head = expire(head, deadline_ms, hlc, view.collection_actor)
            self.given_deadline_ms = deadline_ms
        if state.head is not None and state.head.spread:       # replicas keep a large one large, and in place
            view.large.spread(stored, over_text(join(state.head, head), hlc - 1))
        else:
            view.write_head(stored, state, over_text(head, hlc - 1))

    def stamp(self):
        return self.view.clock.stamp(), self.view.actor | 1

    cpdef object rank(self, bytes key):
        if self.view.coordinator is None:
            return 0
        stored = self.stored(key)
        cdef Plan plan = self.view.coordinator.roster.plan_of(stored)
        if plan.since <= 1:
            return max(0, plan.mine)
        cdef Head head = self.view.state(stored).head
        cdef bint is_own = head is None or not (head.birth_actor ^ self.view.actor) & node_bits
        if plan.mine == 0 and is_own:
            return 0
        return max(0, plan.mine) + 10 * (1 + plan.since % 9)

    cpdef check_items(self, bytes key, dict changes):
        cdef Py_ssize_t size = limits.check_items(len(key), changes, self.view.pair_bytes_max)
        for value in changes.values():
            if value is not None:
                size += len(key) + VERSION_BYTES
        self.view.count_written(size)

    cpdef check_size(self, Py_ssize_t key_bytes, value_bytes):
        limits.check_pair(key_bytes, min(value_bytes, LENGTH_MAX), self.view.pair_bytes_max)

    def expect_unnamed_keys(self):
        self.view.expect_unnamed_keys()

    def flush(self):
        self.view.flush(self.stored(b""))

    # -- with versions: the KV commands -------------------------------------------------------

    def state(self, key):
        state = self.view.inspect(self.stored(key))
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
        state = self.view.put_blind(stored, value, tombstone, deadline_ms)
        if self.view.leader is not None:   # an entry of a log is never stamped again
            return context_of(state)
        late = LateContext(stored, state)
        self.view.overlay.late = [*(self.view.overlay.late or ()), late]
        return late

    cdef int check_level(self, const char* key, Py_ssize_t key_bytes, int level, bint writing) except -1:
        """A script has one pair of levels for all its commands."""
        cdef View view = self.view
        cdef int chosen = view.execution.levels.write if writing else view.execution.levels.read
        if level == chosen:
            return 0
        plan = view.coordinator.roster.plan_of(self.stored_of(key, key_bytes))
        if not implies(chosen if writing else view.source.level, level, plan, writing) or (
                level == SERIAL and view.leader is None):
            raise BadLevel(f"level {text_of(level)} is not possible inside this script: it has the "
                           f"{'write' if writing else 'read'} level {text_of(chosen)} of its connection "
                           "(KV.CONSISTENCY)")
        return 0

    def copies(self, key):
        """[Copy, ...]: what each replica has, apart from what this command has written."""
        return self.view.reads.copies_of(self.stored(key))

    # -- what is this node's own --------------------------------------------------------------

    def page(self, cursor, count=10):
        """Only transactions and scripts come by here, and these do not stop half-way. Keys that they have
        created stand on the last page."""
        if self.view.overlay.has_flushed(self.stored(b"")):
            return 0, self._keys_since_flush()
        self._check_complete()
        cursor, names = self.local.shared.on_the_spot(self.local.page, cursor, count)
        if self.view.overlay.written or (self.view.leader is not None and self.view.leader.staged):
            names = [name for name in names if lives_on(self.view, self.stored(name))]
            if cursor == 0:
                names += [name for name, lives in self._own_keys().items()
                          if lives and not self._was_there(name)]
        return cursor, names

    def size(self, at_ms=0, asker=None):
        if self.view.overlay.has_flushed(self.stored(b"")):
            return len(self._keys_since_flush())
        self._check_complete()
        return self.local.shared.on_the_spot(self.local.size, at_ms) + sum(
            [lives - self._was_there(name) for name, lives in self._own_keys().items()])

    def slot_count(self, slot):
        raise StoreError(NO_SLOT_LISTING)

    def slot_keys(self, slot, count):
        raise StoreError(NO_SLOT_LISTING)

    def _check_complete(self):
        """Raise NeedsDisk until the leader of a whole database is known to have all its keys."""
        cdef View view = self.view
        if view.execution is not None and view.source.level != 1 and (
                view.leader is None or view.source.level != view.leader.level):
            view.state(self.stored(b""))   # a listing reads no key, so this one has to meet its level
        if view.leader is None or self.database < WHOLE:
            return
        cdef Plan plan = view.coordinator.roster.plan_of(self.stored(b""))
        if plan.partition == view.leader.plan.partition:
            terms = view.coordinator.standings.terms
            work = terms.work_for(view.leader.log, view.leader.term, view.execution)
            if work is not None:
                large_of(view).opening.work = work
                raise NeedsDisk

    def _own_keys(self):
        """{key: whether it is there now}, of those that this command has written or that are staged."""
        cdef View view = self.view
        keys = [*(() if view.leader is None else view.leader.staged), *view.overlay.written]
        return {named_in(key): lives_on(view, key) for key in keys if key[3] == self.database}

    def _keys_since_flush(self):
        cdef View view = self.view
        return [named_in(key) for key in list(view.overlay.written) if key[3] == self.database
                and live(view.overlay.written_state(key), view.clock.now_ms) is not None]

    def _was_there(self, name):
        return self.local.shared.on_the_spot(self.local.exists, name)


cdef bint lives_on(View view, bytes stored) except -1:
    """Return False if the run, or what its leader has staged, has ended a stored key."""
    cdef State state = view.overlay.written_state(stored)
    if state is None and view.leader is not None and stored in view.leader.staged:
        state = merge(view.source.staged_state(stored), view.coordinator.replica.known(stored) or State())
    return state is None or live(state, view.clock.now_ms) is not None


cdef bytes write_packed(View view, bytes stored, uint8_t tag, const Row* before, dict changes, added):
    """Write changes of a small collection without decoding it, and return its new head. Return None, and
    write nothing, if that takes a State. The key's record is looked up if `before` is NULL."""
    cdef Row found, row
    cdef int answer = FOUND if before != NULL else view.find(stored, &found)
    if before == NULL and answer == FOUND:
        before = &found
    if answer == PENDING or not view.clock.agreed or (before != NULL and before.hlc > view.clock.last):
        return None
    cdef Edit edit = Edit(view.clock.now_ms, view.clock.tick(), view.collection_actor,
                          views.PACKED_ITEMS_MAX, views.PACKED_BYTES_MAX)
    cdef bytes head = edited_head(before, tag, changes, added, &edit, &row)
    if head is None:
        return None
    cdef Version version = Version.__new__(Version)
    version.key, version.value, version.tombstone = stored, head, row.tombstone
    version.hlc, version.actor, version.expiry = row.hlc, row.actor, row.expiry
    view.write_record(version)
    return head


cdef bint is_beside_leader(View view, bytes stored) except -1:
    """Return whether a write without a log goes to a majority, while another node may lead the key's log."""
    cdef Coordinator coordinator = view.coordinator
    if coordinator is None or view.execution is None:
        return False
    cdef Plan plan = coordinator.roster.plan_of(stored)
    cdef int level = view.execution.task.levels.write, me = coordinator.roster.me
    cdef int open_leader = coordinator.leases.grantor.open_leader(plan, level) - 1
    if open_leader in (-1, me) and coordinator.roster.preferred(plan, level) == me:
        return False
    if plan.near == plan.everywhere:
        return plan.need(level, True).leased and coordinator.logs.has_majority(plan, level)
    return is_logged_level(plan, level) and coordinator.logs.has_majority(plan, level)


cdef bint is_known_large(View view, bytes stored) except -1:
    """Return whether the command has read the State of a large collection, which then need not be encoded."""
    cdef State state = view.reads.states.get(stored)
    return state is not None and state.head is not None and state.head.spread


cdef bint is_retimed(View view, bytes stored, uint64_t deadline_ms) except -1:
    """Do what View.annotate does without decoding a record, or return False. That is possible for a blind
    version, and for one that this run has written."""
    cdef Row row
    if view.leader is None or view.find(stored, &row) != FOUND:
        return False
    if row.tombstone or has_passed(row.expiry, view.clock.now_ms):
        return False
    cdef bint is_own = type(view.overlay.written.get(stored)) is Version and not row.annotation
    if row.actor & 1 and not is_own:
        return False
    cdef Version version = version_from(stored, &row)
    if row.actor & 1:
        if not retime(version, deadline_ms):
            return False
    else:
        view.clock.follow(row.annotation)
        version.expiry.word, version.annotation = deadline_ms, 0 if is_own else view.stamp()
        if version.annotation < row.annotation:
            return False
    view.overlay.valued[stored] = True
    view.write_record(version)
    return True


cdef uint64_t deadline_of(State state) except? 0:
    """Of a live key, as TTL shows it."""
    if may_have_summary(state.head):
        return key_deadline_ms(state.head)
    return deadline_or_never(winner(state).expiry)


cdef KeyspaceView keyspace_view(View view, Database local):
    """`KeyspaceView(view, local)` without the cost of a Python call."""
    cdef KeyspaceView keyspace = KeyspaceView.__new__(KeyspaceView)
    keyspace.view, keyspace.local = view, local
    keyspace.database, keyspace.shared = local.database, local.shared
    return keyspace


cdef inline LargeCollections large_of(View view):
    return <LargeCollections>(view.large if view.used is None else view.used)
