"""Large collections: a record for each item on disk, and the whole value in memory while it is in use.

    item record   key = stored key with the top bit set | tag | subkey      a blind record of its own
                  (a very long subkey stands in the value: long_names.pyx)

The top bit takes the items of all collections out of the way of walks over keys: SCAN, DBSIZE and hash
trees see the heads alone, however large a collection is. What is older than the birth in its head is of an
earlier collection, and dead (sweeper.pyx takes it away).

A *resident* is the value that commands work on: ranks, indexes and random members cost no disk. It is built
in a reader thread when a command asks for it, kept while there is room, and dropped at any time: it is
never the truth. It belongs to one birth, so DEL, SET, expiry and FLUSHALL need not tell it. Commands that
name the items they are about do without (parts.pyx).

A single one may need more than there is room for. It is loaded all the same, and does not count: what was
written can be read. There is one such value at a time; that of a hash, set or sorted set, which can do
without, goes when for a minute nobody has asked for all of it.
"""

from collections import deque

from cluster.errors import StoreError
from cluster.storage.long_names cimport StoredItem, item_in
from cluster.storage.parts cimport range_below
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from cpython.ref cimport Py_REFCNT
from libc.stdlib cimport free, realloc
from libc.string cimport memcmp, memcpy

cdef enum:
    PORTION_ITEMS = 512        # made into objects at once: others get the interpreter in between
    PORTION_BYTES = 1 << 20
    ITEM_OVERHEAD_BYTES = 150
    SHED_MIN = 10_000          # items; fewer are given back at once
    WHOLE_MS = 60_000          # so long a value that is too large is kept after it was last needed

BYTES_MAX = 256 << 20
WHOLE_BYTES_MAX = 1 << 40
LARGE_TAGS = b"hsz"            # whose items can be had one by one


def items_prefix(bytes stored, bytes tag):
    """What the records of the items of a stored key begin with."""
    return bytes([stored[0] | 0x80]) + stored[1:] + tag


cdef class ItemsWalk(Walk):
    """Fills a value from the records below a prefix."""

    def __init__(self, store, bytes prefix, Head head, value, uint64_t bytes_max):
        self.ranges, self.gentle = range_below(prefix), False
        self.value, self.birth_hlc = value, head.birth_hlc
        self.prefix_bytes, self.bytes_max = <uint32_t>len(prefix), bytes_max
        self.missed = {}
        self.work = store.walk(self)

    def __dealloc__(self):
        free(self.chunk)

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        if row.tombstone or row.hlc < self.birth_hlc:
            return 1
        cdef StoredItem item = item_in(key + self.prefix_bytes, key_bytes - self.prefix_bytes, row)
        self.keep_item(item.name, item.name_bytes)
        self.keep_item(item.value, item.value_bytes)
        self.held += 1
        if self.held == PORTION_ITEMS or self.used >= PORTION_BYTES:
            with gil:
                self.hand_over()
        return 1

    cdef int keep_item(self, const char* text, uint32_t text_bytes) except -1 nogil:
        cdef size_t needed = self.used + sizeof(uint32_t) + text_bytes
        cdef char* larger
        if needed > self.room:
            larger = <char*>realloc(self.chunk, needed * 2)
            if larger == NULL:
                with gil:
                    raise MemoryError
            self.chunk, self.room = larger, needed * 2
        memcpy(self.chunk + self.used, &text_bytes, sizeof(uint32_t))
        memcpy(self.chunk + self.used + sizeof(uint32_t), text, text_bytes)
        self.used = needed
        self.total_bytes += text_bytes
        return 0

    cdef int hand_over(self) except -1:
        """Put what is held into the value, unless that would become too large."""
        cdef list items = []
        cdef char* at = self.chunk
        cdef uint32_t _i
        cdef bytes subkey
        for _i in range(self.held):
            subkey = take_text(&at)
            items.append((subkey, take_text(&at)))
        self.value.take(items)
        self.count += self.held
        self.held = self.used = 0
        if self.value_bytes() > self.bytes_max:
            self.aborted = self.too_large = True
        return 0

    cdef uint64_t value_bytes(self) noexcept:
        return self.total_bytes + self.count * ITEM_OVERHEAD_BYTES

    def finish(self):
        """The value, once the walk has ended."""
        self.hand_over()
        if self.missed:
            write_into(self.value, self.missed)
            self.missed = {}
        return self.value


cdef bytes take_text(char** at):
    cdef uint32_t size
    memcpy(&size, at[0], sizeof(uint32_t))
    at[0] += sizeof(uint32_t) + size
    return PyBytes_FromStringAndSize(at[0] - size, size)


class Items(Collection):
    """The items of a collection of any type, to be written elsewhere."""

    def __init__(self):
        self.items = []

    def take(self, items):
        self.items += items

    def __len__(self):
        return len(self.items)

    def changes(self):
        return self.items

    def shed(self, count):
        del self.items[-count:]
        return len(self.items) > 0


cdef int write_into(Collection value, dict changes) except -1:
    """Changes that are in the store already."""
    for subkey, text in changes.items():
        value.remove(subkey)
        if text is not None:
            value.take([(subkey, text)])
    value.changed = {}
    return 0


cdef class Resident:
    """One value in memory."""


cdef class Residents:
    """Those of one node. `bytes_max` is an estimate's limit for all of them (directive
    collection-cache-bytes), `whole_bytes_max` for a single one: what the machine has."""

    def __init__(self, Store store):
        self.store, self.held, self.coming, self.fallen, self.order = store, {}, {}, [], deque()
        self.parts, self.whole_bytes_max = Parts(store, 0), WHOLE_BYTES_MAX
        self.bytes_max = BYTES_MAX

    @property
    def bytes_max(self):
        return self.limit_bytes

    @bytes_max.setter
    def bytes_max(self, uint64_t limit_bytes):
        self.limit_bytes, self.parts.page_bytes_max = limit_bytes, limit_bytes // 8

    def __len__(self):
        return len(self.held)

    cdef Resident at_hand(self, bytes prefix, const Row* row):
        """The one of the head that `row` holds, None if `get` has to look for it. The head of a large
        collection stays as it is while its items change, so the same bytes need not be decoded again."""
        cdef Resident resident = self.held.get(prefix)
        if resident is None or resident.record is None or resident.value.changed \
                or PyBytes_GET_SIZE(resident.record) != row.value_bytes \
                or memcmp(PyBytes_AS_STRING(resident.record), row.value, row.value_bytes) != 0:
            return None
        resident.used = True
        return resident

    cdef int recognize(self, bytes prefix, bytes record, uint64_t now_ms) except -1:
        """`get` has just given the value that belongs to these bytes of a head."""
        cdef Resident resident = self.held.get(prefix)
        if resident is not None:
            resident.record, resident.whole_ms = record, now_ms
        return 0

    cdef bint has(self, bytes prefix, Head head) except -1:
        """Whether the value of this collection is in memory."""
        cdef Resident resident = self.held.get(prefix)
        if resident is None:
            return False
        if resident.birth_hlc == head.birth_hlc and resident.birth_actor == head.birth_actor \
                and not resident.value.changed:
            return True
        self.forget(prefix)            # of another collection, or a command has failed half-way
        return False

    def get(self, bytes prefix, Head head, kind):
        """The value of a large collection. Raises NeedsDisk until it is there."""
        cdef ItemsWalk walk
        cdef Collection value
        if self.has(prefix, head):
            return (<Resident>self.held[prefix]).value
        walk = self.walked(prefix, head, kind, prefix)
        value = walk.finish()
        self.hold(prefix, head, value, walk.total_bytes / (walk.count or 1))
        return value

    def copy_of(self, bytes prefix, Head head):
        """All items of a large collection as if they had just been added. Raises NeedsDisk."""
        value = self.walked(
            prefix, head, Items, (prefix, self.parts.forgotten_hlc, self.last_change(prefix))).finish()
        value.tag = bytes([head.tag])
        return value

    cdef ItemsWalk walked(self, bytes prefix, Head head, kind, name):
        """A walk that has ended. `name` tells who waits for the same one."""
        cdef ItemsWalk walk = self.coming.get(name)
        if walk is None or walk.birth_hlc != head.birth_hlc:
            self.give_up()
            if walk is not None:
                self.discard(walk.value)
            walk = self.coming[name] = ItemsWalk(self.store, prefix, head, kind(), self.whole_bytes_max)
        if walk.work.ended:
            del self.coming[name]
        self.parts.await_walk(walk, walk.work)
        if not walk.too_large:
            walk.finish()
        if walk.too_large:
            self.discard(walk.value)
            raise StoreError(f"ERR this collection does not fit in memory as a whole: more than "
                             f"{self.whole_bytes_max} bytes are needed. Items of hashes, sets and sorted "
                             "sets can be read by name, and all of them with HSCAN, SSCAN and ZSCAN")
        return walk

    @property
    def coming_bytes(self):
        """What the values take that have been asked for and not fetched yet."""
        cdef ItemsWalk walk
        return sum([walk.value_bytes() for walk in self.coming.values()])

    def give_up(self):
        """Drop values that were not fetched, the oldest first, until the others fit: who wanted them may be
        gone, or wants a later state. Whoever does come back asks again."""
        cdef ItemsWalk walk
        left = self.coming_bytes
        for name, walk in list(self.coming.items()):
            if left <= self.limit_bytes:
                break
            if walk.work.ended:
                left -= walk.value_bytes()
                self.discard(walk.value)
                del self.coming[name]

    # -- room ---------------------------------------------------------------------------------

    cdef int hold(self, bytes prefix, Head head, Collection value, double item_bytes) except -1:
        cdef Resident resident = Resident.__new__(Resident)
        resident.value, resident.item_bytes = value, item_bytes + ITEM_OVERHEAD_BYTES
        resident.prefix, resident.birth_hlc, resident.birth_actor = prefix, head.birth_hlc, head.birth_actor
        resident.changed_hlc, resident.used = self.last_change(prefix), True
        self.forget(prefix)
        self.parts.drop(prefix)
        if self.fallen:                # it may be one that was dropped while a command was at it
            self.fallen = [other for other in self.fallen if other is not value]
        self.held[prefix] = resident
        self.order.append(resident)
        self.weigh(resident)
        return 0

    cdef int weigh(self, Resident resident) except -1:
        """Its size may have changed: see to it that all fit."""
        cdef uint64_t size = <uint64_t>(resident.item_bytes * len(resident.value))
        self.bytes += size - resident.bytes
        resident.bytes = size
        if size > self.limit_bytes and self.large is not resident:
            if self.large is not None and self.large.value is not None:
                self.forget(self.large.prefix)
            self.large = resident
        if self.bytes > self.limit_bytes:
            self.make_room(resident)
        return 0

    def make_room(self, Resident wanted=None):
        """Drop values until the others fit, first those that were not used since this was last done; never
        the one that is `wanted` just now."""
        cdef Resident resident
        cdef Py_ssize_t _i
        cdef uint64_t allowed
        for _i in range(2 * len(self.order)):
            allowed = self.limit_bytes
            if self.large is not None and self.large.bytes > self.limit_bytes:
                allowed += self.large.bytes
            if self.bytes <= allowed:
                break
            resident = self.order.popleft()
            if resident.value is None:
                continue
            if resident.used or resident is wanted or resident is self.large:
                resident.used = False
                self.order.append(resident)
            else:
                self.forget(resident.prefix)

    cdef int forget(self, bytes prefix) except -1:
        """Drop a value, if it is there."""
        cdef Resident resident = self.held.pop(prefix, None)
        cdef Collection value
        if resident is None:
            return 0
        value, resident.value = resident.value, None
        self.bytes -= resident.bytes
        resident.bytes = 0
        self.large = None if self.large is resident else self.large
        self.parts.know(prefix, resident.birth_hlc, -1 if value.changed or value.tag == b"x" else len(value),
                        resident.changed_hlc)
        if len(self.order) > 100 + 2 * len(self.held):
            self.order = deque([resident for resident in self.order if resident.value is not None])
        return self.discard(value)

    cdef int discard(self, Collection value) except -1:
        """Nobody will ask for this value again."""
        if len(value) > SHED_MIN:
            self.fallen.append(value)
        return 0

    def shed(self, Py_ssize_t count):
        """Give back the memory of about `count` items of dropped values; whether there is more to do."""
        cdef Collection value
        if not self.fallen:
            return False
        value = self.fallen.pop(0)
        if Py_REFCNT(value) > 1 or value.shed(count):        # (a command may still be at it)
            self.fallen.append(value)
        return len(self.fallen) > 0

    # -- writes -------------------------------------------------------------------------------

    cdef int wrote(self, bytes prefix, Head head, value, Py_ssize_t count, Py_ssize_t items_bytes,
                   uint64_t hlc) except -1:
        """`count` items of a value were written, the last at `hlc`."""
        cdef Resident resident = self.held.get(prefix)
        if isinstance(value, Items):
            return self.forget(prefix)
        if resident is None or resident.value is not value:
            self.hold(prefix, head, value, items_bytes / <double>count)
            resident = self.held[prefix]
            resident.whole_ms = hlc >> 16
        return self.note(resident, hlc)

    cdef int note(self, Resident resident, uint64_t hlc) except -1:
        """Some of its items were written, the last at `hlc`."""
        resident.changed_hlc = hlc
        if resident is self.large and resident.bytes > self.limit_bytes and resident.value.tag in LARGE_TAGS \
                and hlc >> 16 > resident.whole_ms + WHOLE_MS:
            return self.forget(resident.prefix)
        return self.weigh(resident)

    def note_large_item(self, bytes prefix, Py_ssize_t item_bytes):
        """Raise the average size of a collection's items, which its earlier items may have set far lower."""
        cdef Resident resident = self.held.get(prefix)
        if resident is not None and item_bytes > resident.item_bytes:
            resident.item_bytes += (item_bytes - resident.item_bytes) / max(1, len(resident.value))

    cdef int wrote_part(self, Collection value, dict changes, uint64_t hlc) except -1:
        """Items of a value that has a part of a large collection were written, the last at `hlc`."""
        cdef bytes prefix = value.part.prefix
        cdef Resident resident = self.held.get(prefix)
        cdef ItemsWalk walk = self.coming.get(prefix)
        self.parts.wrote(value.part, changes, hlc)
        if resident is not None:
            write_into(resident.value, changes)
            resident.changed_hlc = hlc
        if walk is not None:
            walk.missed.update(changes)
        return 0

    cdef uint64_t last_change(self, bytes prefix):
        """Another number after each change, for WATCH; maybe also without one."""
        cdef Resident resident = self.held.get(prefix)
        return self.parts.last_change(prefix) if resident is None else resident.changed_hlc

    def drop(self, value):
        """What it holds was not written."""
        cdef Resident resident
        for prefix, resident in list(self.held.items()):
            if resident.value is value:
                self.forget(prefix)
