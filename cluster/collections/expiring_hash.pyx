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

from struct import Struct
from zlib import crc32

from cluster.collections.deadline_index cimport DeadlineIndex, FieldSchedule
from cluster.collections.hash cimport Hash
from cluster.collections.hash import DEADLINE_MARKER
from cluster.collections.tree cimport Place, item_at, reach, step
from cluster.errors import StoreError
from cluster.versions.fields cimport Input, put_u64, take_u64
from libc.stdint cimport uint8_t, uint64_t

cdef enum:
    MARKER_BYTES = 12
    FIELD_AT = MARKER_BYTES + 4
    DEADLINE_BYTES = 8
    HEAD_BYTES = 1024              # that a head takes beside its key and items, at most

cdef bytes MARKER = DEADLINE_MARKER
cdef object SUMMARY = Struct("<7Q")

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

    cdef uint64_t first_ms, last_ms
    cdef Py_ssize_t fields, timed
    cdef tuple epoch

    def __init__(self, bytes text=None):
        self.epoch = 0, 0
        if text is not None:
            self.first_ms, _, self.last_ms, self.fields, self.timed, hlc, actor = SUMMARY.unpack(text)
            self.epoch = hlc, actor

    cdef bytes text(self):
        """As head.pyx wants it: the earliest deadline, then when the last field ends, then the rest."""
        end_ms = self.last_ms if self.fields == self.timed else 0
        return SUMMARY.pack(self.first_ms, end_ms, self.last_ms, self.fields, self.timed, *self.epoch)

    cdef int count(self, uint64_t deadline_ms) except -1:
        """Count another field with a deadline."""
        self.first_ms = min(self.first_ms, deadline_ms) if self.timed else deadline_ms
        self.last_ms = max(self.last_ms, deadline_ms) if self.timed else deadline_ms
        self.timed += 1
        return 0


cdef class ExpiringHash(Hash):
    """One hash as one command sees it. Changes take effect with `Database.keep`; until then any method may
    raise NeedsDisk, and those about the whole hash do not see them.

    `summary` is that of the head: None for a hash without deadlines, b"" if it is void. `names` are fields to
    read at once."""

    cdef object database, shared, kind
    cdef bytes key
    cdef tuple place
    cdef uint64_t now_ms
    cdef FieldSchedule schedule
    cdef Summary summary                   # None: void, or not counted yet
    cdef Hash whole                        # all stored items, if they are at hand
    cdef dict stored, pending              # name -> value or None: as it was read, and as it is to be written
    cdef dict before                       # changed field -> (whether it was stored, its deadline)
    cdef set counters                      # changed fields that were only added to

    def __init__(self, database, bytes key, bytes summary, names=None):
        self.database, self.key, self.place = database, key, (database.database, key)
        self.shared = database.shared
        self.schedule, self.now_ms = self.shared.field_schedule, self.shared.clock.now_ms
        self.kind = Hash if summary is None else StoredHash
        self.summary = Summary(summary) if summary and len(summary) == SUMMARY.size else None
        self.stored, self.pending, self.before, self.counters = {}, {}, {}, set()
        if summary is not None and (self.summary is None or self.summary.first_ms <= self.now_ms):
            self.schedule.note(database.database, key, self.now_ms)
        if names:
            self.read_fields(names)

    # -- single fields ------------------------------------------------------------------------

    cpdef bytes get(self, bytes field):
        value, deadline_ms = self.entry(field)
        return None if 0 < deadline_ms <= self.now_ms else value

    def __contains__(self, bytes field):
        return self.get(field) is not None

    def deadline(self, bytes field):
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

    def put(self, bytes field, bytes value, uint64_t deadline_ms):
        """Set a field together with its deadline, 0 for none."""
        if field.startswith(MARKER) and (is_deadline(field, value) or is_deadline(field, self.item(field))):
            raise StoreError(RESERVED)
        self.expire(field, 0)
        self.counters.discard(field)
        self.pending[field] = value
        self.expire(field, deadline_ms)

    def expire(self, bytes field, uint64_t deadline_ms):
        """Give a field another deadline, 0 for none. Its value is not written."""
        value, old_ms = self.touch(field)
        if value is not None and (deadline_ms or old_ms):
            self.put_deadline(deadline_name(field, value), deadline_ms)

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
        name = deadline_name(field, value)
        text = self.item(name) if self.kind is StoredHash else self.pending.get(name)
        return value, deadline_in(text) if is_deadline(name, text) else 0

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
            self.read([deadline_name(field, self.stored[field]) for field in fields
                       if self.stored[field] is not None])
        return 0

    cdef int read(self, names) except -1:
        cdef Hash found
        missing = [] if self.whole is not None else [name for name in names if name not in self.stored]
        if not missing:
            return 0
        found = self.database.collection(self.key, self.kind, missing)
        if found.resident is None:
            self.whole = found
        else:
            for name in missing:
                self.stored[name] = found.get(name)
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
        cdef Summary summary = Summary()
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

    def commit(self):
        """Write the changes and the summary. Raises PairTooLarge, WriteRefused; then nothing was stored."""
        if self.pending:
            self.write(self.next_summary())

    cdef Summary next_summary(self):
        """Return the summary after the pending changes."""
        cdef Summary summary = self.summary
        cdef bint has_lost_first = False, has_lost_last = False
        cdef list deadlines = []
        if summary is None:
            summary = Summary()
            summary.fields = len(self.database.collection(self.key, Hash))
        for field, (was_stored, old_ms) in self.before.items():
            value, deadline_ms = self.entry(field)
            summary.fields += (value is not None) - was_stored
            summary.timed -= old_ms != 0
            has_lost_first |= old_ms == summary.first_ms and not 0 < deadline_ms <= old_ms
            has_lost_last |= old_ms == summary.last_ms and deadline_ms < old_ms
            if deadline_ms:
                deadlines.append(deadline_ms)
        if deadlines and self.kind is Hash and has_deadline_item(
                self.database.collection(self.key, Hash) if self.whole is None else self.whole):
            raise StoreError(RESERVED)
        if summary.timed and summary.fields <= SMALL_FIELDS_MAX and (
                has_lost_last or (has_lost_first and not self.keeps_deadline(summary.first_ms))):
            items = dict(self.read_whole().items()) | self.pending
            summary.timed, deadlines = 0, [
                deadline_in(value) for name, value in items.items() if is_deadline(name, value)]
        for deadline_ms in deadlines:
            summary.count(deadline_ms)
        return summary

    cdef bint keeps_deadline(self, uint64_t deadline_ms) except -1:
        """Return whether a stored deadline item that does not change has this time. Many fields often do."""
        cdef Hash items = self.read_whole()
        cdef bytes name, value, text = deadline_text(deadline_ms)
        cdef Place place = Place(NULL, 0)
        cdef Py_ssize_t rank = 0
        if items.fields.few is not None:
            for name, value in items.fields.few.items():
                if value == text and is_deadline(name, value) and name not in self.pending:
                    return True
            return False
        while reach(items.fields.many, &place, rank):
            name, value = <bytes>item_at(place).text, <bytes>item_at(place).value
            if value == text and is_deadline(name, value) and name not in self.pending:
                return True
            step(&place)
            rank += 1
        return False

    cdef int write(self, Summary summary) except -1:
        cdef Hash items = self.whole
        cdef bytes name, value
        cdef Py_ssize_t size = 3 * (len(self.key) + HEAD_BYTES + self.shared.packed_bytes_max)
        if summary.fields == 0 or (summary.fields == summary.timed and summary.last_ms <= self.now_ms):
            self.schedule.drop_index(self.place)
            if self.database.exists(self.key):
                self.database.delete(self.key)
            return 0
        if items is None:
            items = self.database.collection(self.key, self.kind, list(self.pending))
        for name, value in self.pending.items():
            if value is not None:
                self.database.check_size(len(self.key), len(name) + len(value))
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
        return self.write_summary(summary)

    cdef int write_summary(self, Summary summary) except -1:
        cdef DeadlineIndex index
        if not summary.timed:
            self.schedule.drop_index(self.place)
            if self.kind is StoredHash:
                self.database.put_summary(self.key, None)
            return 0
        self.claim(summary)
        self.database.put_summary(self.key, summary.text())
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
    cdef Summary summary = Summary()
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
    return Summary(summary).fields if len(summary) == SUMMARY.size else 0


def copy_summary(database, bytes key, bytes text):
    """Give a hash whose items were just written from elsewhere their summary, or b"" for a void one."""
    cdef Summary summary = Summary(text or None)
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
    return MARKER + fingerprint[:FIELD_AT - MARKER_BYTES] + field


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


cdef list entries_in(list items):
    """Return [(deadline, name), ...] of the deadline items among [(name, value), ...]."""
    return [(deadline_in(value), name) for name, value in items if is_deadline(name, value)]


cdef bint has_deadline_item(Hash items) except -1:
    """Return whether any item has the form of a deadline item. The items need not fit in memory."""
    cdef Place place = Place(NULL, 0)
    cdef Py_ssize_t rank = 0
    if items.fields.few is not None:
        return len(entries_in(items.items())) > 0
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
