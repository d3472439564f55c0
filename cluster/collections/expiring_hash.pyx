"""Hashes whose fields have deadlines of their own (HEXPIRE).

Such a hash is stored like any other, with one more item for each deadline, and a summary in its head:

    field                            -> value
    MARKER fingerprint:u32 field     -> deadline_ms:u64
    summary (versions/head.pyx)         earliest and latest deadline, number of fields and of deadlines

An ExpiringHash is a view of those items that hides deadline items and expired fields. It reads and writes
them by name through the doors of storage/database.pyx, so it works at any size, on one node and on a cluster.

**A user's fields** may have any name, even one that begins with MARKER: a deadline item is known by its name
and its value together (`is_deadline`). Only two things are refused, so that neither is taken for the other:
a field that has the form of a deadline item, and a field and a deadline item of the same name. Before its
first deadline a hash is searched for such fields. That reads all of a large one, a segment at a time, so the
result is kept with its open value (`Hash.is_searched`).

**Merging.** Both kinds of item merge as all items do: the later write wins, and a write wins over a removal
that has not seen it. The fingerprint ties a deadline to the value that it was set for, so a late HEXPIRE
neither brings back an old value nor ends a new one. All numbers share one fingerprint, because HINCRBY keeps
the deadline. A merge voids the summary, and may leave deadline items without their field. Readers then look
at the items, and the next write counts again and removes those orphans.

**Purging.** Expired fields stay stored, and counted in the summary, until `purge` removes them. A small hash
is searched for them. A large one has a DeadlineIndex at the node that writes it. The summary's *epoch*
changes whenever another process writes, which tells that node that its index may have missed a deadline.
"""

from zlib import crc32

from cluster.collections.hash import DEADLINE_MARKER
from cluster.collections.tree cimport Place, item_at, reach, step
from cluster.errors import StoreError
from cluster.versions.fields cimport Input, put_u64, take_u64, u64_at
from cluster.versions.opened cimport lent
from cluster.versions.packed cimport find_item, next_item, open_packed, rewind, text_of
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t
from libc.string cimport memcpy

cdef enum:
    MARKER_BYTES = 12
    FIELD_AT = MARKER_BYTES + 4
    DEADLINE_BYTES = 8
    SUMMARY_BYTES = 56
    HEAD_BYTES = 1024              # that a head takes beside its key and items, at most

cdef bytes MARKER = DEADLINE_MARKER

SMALL_FIELDS_MAX = 128             # up to here a hash is searched, and needs no index
PURGE_ITEMS = 128                  # that one step of `purge` looks at
COUNTED_FIELDS_MAX = 100_000       # that `len` passes
VERIFIED_MAX = 1000                # entries of an index that it looks up
TRIES_PER_FIELD = 64
RESERVED = "ERR a hash cannot have both field deadlines and a field that looks like a stored deadline"


class StoredHash(Hash):
    """The `kind` that asks a keyspace for the stored items of a hash with field deadlines."""


cdef class Summary:
    """`first_ms` and `last_ms` bound the deadlines; they are exact in a small hash. `fields` includes the
    expired ones that are still stored, and `timed` of them have a deadline."""

    cdef bytes text(self):
        """As head.pyx wants it: the earliest deadline, then when the last field ends, then the rest."""
        cdef char[SUMMARY_BYTES] text
        cdef uint64_t end_ms = self.last_ms if self.fields == self.timed else 0
        cdef char* at = put_u64(put_u64(put_u64(text, self.first_ms), end_ms), self.last_ms)
        at = put_u64(put_u64(at, self.fields), self.timed)
        put_u64(put_u64(at, self.epoch[0]), self.epoch[1])
        return text[:SUMMARY_BYTES]

    cdef int count(self, uint64_t deadline_ms) except -1:
        """Count another field with a deadline."""
        self.first_ms = min(self.first_ms, deadline_ms) if self.timed else deadline_ms
        self.last_ms = max(self.last_ms, deadline_ms) if self.timed else deadline_ms
        self.timed += 1
        return 0


cdef Summary summary_from(bytes text):
    """Return the Summary that `text` holds, or that of no fields for None."""
    cdef Summary summary = Summary.__new__(Summary)
    summary.epoch = 0, 0
    if text is None:
        return summary
    cdef Input source = Input(<const uint8_t*>text, <const uint8_t*>text + len(text))
    summary.first_ms = take_u64(&source)
    take_u64(&source)
    summary.last_ms = take_u64(&source)
    summary.fields = take_u64(&source)
    summary.timed = take_u64(&source)
    hlc = take_u64(&source)
    summary.epoch = hlc, take_u64(&source)
    return summary


cdef ExpiringHash expiring_hash(database, bytes key, bytes summary, names, bytes plain_head):
    """Return the view of a hash whose head has this `summary`: None without deadlines, b"" if it is void.
    `names` are fields to read at once. A single node gives the head without its summary, too."""
    cdef ExpiringHash view = ExpiringHash.__new__(ExpiringHash)
    cdef Row row
    view.database, view.key, view.place = database, key, (database.database, key)
    view.shared = database.shared
    view.schedule, view.now_ms = view.shared.field_schedule, view.shared.clock.now_ms
    view.kind = Hash if summary is None else StoredHash
    view.summary = summary_from(summary) if summary and len(summary) == SUMMARY_BYTES else None
    view.stored, view.pending, view.before, view.counters = {}, {}, {}, set()
    if summary is not None and (view.summary is None or view.summary.first_ms <= view.now_ms):
        view.schedule.note(view.place[0], key, view.now_ms)
    if plain_head is not None:
        row = lent((0, 0, plain_head))
        view.head = plain_head if open_packed(&row, view.now_ms, &view.packed) else None
    if names:
        view.read_fields(names)
    return view


cdef ExpiringHash open_expiring(database, bytes key, list fields):
    """Return the hash under a key as one that takes deadlines, with these fields read."""
    cdef Hash found = database.collection(key, Hash, fields)
    if type(found) is ExpiringHash:
        return <ExpiringHash>found
    cdef ExpiringHash view = expiring_hash(database, key, None, None, None)
    view.take_value(found)
    view.read_fields(fields)
    return view


cdef class ExpiringHash(Hash):
    """One hash as one command sees it. Changes take effect with `Database.keep`; until then any method may
    raise NeedsDisk, and those about the whole hash do not see them."""

    # -- single fields ------------------------------------------------------------------------

    cpdef bytes get(self, bytes field):
        value, deadline_ms = self.entry(field)
        return None if 0 < deadline_ms <= self.now_ms else value

    def __contains__(self, bytes field):
        return self.get(field) is not None

    cpdef object deadline(self, bytes field):
        """Return the deadline of a field in ms, 0 if it has none, or None if there is no such field."""
        value, deadline_ms = self.entry(field)
        return None if value is None or 0 < deadline_ms <= self.now_ms else deadline_ms

    cpdef bint set(self, bytes field, bytes value, bint adds=False) except -1:
        """Return whether the field is new. It keeps its deadline only if it is added to."""
        deadline_ms = self.deadline(field)
        if not adds or deadline_ms is None:
            self.put(field, value, 0)
            return deadline_ms is None
        if is_deadline(field, value):
            raise StoreError(RESERVED)
        old = self.get(field)
        if field not in self.pending:
            self.counters.add(field)
        self.touch(field)
        self.pending[field] = value
        if deadline_ms and deadline_name(field, old) != deadline_name(field, value):
            self.put_deadline(deadline_name(field, old), 0)
            self.put_deadline(deadline_name(field, value), deadline_ms)
        return False

    cpdef int put(self, bytes field, bytes value, uint64_t deadline_ms) except -1:
        """Set a field together with its deadline, 0 for none."""
        if field.startswith(MARKER) and (is_deadline(field, value) or is_deadline(field, self.item(field))):
            raise StoreError(RESERVED)
        self.expire(field, 0)
        self.counters.discard(field)
        self.pending[field] = value
        return self.expire(field, deadline_ms)

    cpdef int expire(self, bytes field, uint64_t deadline_ms) except -1:
        """Give a field another deadline, 0 for none. Its value is not written."""
        value, old_ms = self.touch(field)
        if value is not None and (deadline_ms or old_ms):
            self.put_deadline(self.name_of(field, value), deadline_ms)
        return 0

    cdef int put_deadline(self, bytes name, uint64_t deadline_ms) except -1:
        """Write a deadline item, or remove it for 0."""
        cdef bytes there = self.item(name)
        if there is not None and not is_deadline(name, there):
            raise StoreError(RESERVED)
        self.pending[name] = deadline_text(deadline_ms) if deadline_ms else None
        return 0

    cpdef bint remove(self, bytes field) except -1:
        if self.get(field) is None:
            return False
        self.erase(field)
        return True

    cdef int erase(self, bytes field) except -1:
        self.expire(field, 0)
        self.counters.discard(field)
        self.pending[field] = None
        return 0

    cdef tuple touch(self, bytes field):
        """Return the `entry` of a field that is about to change."""
        if self.summary is None and self.kind is StoredHash:
            self.summary = self.recount()
        value, deadline_ms = self.entry(field)
        self.before.setdefault(field, (value is not None, deadline_ms))
        return value, deadline_ms

    cdef tuple entry(self, bytes field):
        """Return (value or None, deadline or 0) of a field, even of an expired one."""
        cdef bytes value = self.item(field), text
        if value is None or (self.kind is StoredHash and is_deadline(field, value)):
            return None, 0
        name = self.name_of(field, value)
        text = self.item(name) if self.kind is StoredHash else self.pending.get(name)
        return value, deadline_in(text) if is_deadline(name, text) else 0

    cdef bytes name_of(self, bytes field, bytes value):
        """Return `deadline_name`, which a command needs several times for each field."""
        if field is not self.named_field or value is not self.named_value:
            self.named_field, self.named_value, self.last_name = field, value, deadline_name(field, value)
        return self.last_name

    cdef bytes item(self, bytes name):
        if name in self.pending:
            return self.pending[name]
        if self.whole is None and name not in self.stored:
            self.read((name,))
        return self.stored[name] if self.whole is None else self.whole.get(name)

    cdef int read_fields(self, fields) except -1:
        """Read fields and their deadlines, in two requests to the store at most."""
        self.read(fields)
        if self.whole is None and self.kind is StoredHash:
            self.read([self.name_of(field, self.stored[field]) for field in fields
                       if self.stored[field] is not None])
        return 0

    cdef int read(self, names) except -1:
        cdef bytes name
        cdef Input value
        cdef list missing = [] if self.whole is not None else [
            name for name in names if name not in self.stored]
        if self.head is not None:
            for name in missing:
                self.stored[name] = text_of(value) if find_item(
                    &self.packed, name, len(name), &value) else None
            return 0
        if len(missing) > 1 or (missing and self.paged is None):
            self.take_value(self.database.collection(self.key, self.kind, missing))
        if self.whole is None:
            for name in missing:
                self.stored[name] = self.paged.get(name)
        return 0

    cdef int take_value(self, Hash found) except -1:
        if found.resident is None:
            self.whole = found
        else:
            self.paged = found
        return 0

    # -- all fields ---------------------------------------------------------------------------

    def __bool__(self):
        return self.kind is StoredHash or len(self) > 0

    def __len__(self):
        """Count the live fields. If that takes a pass over a very large hash, it would stall all clients:
        then expired fields are counted until they are purged, as Redis always does."""
        cdef Summary summary = self.summary
        cdef DeadlineIndex index = self.index()
        cdef bytes name, value
        cdef Py_ssize_t expired = 0
        if summary is None:
            return len(self.items())
        if self.now_ms < summary.first_ms:
            return summary.fields
        if self.now_ms >= summary.last_ms:
            return summary.fields - summary.timed
        if index is not None and index.covers(self.now_ms):
            entries = index.due(self.now_ms, VERIFIED_MAX + 1)
            if len(entries) <= VERIFIED_MAX:
                return summary.fields - len(self.verified(entries))
        if summary.fields <= COUNTED_FIELDS_MAX:
            for name, value in self.read_whole().items():
                expired += is_deadline(name, value) and deadline_in(value) <= self.now_ms
        return summary.fields - expired

    def items(self):
        cdef Hash whole = self.read_whole()
        cdef bytes name, value
        cdef list pairs = []
        cdef set expired = set()
        if self.kind is Hash:
            return whole.items()
        for name, value in whole.items():
            if not is_deadline(name, value):
                pairs.append((name, value))
            elif deadline_in(value) <= self.now_ms and has_field(whole, name):
                expired.add(name[FIELD_AT:])
        return [pair for pair in pairs if pair[0] not in expired] if expired else pairs

    def names(self):
        return [field for field, _ in self.items()]

    def values(self):
        return [value for _, value in self.items()]

    def sample(self, Py_ssize_t count, chance):
        """Return random (field, value) pairs: up to `count` distinct ones, or `-count` that may repeat. A few
        of a large hash are found by trying stored items, which takes no pass over all of them.
        `chance` is a random.Random."""
        cdef Hash whole = self.read_whole()
        cdef Py_ssize_t size = len(whole), tries = TRIES_PER_FIELD * min(abs(count), size)
        cdef list drawn = []
        cdef set taken = set()
        for _ in range(tries if tries < size else 0):
            name, value = whole.at(chance.randrange(size))
            if (count < 0 or name not in taken) and self.get(name) is not None:
                drawn.append((name, value))
                taken.add(name)
                if len(drawn) == abs(count):
                    return drawn
        pairs = self.items() if count else []
        if count < 0 and pairs:
            return chance.choices(pairs, k=-count)
        return chance.sample(pairs, count) if 0 < count < len(pairs) else pairs

    def scan(self, cursor, count):
        cursor, items = self.database.collection(self.key, self.kind).scan(cursor, 2 * min(count, 1 << 40))
        self.stored.update(items)
        self.read_fields([name for name, value in items if not is_deadline(name, value)])
        return cursor, [(name, value) for name, value in items if self.get(name) is not None]

    cdef Hash read_whole(self):
        if self.whole is None:
            self.whole = self.database.collection(self.key, self.kind)
        return self.whole

    cdef Summary recount(self):
        """Return the summary of what is stored, and have deadline items without a field removed."""
        cdef Hash whole = self.read_whole()
        cdef Summary summary = summary_from(None)
        cdef bytes name, value
        for name, value in whole.items():
            if not is_deadline(name, value):
                summary.fields += 1
            elif has_field(whole, name):
                summary.count(deadline_in(value))
            else:
                self.pending[name] = None
        return summary

    # -- writing ------------------------------------------------------------------------------

    cpdef int commit(self) except -1:
        """Write the changes and the summary. Raises PairTooLarge, WriteRefused; then nothing was stored."""
        return self.write(self.next_summary()) if self.pending else 0

    cdef Summary next_summary(self):
        """Return the summary after the pending changes."""
        cdef Summary summary = self.summary, unchanged
        cdef bint has_lost_first = False, has_lost_last = False, was_stored
        cdef uint64_t old_ms, deadline_ms
        cdef list deadlines = []
        if summary is None:
            summary = summary_from(None)
            summary.fields = len(self.read_whole())
        for field, (was_stored, old_ms) in self.before.items():
            value, deadline_ms = self.entry(field)
            summary.fields += (value is not None) - was_stored
            summary.timed -= old_ms != 0
            has_lost_first |= old_ms == summary.first_ms and not 0 < deadline_ms <= old_ms
            has_lost_last |= old_ms == summary.last_ms and deadline_ms < old_ms
            if deadline_ms:
                deadlines.append(deadline_ms)
        if deadlines and self.kind is Hash and has_deadline_item(self.read_whole()):
            raise StoreError(RESERVED)
        if summary.timed and summary.fields <= SMALL_FIELDS_MAX and (has_lost_last or has_lost_first):
            unchanged = self.unchanged_deadlines(0 if has_lost_last else summary.first_ms)
            if unchanged is not None:
                summary.first_ms, summary.last_ms = unchanged.first_ms, unchanged.last_ms
                summary.timed, deadlines = unchanged.timed, [
                    deadline_in(value) for name, value in self.pending.items() if is_deadline(name, value)]
        for deadline_ms in deadlines:
            summary.count(deadline_ms)
        return summary

    cdef Summary unchanged_deadlines(self, uint64_t sought_ms):
        """Count the stored deadline items that do not change. Return None at the first that has the sought
        time, which many fields often share."""
        cdef Summary found = summary_from(None)
        cdef Input subkey, text
        cdef Place place = Place(NULL, 0)
        cdef Py_ssize_t rank = 0
        if self.head is not None:
            rewind(&self.packed)
            while next_item(&self.packed, &subkey, &text):
                if text.end - text.at == DEADLINE_BYTES and counts_as(
                        found, self.pending, text_of(subkey), text_of(text), sought_ms):
                    return None
            return found
        cdef Hash items = self.read_whole()
        if items.fields.few is not None:
            for name, value in items.fields.few.items():
                if counts_as(found, self.pending, name, value, sought_ms):
                    return None
            return found
        while reach(items.fields.many, &place, rank):
            if counts_as(found, self.pending, <bytes>item_at(place).text, <bytes>item_at(place).value,
                         sought_ms):
                return None
            step(&place)
            rank += 1
        return found

    cdef int write(self, Summary summary) except -1:
        cdef bytes name, value, text = None
        if summary.fields == 0 or (summary.fields == summary.timed and summary.last_ms <= self.now_ms):
            self.schedule.drop_index(self.place)
            if self.database.exists(self.key):
                self.database.delete(self.key)
            return 0
        for name, value in self.pending.items():
            if value is not None:
                self.database.check_size(len(self.key), len(name) + len(value))
        if summary.timed:
            self.claim(summary)
            text = summary.text()
        if self.paged is not None or not self.database.keep_with_summary(self.key, self.pending, text):
            self.write_items()
            if summary.timed or self.kind is StoredHash:
                self.database.put_summary(self.key, text)
        return self.follow_summary(summary)

    cdef int write_items(self) except -1:
        """Keep the pending changes, and room for the summary."""
        cdef Hash items = self.paged if self.whole is None else self.whole
        cdef bytes name, value
        cdef Py_ssize_t size = 3 * (len(self.key) + HEAD_BYTES + <Py_ssize_t>self.shared.packed_bytes_max)
        if items is None:
            items = self.database.collection(self.key, self.kind, list(self.pending))
        for name, value in self.pending.items():
            size += len(self.key) + len(name) + (0 if value is None else len(value))
        self.shared.set_aside(len(self.pending) + 2, size)
        cdef bint was_searched = items.is_searched
        for name, value in self.pending.items():
            if value is None:
                items.remove(name)
            else:
                items.set(name, value, name in self.counters)
        items.is_searched = was_searched   # these deadline items are real
        self.database.keep(self.key, items)
        return 0

    cdef int follow_summary(self, Summary summary) except -1:
        """Tell the schedule and the index of what was written."""
        cdef DeadlineIndex index
        if not summary.timed:
            return self.schedule.drop_index(self.place)
        self.schedule.note(self.place[0], self.key, max(summary.first_ms, self.now_ms))
        index = self.schedule.index(self.place, summary.epoch)
        if index is not None:
            for name, value in self.pending.items():
                if is_deadline(name, value):
                    index.add(deadline_in(value), name)
            # Replaced deadlines stay listed, since a write may fail. The next purge makes a new index.
            if index.cursor is None and index.entries.size > 2 * summary.timed + PURGE_ITEMS:
                self.schedule.drop_index(self.place)
        return 0

    cdef bint claim(self, Summary summary) except -1:
        """Start a new epoch unless this process wrote last; return whether it had to."""
        if summary.epoch[1] == self.shared.actor:
            return False
        summary.epoch = self.shared.clock.stamp(), self.shared.actor
        return True

    # -- purging ------------------------------------------------------------------------------

    def purge(self):
        """Remove some expired fields, write that, and schedule the next step. Return (how many, the time of
        that step or 0)."""
        cdef Summary summary = self.summary
        cdef bint is_void = summary is None
        if is_void:
            summary = self.summary = self.recount()
        elif self.now_ms < summary.first_ms:
            self.schedule.note(self.place[0], self.key, summary.first_ms)
            return 0, summary.first_ms
        if summary.fields > SMALL_FIELDS_MAX:
            return self.purge_by_index(is_void)
        items = self.read_whole().items()
        fields = self.verified(entries_in(items))
        summary = self.summary = self.recount()
        for field in fields:
            self.erase(field)
        self.write(self.next_summary())
        return len(fields), summary.first_ms if summary.timed else 0

    cdef tuple purge_by_index(self, bint must_write):
        """Take one step of the scan that fills the index, or else remove what is first in it.

        An entry stays until a later step finds its item gone, since this step's write may fail."""
        cdef Summary summary = self.summary
        cdef DeadlineIndex index
        cdef list entries
        must_write |= self.claim(summary)
        index = self.schedule.index(self.place, summary.epoch)
        if index is None or (index.cursor is None and not index.entries.size):
            index = self.schedule.new_index(self.place, summary.epoch)
        cursor = index.cursor
        if cursor is None:
            entries = index.due(self.now_ms, PURGE_ITEMS)
        else:
            cursor, items = self.database.collection(self.key, self.kind).scan(cursor, PURGE_ITEMS)
            entries = entries_in(items)
        fields = self.verified(entries)
        for deadline_ms, name in entries:
            if self.is_current(deadline_ms, name):
                index.add(deadline_ms, name)
            else:
                index.remove(deadline_ms, name)
        for field in fields:
            self.erase(field)
        summary = self.next_summary()
        if not cursor:
            first_ms = index.first_ms({entry for entry in entries if entry[0] <= self.now_ms})
            first_ms = first_ms or min(index.horizon_ms, self.now_ms)
            must_write |= first_ms > self.now_ms
            summary.first_ms = first_ms
        if fields or must_write:
            self.write(summary)
        index.cursor = cursor or None
        return len(fields), summary.first_ms if summary.timed else 0

    cdef list verified(self, list entries):
        """Return the fields that have expired according to these entries, where the store agrees."""
        cdef list due = [entry for entry in entries if entry[0] <= self.now_ms]
        self.read([name for _, stored in due for name in (stored, stored[FIELD_AT:])])
        return [name[FIELD_AT:] for deadline_ms, name in due if self.is_current(deadline_ms, name)]

    cdef bint is_current(self, uint64_t deadline_ms, bytes name) except -1:
        """Return False for an entry that has expired and is no longer the deadline of its field."""
        if deadline_ms > self.now_ms:
            return True
        value = self.item(name[FIELD_AT:])
        return value is not None and self.item(name) == deadline_text(deadline_ms) and (
            deadline_name(name[FIELD_AT:], value) == name)

    cdef DeadlineIndex index(self):
        return None if self.summary is None else self.schedule.index(self.place, self.summary.epoch)


def replace_with_deadlines(database, bytes key, fields, uint64_t deadline_ms=0):
    """Store a hash of [(field, value, deadline or 0), ...] in place of whatever a key has, as
    `Database.replace` does. Fields are distinct; those that have expired are left out."""
    cdef Hash items = Hash()
    cdef Summary summary = summary_from(None)
    now_ms = database.shared.clock.now_ms
    cdef bint has_imitation = False
    for field, value, field_ms in fields:
        if not 0 < field_ms <= now_ms:
            has_imitation |= is_deadline(field, value)
            items.set(field, value)
            summary.fields += 1
        if field_ms > now_ms:
            items.set(deadline_name(field, value), deadline_text(field_ms))
            summary.count(field_ms)
    if summary.timed and (has_imitation or len(items) < summary.fields + summary.timed):
        raise StoreError(RESERVED)
    database.replace(key, items, deadline_ms)
    if summary.timed:
        copy_summary(database, key, summary.text())


def count_fields(bytes summary):
    """Return how many fields a summary counts, including those that have expired."""
    return summary_from(summary).fields if len(summary) == SUMMARY_BYTES else 0


def copy_summary(database, bytes key, bytes text):
    """Give a hash whose items were just written from elsewhere their summary, or b"" for a void one."""
    cdef Summary summary = summary_from(text or None)
    summary.epoch = 0, 0
    database.put_summary(key, summary.text() if text else text)
    database.shared.field_schedule.note(database.database, key, summary.first_ms)


def deadline_item_name(bytes field, bytes value):
    """Return the name of the item that holds the deadline of a field with this value, if it has one."""
    return deadline_name(field, value)


def stored_deadline(bytes name, bytes value):
    """Return the deadline in ms that an item holds, or None if the item is a field."""
    return deadline_in(value) if is_deadline(name, value) else None


cdef bytes deadline_name(bytes field, bytes value):
    cdef char[8] fingerprint
    put_u64(fingerprint, 0 if is_number(value) else crc32(value) or 1)
    cdef bytes name = PyBytes_FromStringAndSize(NULL, FIELD_AT + len(field))
    cdef char* at = PyBytes_AS_STRING(name)
    memcpy(at, <const char*>MARKER, MARKER_BYTES)
    memcpy(at + MARKER_BYTES, fingerprint, FIELD_AT - MARKER_BYTES)
    memcpy(at + FIELD_AT, <const char*>field, len(field))
    return name


cdef bint is_number(bytes value) except -1:
    """Return whether it looks as HINCRBY or HINCRBYFLOAT write numbers: digits, maybe a sign and a point."""
    cdef const char* text = value
    cdef Py_ssize_t size = len(value), first = text[0] == c"-", at
    cdef bint has_point = False
    for at in range(first, size):
        if text[at] == c"." and not has_point and first < at < size - 1:
            has_point = True
        elif not c"0" <= text[at] <= c"9":
            return False
    return size > first


cdef inline bint is_deadline(bytes name, bytes value) except -1:
    """Return whether an item has the form of a deadline item. `value` may be None."""
    return value is not None and len(value) == DEADLINE_BYTES and len(name) >= FIELD_AT and (
        name.startswith(MARKER))


cdef inline bint counts_as(Summary summary, dict pending, bytes name, bytes value,
                           uint64_t sought_ms) except -1:
    """Count an item if it is a deadline that is not pending. Return whether it is that and the sought one."""
    if not is_deadline(name, value) or name in pending:
        return False
    summary.count(u64_at(<const uint8_t*>value))
    return sought_ms != 0 and u64_at(<const uint8_t*>value) == sought_ms


cdef list entries_in(list items):
    """Return [(deadline, name), ...] of the deadline items among [(name, value), ...]."""
    return [(deadline_in(value), name) for name, value in items if is_deadline(name, value)]


cdef bint has_deadline_item(Hash items) except -1:
    """Return whether any item has the form of a deadline item. The items need not fit in memory."""
    cdef Place place = Place(NULL, 0)
    cdef Py_ssize_t rank = 0
    if items.fields.few is not None:
        for name, value in items.fields.few.items():
            if is_deadline(name, value):
                return True
        return False
    while not items.is_searched and reach(items.fields.many, &place, rank):
        if is_deadline(<bytes>item_at(place).text, <bytes>item_at(place).value):
            return True
        step(&place)
        rank += 1
    items.is_searched = True
    return False


cdef bint has_field(Hash items, bytes name) except -1:
    """Return whether the value that a deadline item was written for is among the items."""
    cdef bytes field = name[FIELD_AT:], value = items.get(field)
    return value is not None and deadline_name(field, value) == name


cdef bytes deadline_text(uint64_t deadline_ms):
    cdef char[DEADLINE_BYTES] text
    put_u64(text, deadline_ms)
    return text[:DEADLINE_BYTES]


cdef uint64_t deadline_in(bytes text) except? 0:
    cdef Input source = Input(<const uint8_t*>text, <const uint8_t*>text + len(text))
    return take_u64(&source)
