"""Streams: entries in the order of their ids, and groups that read them together.

An id is 16 bytes, milliseconds and a counter, so that its bytes have the order of ids. Stored:

    i                       last id, entries ever added, greatest id that was deleted
    x id                    fields and values by turns
    g group                 last id delivered, entries read (-1: unknown), [floor, if that is another id]
    p group id              consumer, when it was delivered, how often      what is not acknowledged
    c group consumer        when it last asked, when it last got something
    r group name            ids that the group has finished                 see receipts.py

`group` is its length and its name. A stream may be without entries; one that never was has no "i". As long as
a large stream on a single node has all entries that were ever added, XADD does not write "i": they tell it.

On a cluster an entry may turn up behind a group, when two sides of a cut meet. So there a group remembers its
*floor*, the id at which it began. An entry between floor and last id that is neither pending nor in a receipt
was *missed*, and is delivered next. On a single node the floor follows the last id: there are no receipts.
"""

from struct import Struct

from cluster.collections.big_endian cimport number_at, put_big_endian
from cluster.collections.collection cimport Collection
from cluster.collections.ids cimport Ids, number_in
from cluster.collections.receipts import Receipts
from cluster.collections.tree cimport item_at
from cluster.versions.value_types import STREAM
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport INT64_MAX, uint64_t
from libc.string cimport memcpy

ID = Struct(">QQ")
STATE = Struct(">16sQ16s")
READ = Struct(">16sq")
DELIVERED = Struct(">QQ")
SEEN = Struct(">qq")
LENGTH = Struct(">I")
LEAST, MOST = ID.pack(0, 0), ID.pack((1 << 64) - 1, (1 << 64) - 1)
UNKNOWN = -1
cdef enum:
    RANK_STEP = 100_000
    RANKS_MAX = 100
    TRIM_PORTION_MAX = 1024                # entries that are fetched at a time to see who refers to them


cdef uint64_t own_counter(uint64_t counter, int rank) noexcept:
    """Return the first counter from this one on that no other replica uses, should two take entries at once.
    The first replica counts as Redis does; the counter of the second ends in 0100000, that of the third in
    0200000."""
    cdef uint64_t period = <uint64_t>RANKS_MAX * RANK_STEP
    cdef uint64_t own = counter + (period + rank * RANK_STEP - counter % period) % period
    return own if rank and own > counter else counter


cpdef bytes packed(words):
    """Each with its length before it."""
    cdef bytes word
    cdef Py_ssize_t size = 0
    for word in words:
        size += 4 + len(word)
    cdef bytes text = PyBytes_FromStringAndSize(NULL, size)
    cdef char* at = text
    for word in words:
        memcpy(put_big_endian(at, len(word), 4), <char*>word, len(word))
        at += 4 + len(word)
    return text


cpdef tuple unpacked(bytes text):
    cdef list words = []
    cdef Py_ssize_t at = 0, size
    while at + 4 <= len(text):
        size = number_at(<char*>text + at, 4)
        words.append(text[at + 4:at + 4 + size])
        at += 4 + size
    return tuple(words)


cdef bytes subkey_of(bytes id):
    cdef bytes subkey = PyBytes_FromStringAndSize(NULL, 1 + len(id))
    (<char*>subkey)[0] = c"x"
    memcpy(<char*>subkey + 1, <char*>id, len(id))
    return subkey


cdef bytes encoded_state(bytes last_id, uint64_t entries_added, bytes deleted_id):
    """Return the item "i", as STATE has it."""
    cdef char[STATE_BYTES] state
    assert len(last_id) == len(deleted_id) == ID_BYTES
    memcpy(state, <char*>last_id, ID_BYTES)
    memcpy(put_big_endian(state + ID_BYTES, entries_added, 8), <char*>deleted_id, ID_BYTES)
    return state[:STATE_BYTES]


cdef class Entries(Ids):
    """They are put in as they are stored, which is one object each, and come out as words."""

    cpdef get(self, bytes id):
        text = Ids.get(self, id)
        return None if text is None else unpacked(text)

    cpdef list slice(self, Py_ssize_t rank, Py_ssize_t count, bint backwards=False):
        return [(id, unpacked(text)) for id, text in Ids.slice(self, rank, count, backwards)]


cdef class Pending:
    """An entry that a consumer has and has not acknowledged."""


cdef Pending new_pending(Consumer consumer, delivered_ms, count):
    cdef Pending pending = Pending.__new__(Pending)
    pending.consumer, pending.delivered_ms, pending.count = consumer, delivered_ms, count
    return pending


cdef class Consumer:
    """`active_ms` -1: it has never got anything."""

    def __init__(self, name, seen_ms=0, active_ms=-1):
        self.name, self.seen_ms, self.active_ms, self.pending = name, seen_ms, active_ms, Ids()


cdef class Group:
    """`pending` of all its consumers. `missed`: None until Stream.missed has looked for them."""

    def __init__(self, name, last_id=LEAST, entries_read=UNKNOWN):
        self.name, self.last_id, self.entries_read = name, last_id, entries_read
        self.pending, self.consumers, self.prefix = Ids(), {}, packed([name])
        self.floor, self.receipts, self.missed = last_id, Receipts(), None


cdef class Stream(Collection):
    name, tag = STREAM.name, STREAM.tag

    def __init__(self):
        self.exists = False
        self.last_id = self.deleted_id = LEAST
        self.entries_added = 0
        self.entries, self.groups, self.orphans = Entries(), {}, {}

    def __len__(self):
        return self.entries.tree.size

    def attach(self, list trees):
        """Only the entries are paged."""
        self.entries.attach(trees[0])

    def count_loose(self):
        """Return the number of its items that are not entries."""
        cdef Group group
        cdef Py_ssize_t count = 1
        for group in self.groups.values():
            count += 1 + len(group.consumers) + group.pending.tree.size
        return count

    # -- stored items -------------------------------------------------------------------------

    def take(self, items):
        """Groups come before what belongs to them in the order of subkeys; any order will do."""
        for subkey, value in items:
            kind, rest = subkey[:1], subkey[1:]
            if kind == b"x":
                self.entries.put(rest, value)
            elif kind == b"i":
                self.exists = True
                self.last_id, self.entries_added, self.deleted_id = STATE.unpack(value)
            elif kind == b"g":
                group = self.group_named(rest)
                group.last_id, group.entries_read = READ.unpack_from(value)
                group.floor = value[READ.size:] or group.last_id
            else:
                self.take_part_of_group(kind, rest, value)
        if len(self.entries):              # after a cut "i" is that of one side, and entries are of both
            self.last_id = max(self.last_id, self.entries.last()[0])
            self.entries_added = max(self.entries_added, len(self.entries))
        for group in self.groups.values():
            if group.floor < group.last_id:        # it has read that entry, which may be deleted by now
                self.last_id = max(self.last_id, group.last_id)

    def take_part_of_group(self, kind, rest, value):
        (size,) = LENGTH.unpack_from(rest)
        name, rest = rest[4:4 + size], rest[4 + size:]
        if kind == b"r" and name not in self.groups:
            self.orphans.setdefault(name, Receipts()).stored.put(rest, value)
            return
        group = self.group_named(name)
        if kind == b"c":
            consumer = self.consumer_named(group, rest)
            consumer.seen_ms, consumer.active_ms = SEEN.unpack(value)
        elif kind == b"r":
            group.receipts.stored.put(rest, value)
        else:
            delivered_ms, count = DELIVERED.unpack_from(value)
            consumer = self.consumer_named(group, value[DELIVERED.size:])
            pending = new_pending(consumer, delivered_ms, count)
            group.pending.put(rest, pending)
            consumer.pending.put(rest, pending)

    def group_named(self, name):
        if name not in self.groups:
            self.groups[name] = group = Group(name)
            group.receipts = self.orphans.pop(name, group.receipts)
        return self.groups[name]

    def consumer_named(self, group, name):
        if name not in group.consumers:
            group.consumers[name] = Consumer(name)
        return group.consumers[name]

    cpdef note_state(self):
        self.exists = True
        self.changed[b"i"] = encoded_state(self.last_id, self.entries_added, self.deleted_id)

    def note_group(self, Group group):
        floor = b"" if group.floor == group.last_id else group.floor
        self.changed[b"g" + group.name] = READ.pack(group.last_id, group.entries_read) + floor

    def note_receipts(self, Group group, dict changes):
        for name, receipt in changes.items():
            self.changed[b"r" + group.prefix + name] = receipt

    def note_consumer(self, Group group, Consumer consumer):
        self.changed[b"c" + group.prefix + consumer.name] = SEEN.pack(
            consumer.seen_ms, consumer.active_ms)

    # -- entries ------------------------------------------------------------------------------

    def add(self, bytes id, words):
        """An entry behind all others."""
        self.add_entry(id, packed(words))

    cdef int add_entry(self, bytes id, bytes entry) except -1:
        """The same for one that is `packed`."""
        self.changed[subkey_of(id)] = entry
        self.entries.tree.put(number_in(id), id, entry)
        self.last_id = id
        self.entries_added += 1
        if self.resident is None or not self.is_complete():
            self.note_state()
        return 0

    cdef bint is_complete(self) noexcept:
        return self.entries_added == <uint64_t>self.entries.tree.size

    def remove(self, id):
        """Whether it was there."""
        if not self.entries.remove(id):
            return False
        self.changed[subkey_of(id)] = None
        if id > self.deleted_id:
            self.deleted_id = id
        self.note_state()
        return True

    cpdef trim(self, Py_ssize_t count):
        """Remove the first `count` entries. They do not count as deleted one by one."""
        if count and self.is_complete():
            self.note_state()
        for id, _ in Ids.slice(self.entries, 0, count):
            self.entries.tree.remove(number_in(id), id)
            self.changed[subkey_of(id)] = None

    def trim_unreferenced(self, Py_ssize_t end, Py_ssize_t count):
        """Remove up to `count` of the first `end` entries, those that no group refers to. Return how many."""
        cdef Group group
        cdef list chosen = []
        cdef Py_ssize_t start = 0, portion = min(count, TRIM_PORTION_MAX)
        for group in self.groups.values():
            end = min(end, self.entries.rank(group.last_id, True))
        while start < end and len(chosen) < count:
            chosen += [id for id, _ in Ids.slice(self.entries, start, min(portion, end - start))
                       if not has_reference(self, id)]
            start += portion
            portion = min(2 * portion, TRIM_PORTION_MAX)
        del chosen[count:]
        for id in chosen:
            self.entries.remove(id)
            self.changed[subkey_of(id)] = None
        if chosen:
            self.note_state()
        return len(chosen)

    def trim_with_references(self, Py_ssize_t count):
        """Remove the first `count` entries, also from the pending ones of each group."""
        for id, _ in Ids.slice(self.entries, 0, count):
            self.drop_references(id)
        self.trim(count)

    def is_referenced(self, bytes id):
        """Return whether some group has yet to read or to acknowledge an id, which need not be an entry's."""
        return has_reference(self, id)

    def drop_references(self, bytes id):
        """The entry is pending in no group any more. It has to be removed, or the groups have missed it."""
        for group in self.groups.values():
            self.acknowledge(group, id)

    def set_id(self, last_id, entries_added=None, deleted_id=None):
        for group in self.groups.values():
            if max(group.floor, last_id) < group.last_id:      # as in Redis, it skips what is added there
                self.move_group(group, group.last_id, group.entries_read)
        self.last_id = last_id
        self.first_pack.end = 0
        if entries_added is not None:
            self.entries_added = entries_added
        if deleted_id is not None:
            self.deleted_id = deleted_id
        self.note_state()

    # -- groups -------------------------------------------------------------------------------

    def create_group(self, name, last_id, entries_read):
        self.groups[name] = Group(name, last_id, entries_read)
        self.note_group(self.groups[name])
        if name in self.orphans:
            self.note_receipts(self.groups[name], self.orphans.pop(name).clear())

    def destroy_group(self, name):
        group = self.groups.pop(name)
        for consumer in list(group.consumers.values()):
            self.remove_consumer(group, consumer)
        self.note_receipts(group, group.receipts.clear())
        self.changed[b"g" + name] = None

    def move_group(self, group, last_id, entries_read):
        """What it reads next stands behind `last_id`."""
        group.floor, group.missed = last_id, None
        self.note_receipts(group, group.receipts.clear())
        self.advance_group(group, last_id, entries_read, False)

    def advance_group(self, Group group, last_id, entries_read, is_alone):
        """It has read up to `last_id`. `is_alone`: no other node adds entries."""
        if is_alone and group.floor == group.last_id:
            group.floor = last_id
        group.last_id, group.entries_read = last_id, entries_read
        self.note_group(group)

    def hand_out(self, Group group, list ids, bytes consumer_name, now_ms, bint is_alone, stamp):
        """A consumer has read these entries for the first time. They are pending, or finished if there is a
        `stamp` for that. The group counts them, unless it may have passed removed ones."""
        cdef bytes id, last_id = group.last_id, first_id = self.first_id()
        entries_read = group.entries_read
        for id in ids:
            if entries_read != UNKNOWN and first_id <= last_id < id and not self.has_gap_behind(last_id):
                entries_read += 1
            else:
                entries_read = self.entries_up_to(max(id, last_id))
            last_id = max(id, last_id)
        self.advance_group(group, last_id, min(entries_read, INT64_MAX), is_alone)
        consumer = self.see_consumer(group, consumer_name, now_ms, active=True)
        if stamp is not None:
            return self.finish(group, ids, stamp)
        for id in ids:
            self.deliver(group, id, consumer, now_ms, 1)

    def first_id(self):
        return <bytes>item_at(self.entries.tree.at(0)).text if self.entries.tree.size else LEAST

    def has_gap_behind(self, bytes id):
        """Whether an entry behind `id` was deleted, so that counting is no use."""
        return self.entries.tree.size > 0 and self.deleted_id != LEAST and id <= self.deleted_id

    def entries_up_to(self, bytes id):
        """How many were ever added up to an id, UNKNOWN where deletes have made gaps."""
        if not self.entries_added:
            return 0
        if not self.entries.tree.size and id <= self.last_id:
            return self.entries_added
        if LEAST != id < self.deleted_id:
            return UNKNOWN
        if id == self.last_id:
            return self.entries_added
        first = self.first_id()
        if id > self.last_id or (self.deleted_id != LEAST and self.deleted_id >= first) or id > first:
            return UNKNOWN
        return <object>self.entries_added - len(self) + (id == first)

    def missed(self, Group group, count=0):
        """[(id, words), ...] that a group has passed without seeing them: the first `count`, 0 for all."""
        cdef list found = []
        if group.floor == group.last_id:
            return found
        if group.missed is None:
            list(self.find_missed(group, len(self.entries) + 1))
        while len(found) < min(count or len(group.missed), len(group.missed)):
            [(id, _)] = group.missed.slice(len(found), 1)
            if id in self.entries and id not in group.pending:
                found.append((id, self.entries.get(id)))
            else:
                group.missed.remove(id)
        return found

    def prepare(self, count):
        for group in self.groups.values():
            if group.floor != group.last_id:
                yield from self.find_missed(group, count)

    def find_missed(self, group, Py_ssize_t count):
        """In steps, as `prepare`. Once is enough: what another node has written comes with a new load."""
        cdef bytearray finished = bytearray(len(self.entries))         # by rank
        cdef Py_ssize_t start, rank, end = self.entries.rank(group.last_id, True)
        group.missed = Ids()
        for ids in group.receipts.portions(count):
            for id in ids:
                if id in self.entries:
                    finished[self.entries.rank(id)] = True
            yield
        for start in range(self.entries.rank(group.floor, True), end, count):
            for rank, (id, _) in enumerate(Ids.slice(self.entries, start, min(count, end - start)), start):
                if not finished[rank] and id not in group.pending:
                    group.missed.put(id, True)
            yield

    def finish(self, Group group, ids, stamp):
        """The group is done with these entries. `stamp` gives (timestamp, actor), another one each time."""
        for id in ids:
            if group.floor < id <= group.last_id:
                self.note_receipts(group, group.receipts.add(id, stamp(), self.entries))
                if group.missed:
                    group.missed.remove(id)

    def see_consumer(self, Group group, name, now_ms, *, active=False):
        """The consumer of this name, which is made if need be: it has just asked for something."""
        consumer = self.consumer_named(group, name)
        consumer.seen_ms = now_ms
        if active:
            consumer.active_ms = now_ms
        self.note_consumer(group, consumer)
        return consumer

    def remove_consumer(self, Group group, Consumer consumer):
        """With all that it has not acknowledged."""
        for id, _ in consumer.pending.slice(0, len(consumer.pending)):
            self.acknowledge(group, id)
        del group.consumers[consumer.name]
        self.changed[b"c" + group.prefix + consumer.name] = None

    def deliver(self, Group group, bytes id, Consumer consumer, delivered_ms, count):
        """A consumer has this entry from now on, whoever had it before."""
        cdef Pending before = group.pending.get(id)
        if before is not None:
            before.consumer.pending.remove(id)
        pending = new_pending(consumer, delivered_ms, count)
        group.pending.put(id, pending)
        consumer.pending.put(id, pending)
        self.changed[b"p" + group.prefix + id] = DELIVERED.pack(
            delivered_ms, count) + consumer.name

    cpdef bint acknowledge(self, Group group, bytes id) except -1:
        """Whether it was pending."""
        cdef Pending pending = group.pending.get(id)
        if pending is None:
            return False
        group.pending.remove(id)
        pending.consumer.pending.remove(id)
        self.changed[b"p" + group.prefix + id] = None
        return True


cdef bint has_reference(Stream stream, bytes id) except -1:
    cdef Group group
    for group in stream.groups.values():
        if id > group.last_id or group.pending.get(id) is not None:
            return True
        if group.floor < id:
            if group.missed is None:
                stream.missed(group, 1)
            if group.missed.get(id) is not None and id in stream.entries:
                return True
    return False
