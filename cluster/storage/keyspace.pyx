# cython: binding=True
"""One database of one node as the commands see it: keys, values, deadlines, dots.

A plain write is *blind*: it carries a new dot (timestamp, actor) and replaces everything older without
reading it. A delete is a blind write of a tombstone. EXPIRE and PERSIST do not make a new version: they
annotate the version they saw, so that a late one never brings back an overwritten value. Expiry is a pure
function of (record, time): a record past its deadline is absent everywhere, from the same millisecond on, and
is dropped from disk at leisure.

Reads answer from memory or say that they must wait (PENDING in C, NeedsDisk in Python); the caller asks again
when the blocks are there. Where nothing may run in between (EXEC), or a cache is too small for what a command
reads, it is run with `Shared.on_the_spot`: then reads go to the disk themselves.

What commands may ask of a Keyspace is declared in database.pyx, for the keyspaces of a cluster as well.
"""

from cluster.collections.expiring_hash import StoredHash, copy_summary
from cluster.collections.hash import Hash
from cluster.versions.causal import Copy, observe
from cluster.errors import KeyTooLong, NeedsDisk, StoreError, WrongType
from cluster.versions.head import (
    change_alone, create_alone, decode_head, expire_alone, has_fields_ended, is_field_due, key_deadline_ms,
    packed_bytes, restamp_alone, spread_alone, summarize_alone, summary_of)
from cluster.versions.state import State, annotate, from_record, prune, put, to_record
from cluster.versions.context import parse_context
from cluster.versions.told import context_of
from cluster.versions.state import blind as blind_state
from cluster.placement.keys import run_of, stored_key
from cluster.quorum import levels
from cluster.storage import key_pages
from cluster.storage.limits import LENGTH_MAX, check_collection_key
from cluster.storage.residents import location_of, point_to
from cluster.collections.collection cimport Collection
from cluster.collections.expiring_hash cimport ExpiringHash, expiring_hash
from cluster.collections.list cimport end_position
from cluster.storage cimport limits
from cluster.storage.item_records cimport ID_BYTES
from cluster.storage.residents cimport Resident, Residents
from cluster.storage.shared cimport Shared
from cluster.placement.keys cimport KEY_BYTES_MAX, PREFIX_BYTES, WHOLE, encode_key
from cluster.storage.store cimport ABSENT, FOUND, PENDING
from cluster.versions.expiry cimport deadline_or_never
from cluster.versions.head cimport Head, head_record, is_head, is_spread, live_items, read_head
from cluster.versions.packed cimport (
    Packed, changed_packed, new_packed, open_packed, packed_items, timed_packed)
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport state_of, unwrap
from cluster.versions.summarized cimport plain_head, summarized_head, summary_in
from cluster.versions.summary cimport is_summarized
from cluster.versions.value_types import TYPE_NAMES
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint32_t
from libc.string cimport memcmp

HEADS_BYTES = 1024             # what RENAME writes beside keys, at most


cdef class Record:
    """A live record: value, absolute deadline in ms (0: none), dot and annotation; `type` as TYPE says it.
    A collection has no `value`, but its `stored_head`."""


cdef class Keyspace(Database):
    """The Database whose writes go straight to the store."""

    def __init__(self, Shared shared, int database):
        self.shared, self.database = shared, database
        if shared.residents is None:
            shared.residents = Residents(shared)

    @property
    def synchronous(self):
        return self.shared.synchronous

    # -- for compiled callers: no Python object is made ---------------------------------------

    cdef int find_any(self, const char* key, Py_ssize_t key_bytes, Row* row) except -1:
        """ABSENT, FOUND (tombstones and expired records too) or PENDING."""
        cdef Shared shared = self.shared
        cdef int answer, size
        if key_bytes > KEY_BYTES_MAX:
            return ABSENT
        size = encode_key(shared.stored, self.database, <const uint8_t*>key, <uint32_t>key_bytes)
        answer = shared.store.read(<const char*>shared.stored, size, row)
        while answer == PENDING and shared.synchronous:
            shared.store.load()
            answer = shared.store.read(<const char*>shared.stored, size, row)
        return answer

    cdef int reserve(self, Py_ssize_t records, Py_ssize_t text_bytes) except -1:
        self.shared.store.set_aside(records, records * (PREFIX_BYTES + 1) + text_bytes)
        return 0

    cdef int blind(self, const char* key, Py_ssize_t key_bytes, const char* value,
                   Py_ssize_t value_bytes, uint64_t deadline_ms) except -1:
        """A blind write with a new dot. Raises PairTooLarge, WriteRefused."""
        cdef Shared shared = self.shared
        cdef Row row
        self.check_pair(key_bytes, value_bytes)
        row.value, row.value_bytes = value, <uint32_t>value_bytes
        row.hlc, row.actor = shared.clock.tick(), shared.actor
        row.expiry.word, row.annotation, row.tombstone = deadline_ms, 0, 0
        return self.store_row(key, key_bytes, &row)

    cdef int rewrite(self, const char* key, Py_ssize_t key_bytes, const char* value,
                     Py_ssize_t value_bytes, uint64_t deadline_ms, bint adds) except -1:
        return self.blind(key, key_bytes, value, value_bytes, deadline_ms)

    cdef int set_deadline(self, const char* key, Py_ssize_t key_bytes, uint64_t deadline_ms) except -1:
        cdef Row row
        cdef int answer = self.find_of_any_type(key, key_bytes, &row)
        if answer != FOUND:
            return answer
        if row.actor & 1:                  # a head, or a causal state
            self.annotate(key[:key_bytes], collection_record(&row) if is_head(&row) else string_record(&row),
                          deadline_ms)
            return FOUND
        cdef bytes value = row.value[:row.value_bytes]         # the store, which lends it, is about to change
        row.value, row.expiry.word, row.annotation = value, deadline_ms, self.shared.clock.tick()
        self.store_row(key, key_bytes, &row)
        return FOUND

    cdef bytes new_position(self, bint left):
        return end_position(left, self.shared.clock.tick(), self.shared.actor)

    cdef int bury(self, const char* key, Py_ssize_t key_bytes) except -1:
        """A blind tombstone with a new dot. Raises WriteRefused."""
        cdef Row row
        row.value, row.value_bytes = NULL, 0
        row.hlc, row.actor = self.shared.clock.tick(), self.shared.actor
        row.expiry.word, row.annotation, row.tombstone = 0, 0, 1
        return self.store_row(key, key_bytes, &row)

    cdef int store_row(self, const char* key, Py_ssize_t key_bytes, const Row* row) except -1:
        cdef Shared shared = self.shared
        if key_bytes > KEY_BYTES_MAX:      # it would not fit into `shared.stored`
            raise KeyTooLong("a key", KEY_BYTES_MAX)
        cdef uint32_t size = encode_key(
            shared.stored, self.database, <const uint8_t*>key, <uint32_t>key_bytes)
        shared.writes += 1
        return shared.store.write(<const char*>shared.stored, size, row)

    # -- one key ------------------------------------------------------------------------------

    cdef int locate(self, bytes key, Row* row) except -1:
        cdef int answer = self.find_of_any_type(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), row)
        if answer == PENDING:
            raise NeedsDisk
        return answer

    def get(self, bytes key):
        """The live Record of a string, or None when absent, deleted or expired. Raises WrongType."""
        record = self.record(key)
        if record is not None and (<Record>record).type != "string":
            raise WrongType
        return record

    def record(self, bytes key):
        """The live Record of a key of any type, or None."""
        cdef Row row
        if self.locate(key, &row) == ABSENT:
            return None
        return collection_record(&row) if is_head(&row) else string_record(&row)

    def exists(self, bytes key):
        cdef Row row
        return self.locate(key, &row) == FOUND

    def has_value(self, bytes key):
        """Return whether any sibling lives, even behind a newer one that is deleted or expired."""
        cdef Row row
        cdef int answer = self.find_any(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row)
        if answer == PENDING:
            raise NeedsDisk
        return answer == FOUND and self.lives(&row)

    def type(self, bytes key):
        """string, hash, set, zset, list or stream; None for an absent key."""
        cdef Row row
        if self.locate(key, &row) == ABSENT:
            return None
        return TYPE_NAMES[<uint8_t>row.value[2]] if is_head(&row) else "string"

    def deadline(self, bytes key):
        """-2 absent, 0 no deadline, else the absolute deadline in ms."""
        cdef Row row
        return deadline_of(&row) if self.locate(key, &row) == FOUND else -2

    def dot(self, bytes key):
        """Names the state of a key: changes with each write, delete, annotation, expiry and flush."""
        cdef Row row
        cdef int answer = self.find_any(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row)
        if answer == PENDING:
            raise NeedsDisk
        if answer == ABSENT:
            return None
        cdef uint64_t deadline_ms = deadline_or_never(row.expiry) if is_head(&row) else deadline_of(&row)
        expired = 0 < deadline_ms <= self.shared.clock.now_ms
        due = is_head(&row) and is_summarized(&row) and is_field_due(
            read_head(&row), self.shared.clock.now_ms)
        if is_head(&row) and is_spread(&row) and not expired and not read_head(&row).adds:
            return row.hlc, row.actor, due + (<Residents>self.shared.residents).of(&row).changed_hlc, expired
        return (row.hlc, row.actor, due + row.annotation, expired)

    def need(self, keys):
        """Ask for all keys at once: raises NeedsDisk if any of them is not in memory."""
        cdef Row row
        cdef bytes key
        cdef bint pending = False
        for key in keys:
            if self.find_any(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row) == PENDING:
                pending = True
        if pending:
            raise NeedsDisk

    def put(self, bytes key, bytes value, uint64_t deadline_ms=0, *, bint exempt=False, bint adds=False):
        """Blind write. Raises PairTooLarge, unless it is `exempt`, and WriteRefused; then nothing was
        stored."""
        cdef Row row
        if not exempt:
            self.check_pair(PyBytes_GET_SIZE(key), PyBytes_GET_SIZE(value))
        row.value, row.value_bytes = PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value)
        row.hlc, row.actor = self.shared.clock.tick(), self.shared.actor
        row.expiry.word, row.annotation, row.tombstone = deadline_ms, 0, 0
        self.store_row(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row)

    def delete(self, bytes key):
        """Blind tombstone, whether the key exists or not."""
        self.bury(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key))

    def check_size(self, key_bytes, value_bytes):
        """Raise PairTooLarge for a pair that could not be stored, before it is built: the length may be
        any number that a client thought of."""
        self.check_pair(key_bytes, min(value_bytes, LENGTH_MAX))

    def annotate(self, bytes key, Record record, uint64_t deadline_ms):
        """Give `record`, as just read, another deadline (0: none). Keeps its dot."""
        cdef Row row
        cdef uint64_t hlc
        cdef bytes text
        if record.type != "string":
            hlc = self.shared.clock.tick()
            text = timed_packed(record.stored_head, hlc, self.shared.actor, deadline_ms)
            if text is not None:
                return self.store_text(key, text, hlc, self.shared.actor | 1, deadline_ms)
            return self.store_head(key, expire_alone(head_of(record), deadline_ms, hlc, self.shared.actor))
        if record.actor & 1:
            return self.annotate_state(key, record, deadline_ms)
        row.value = PyBytes_AS_STRING(record.value)
        row.value_bytes = <uint32_t>PyBytes_GET_SIZE(record.value)
        row.hlc, row.actor, row.tombstone = record.hlc, record.actor, 0
        row.expiry.word, row.annotation = deadline_ms, self.shared.clock.tick()
        self.store_row(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row)

    def annotate_state(self, bytes key, Record record, uint64_t deadline_ms):
        """The same for one sibling of a causal state, which is stored as a whole."""
        self.store_state(key, annotate(self.state(key), record.hlc, record.actor, deadline_ms,
                                       self.shared.clock.tick()))

    def put_copy(self, bytes key, Record record, *, bint moves=False):
        """Write what `record` holds, of any type, with its deadline, in place of what is there. A value
        that is over the limit by itself was let in where it was; a longer key is no reason to let in
        another."""
        if record.type == "string":
            return self.put(key, record.value, record.deadline_ms,
                            exempt=len(record.value) > self.shared.pair_bytes_max)
        check_collection_key(len(key))
        cdef Head head = head_of(record)
        if head.spread and moves:
            move_large(self, key, self.shared.residents.at(location_of(head)), record.deadline_ms)
        elif head.spread:
            copy_large(self, key, self.shared.residents.at(location_of(head)), record.deadline_ms)
        else:
            self.store_head(key, restamp_alone(head, self.shared.clock.now_ms, self.shared.clock.tick(),
                                               self.shared.actor))
        if (summary := summary_of(head)) is not None:
            copy_summary(self, key, summary)

    def put_summary(self, bytes key, bytes summary):
        cdef Row row, plain
        if self.locate(key, &row) != FOUND:
            return
        text = plain_head(&row, &plain) if is_summarized(&row) else row.value[:row.value_bytes]
        if text is None or not store_summarized(self, key, text, summary):
            self.store_head(key, summarize_alone(
                read_head(&row), summary, self.shared.clock.tick(), self.shared.actor))

    def keep_with_summary(self, bytes key, dict changes, bytes summary):
        cdef Row row
        if self.locate(key, &row) != FOUND or not is_head(&row):
            return False
        if is_summarized(&row):
            plain = plain_head(&row, &row)
            if plain is None:
                return False
        text = changed_packed(&row, changes, self.shared.packed_items_max, self.shared.packed_bytes_max)
        return bool(text) and store_summarized(self, key, text, summary)

    def summary_if_ended(self, bytes key):
        cdef Row row
        cdef int answer = self.find_any(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row)
        if answer == PENDING:
            raise NeedsDisk
        if answer == ABSENT or not is_head(&row) or self.lives(&row) or not is_summarized(&row):
            return None
        head = read_head(&row)
        return summary_of(head) if has_fields_ended(head, self.shared.clock.now_ms) else None

    # -- collections --------------------------------------------------------------------------

    cpdef object collection(self, bytes key, kind, names=None):
        """The value of a key: see database.Database."""
        cdef Shared shared = self.shared
        cdef Row row, plain
        cdef Packed packed
        cdef Resident resident
        if self.locate(key, &row) == ABSENT:
            return kind()
        if not is_head(&row):
            raise WrongType
        if is_summarized(&row):
            text = plain_head(&row, &plain)
            if kind is Hash:
                summary = summary_of(read_head(&row)) if text is None else summary_in(&row)
                return expiring_hash(self, key, summary, names, text)
            kind = Hash if kind is StoredHash else kind
            if text is not None:
                row = plain
        if row.value[2] != (<bytes>kind.tag)[0]:
            raise WrongType
        if is_spread(&row):
            resident = (<Residents>shared.residents).of(&row)
            value = resident.current()
            if names is not None and len(names) > 1:
                resident.prefetch(names)
            return value
        if open_packed(&row, shared.clock.now_ms, &packed):
            return kind.load(packed_items(&packed))
        return kind.load(list(live_items(read_head(&row), shared.clock.now_ms).items()))

    cdef Collection recent_large(self, const char* key, Py_ssize_t key_bytes, uint8_t tag):
        """Looks only for the large collection that was used last, as in a pipeline that feeds a queue."""
        cdef Residents residents = <Residents>self.shared.residents
        cdef Row row
        if residents.last is None or not is_named(residents.last.prefix, key, key_bytes):
            return None
        if self.find_of_any_type(key, key_bytes, &row) == FOUND and is_head(&row) and is_spread(&row) and (
                row.value[2] == tag and not is_summarized(&row)):
            return residents.of(&row).current()
        residents.last = None
        return None

    def written_hlc(self, bytes key):
        cdef Record record = self.record(key)
        if record is None:
            return None
        if record.type == "string":
            return max(record.hlc, record.annotation)
        prefix = location_of(head_of(record))
        return max(record.hlc, 0 if prefix is None else self.shared.residents.at(prefix).written_hlc())

    def stored_bytes(self, bytes key):
        """About how many bytes the value of a key takes, or None."""
        cdef Record record = self.record(key)
        if record is None:
            return None
        if record.type == "string":
            return len(record.value)
        prefix = location_of(head_of(record))
        return len(record.stored_head) + (0 if prefix is None else self.shared.residents.at(prefix).bytes)

    cpdef int keep(self, bytes key, Collection value) except -1:
        """Write what has changed in a value since `collection` gave it. An empty one is deleted, unless it
        is a stream. Raises PairTooLarge, WriteRefused; then nothing was stored."""
        cdef Row row
        cdef bint found
        cdef dict changes = value.changed
        if not changes:
            if type(value) is ExpiringHash:
                value.commit()
            return 0
        value.changed, value.added = {}, None
        if value.resident is not None:
            return keep_large(self, key, value, changes)
        found = self.locate(key, &row) == FOUND
        if found and not is_head(&row):
            raise WrongType
        if len(value) == 0 or not self.keep_packed(key, value.tag[0], &row if found else NULL, changes):
            self.write_items(key, read_head(&row) if found else None, value, changes, 0)
        return 0

    cdef bint keep_packed(self, bytes key, uint8_t tag, const Row* before, dict changes,
                          added=None) except -1:
        """Write changes of a collection that is small, and stays so; False for any other."""
        cdef Shared shared = self.shared
        cdef uint64_t hlc = shared.clock.tick(), actor = shared.actor | 1
        cdef bytes text
        limits.check_items(PyBytes_GET_SIZE(key), changes, shared.pair_bytes_max)
        if before == NULL:
            text = new_packed(tag, hlc, actor, changes, shared.packed_items_max, shared.packed_bytes_max)
        else:
            text = changed_packed(before, changes, shared.packed_items_max, shared.packed_bytes_max)
        if text is None:
            return False
        if text:
            self.store_text(key, text, hlc, actor, 0 if before == NULL else deadline_or_never(before.expiry))
        else:
            self.bury(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key))
        return True

    def replace(self, bytes key, value, uint64_t deadline_ms=0):
        """Write a new value, one that no `collection` gave, in place of whatever is there."""
        if len(value) == 0 and value.tag != b"x":
            return self.delete(key)
        self.write_items(key, None, value, dict(value.changes()), deadline_ms)

    def stamp(self):
        """(a new timestamp, who gives it): for positions in lists."""
        return self.shared.clock.tick(), self.shared.actor

    cpdef object rank(self, bytes key):
        return None

    cdef int write_items(self, bytes key, Head head, value, dict changes, uint64_t deadline_ms) except -1:
        """Write changes of a value that is new or packed in `head`. It may become a large one."""
        cdef Resident resident
        limits.check_items(PyBytes_GET_SIZE(key), changes, self.shared.pair_bytes_max)
        if len(value) == 0 and value.tag != b"x":
            if head is not None:
                self.delete(key)
            return 0
        if head is None:
            head = new_head(self, value.tag, deadline_ms)
        change_alone(head, changes.items(), self.shared.clock.tick(), self.shared.actor)
        if self.fits(head):
            return self.store_head(key, head)
        resident = self.shared.residents.create(stored_key(self.database, key), value.tag)
        try:
            resident.fill(value, dict(spread_alone(head)))
            store_large_head(self, key, head, resident)
        except StoreError:
            resident.close()
            raise
        return 0

    cdef bint fits(self, Head head):
        """Whether a collection may stay in its head."""
        cdef Shared shared = self.shared
        cdef dict items = head.parts[head.tag]
        return len(items) <= 1 or (
            len(items) <= shared.packed_items_max and packed_bytes(head) <= shared.packed_bytes_max)

    cdef int store_head(self, bytes key, Head head) except -1:
        hlc, actor, deadline_ms, tombstone, value = head_record(head)
        return self.store_text(key, value, hlc, actor, deadline_ms, tombstone)

    cdef int store_text(self, bytes key, bytes value, uint64_t hlc, uint64_t actor, uint64_t deadline_ms,
                        bint tombstone=False, uint64_t annotation=0) except -1:
        cdef Row row
        row.value, row.value_bytes = PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value)
        row.hlc, row.actor, row.annotation = hlc, actor, annotation
        row.expiry.word, row.tombstone = deadline_ms, tombstone
        return self.store_row(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row)

    # -- with versions: the KV commands of a node without others ------------------------------

    def state(self, bytes key):
        """The State of a key, tombstones and expired siblings included; State() for nothing."""
        cdef Row row
        cdef int answer = self.find_any(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row)
        if answer == PENDING:
            raise NeedsDisk
        if answer == ABSENT or (is_head(&row) and not self.lives(&row)):
            return State()
        if is_head(&row):
            raise WrongType
        return from_record(row.hlc, row.actor, row.expiry.word, row.annotation, row.tombstone,
                           row.value[:row.value_bytes])

    def put_with_context(self, bytes key, bytes value, bytes context, *, bint tombstone=False,
                         uint64_t deadline_ms=0):
        """A causal write; (parsed context, new State). Raises BadContext, TooManySiblings."""
        cdef Shared shared = self.shared
        self.check_pair(PyBytes_GET_SIZE(key), PyBytes_GET_SIZE(value))
        parsed, state = parse_context(context), self.state(key)
        observe(shared.clock, parsed)
        written = put(state, parsed, shared.clock.tick(), shared.actor | 1, value, tombstone,
                      deadline_ms, shared.siblings_max)
        self.store_state(key, prune(written, shared.clock_entries_max))
        return parsed, written

    def put_blind(self, bytes key, bytes value, *, bint tombstone=False, uint64_t deadline_ms=0):
        """A blind write; the context of whoever made it."""
        cdef Row row
        self.check_pair(PyBytes_GET_SIZE(key), PyBytes_GET_SIZE(value))
        row.value, row.value_bytes = PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value)
        row.hlc, row.actor = self.shared.clock.tick(), self.shared.actor
        row.expiry.word, row.annotation, row.tombstone = deadline_ms, 0, tombstone
        self.store_row(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row)
        return context_of(blind_state(row.hlc, row.actor, value, tombstone, deadline_ms))

    cdef int store_state(self, bytes key, object state) except -1:
        """A causal state, which is stored as a whole: of two of one dot the later stays."""
        hlc, actor, deadline_ms, tombstone, value = to_record(state)
        return self.store_text(key, value, hlc, actor, deadline_ms, tombstone, self.shared.clock.tick())

    cdef int check_level(self, const char* key, Py_ssize_t key_bytes, int level, bint writing) except -1:
        """This node has the only copy."""
        if 1 < level < levels.QUORUM:
            levels.need(level, ("here",), "here")
        return 0

    def copies(self, bytes key):
        """What each replica has: see KeyspaceView.copies. This node is the only one."""
        cdef Row row
        if self.find_any(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row) == FOUND and is_head(&row):
            return [Copy(0, state_of(&row), "")]
        return [Copy(0, self.state(key), "")]

    # -- many keys ----------------------------------------------------------------------------

    @property
    def places(self):
        """(first, last) slots, ascending, where the keys lie that walks pass here."""
        return self.shared.shown if self.database < WHOLE else (run_of(self.database),)

    def page(self, cursor, count=10):
        """(next cursor, [key, ...]): live keys from a cursor on; 0 starts and ends."""
        return key_pages.page(self, cursor, count, self.shared.clock.now_ms)

    def frozen(self):
        return key_pages.frozen(self)

    def settled(self, ask, *arguments):
        """ask(*arguments), loading on the spot what it lacks where this keyspace is synchronous."""
        while True:
            try:
                return ask(*arguments)
            except NeedsDisk:
                if not self.shared.synchronous:
                    raise
                self.shared.store.load()

    def slot_keys(self, slot, count):
        """Up to `count` live keys of a slot."""
        return key_pages.slot_keys(self, slot, count)

    def slot_count(self, slot):
        """Number of live keys in a slot."""
        return len(self.slot_keys(slot, 1 << 62))

    def size(self, at_ms=0, asker=None):
        """Exact number of keys that are live at a time, or now. Raises NeedsDisk while they are counted for
        the `asker`."""
        at_ms = at_ms or self.shared.clock.now_ms
        return self.shared.store.count(self.database, at_ms, self.places, self.shared.synchronous, asker)

    def flush(self):
        """Delete every key of this database, in constant time."""
        self.shared.store.flush(self.database, self.shared.clock.tick(), self.shared.actor)


def write_large(Keyspace keyspace, bytes key, bytes tag, items, uint64_t deadline_ms):
    """Write (subkey, value) pairs as a new large collection, and yield after each portion. It replaces what
    is there by one write of the head, at the end."""
    check_collection_key(len(key))
    cdef Head head = new_head(keyspace, tag, deadline_ms)
    cdef Resident resident = keyspace.shared.residents.create(stored_key(keyspace.database, key), tag)
    try:
        yield from resident.fill_in_portions(items)
        store_large_head(keyspace, key, head, resident)
    except StoreError:
        resident.close()
        raise


cdef int copy_large(Keyspace keyspace, bytes key, Resident source, uint64_t deadline_ms) except -1:
    """The copy waits in the memtable until the turn ends, so it has to fit in memory."""
    source.check_fits()
    for _ in write_large(keyspace, key, source.kind.tag, source.items(), deadline_ms):
        pass
    return 0


cdef int move_large(Keyspace keyspace, bytes key, Resident resident, uint64_t deadline_ms) except -1:
    """The records stay where they are, and the new head points to them."""
    keyspace.shared.set_aside(4, 4 * (len(key) + len(resident.prefix)) + HEADS_BYTES)
    resident.move_to(stored_key(keyspace.database, key))
    return store_large_head(keyspace, key, new_head(keyspace, resident.kind.tag, deadline_ms), resident)


cdef bint store_summarized(Keyspace keyspace, bytes key, bytes plain, bytes summary) except -1:
    """Store a plain head with a summary. Return False, and do nothing, if that takes a Head."""
    cdef Row row
    row.hlc, row.actor = keyspace.shared.clock.tick(), keyspace.shared.actor | 1
    row.annotation, row.tombstone = 0, False
    cdef bytes text = summarized_head(plain, summary, &row)
    if text is not None:
        keyspace.store_row(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), &row)
    return text is not None


cdef Head new_head(Keyspace keyspace, bytes tag, uint64_t deadline_ms):
    hlc, actor = keyspace.stamp()
    head = create_alone(tag, hlc, actor)
    return expire_alone(head, deadline_ms, hlc, actor) if deadline_ms else head


cdef int store_large_head(Keyspace keyspace, bytes key, Head head, Resident resident) except -1:
    head.hlc = keyspace.shared.clock.tick()
    return keyspace.store_head(key, point_to(head, resident.prefix))


cdef inline bint is_named(bytes prefix, const char* key, Py_ssize_t key_bytes) noexcept:
    """Return whether the records of a large collection lie under this key, in any database."""
    return PyBytes_GET_SIZE(prefix) == PREFIX_BYTES + key_bytes + 1 + ID_BYTES and (
        memcmp(PyBytes_AS_STRING(prefix) + PREFIX_BYTES, key, key_bytes) == 0)


cdef int keep_large(Keyspace keyspace, bytes key, Collection value, dict changes) except -1:
    cdef Resident resident = value.resident
    try:
        limits.check_items(PyBytes_GET_SIZE(key), changes, keyspace.shared.pair_bytes_max)
        if len(value) or value.tag == b"x":
            return resident.write_changes(changes)
        keyspace.bury(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key))
    except StoreError:
        resident.roll_back()
        raise
    resident.close()
    return 0


cdef Head head_of(Record record):
    """Of a collection."""
    return decode_head(record.hlc, record.actor, record.stored_head)


cdef Record string_record(const Row* row):
    cdef Record record = Record.__new__(Record)
    cdef Unwrapped string
    unwrap(row, &string)
    record.type, record.value = "string", PyBytes_FromStringAndSize(string.value, string.value_bytes)
    record.deadline_ms, record.annotation = deadline_or_never(string.expiry), string.annotation
    record.hlc, record.actor = string.hlc, string.actor
    return record


cdef Record collection_record(const Row* head):
    cdef Record record = Record.__new__(Record)
    record.type = TYPE_NAMES[<uint8_t>head.value[2]]
    record.stored_head = PyBytes_FromStringAndSize(head.value, head.value_bytes)
    record.deadline_ms, record.annotation = deadline_of(head), head.annotation
    record.hlc, record.actor = head.hlc, head.actor
    return record


cdef uint64_t deadline_of(const Row* row) except? 0:
    """Of a live key, as TTL shows it."""
    cdef Unwrapped string
    if is_head(row):
        return key_deadline_ms(read_head(row)) if is_summarized(row) else deadline_or_never(row.expiry)
    unwrap(row, &string)
    return deadline_or_never(string.expiry)
