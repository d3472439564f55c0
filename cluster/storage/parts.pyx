"""Large collections that are not in memory: single items, how many there are, and scans.

An item is a record, so those of a hash, set or sorted set are read and written by name, whatever the size of
the whole. Two questions are about all of them; a walk in a reader thread finds the answer:

    how many there are    Whoever removes the last item deletes the key. They are counted once; afterwards
                          each write tells how many came and went.
    a scan                goes by the hashes of names, so that a cursor means the same here and in memory
                          (collections/fields.pyx). A *page* has the names behind a cursor, as many as there
                          is room for; behind it the next walk begins. What belongs to a name is read when it
                          is shown, so a page is never out of date.

So any collection can be read to its end, within a bounded memory.
"""

from cluster.errors import DamagedStore, NeedsDisk
from cluster.collections.fields cimport HASH_BITS, text_hash
from cluster.collections.tree cimport Place, item_at, step
from cluster.storage.long_names cimport StoredItem, item_in, stored_name
from cluster.storage.store cimport ABSENT, PENDING
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdlib cimport free, qsort, realloc
from libc.string cimport memcpy, memmove

cdef enum:
    OUTLINES_MAX = 10_000
    PAGES_MAX = 4
    LATER_MAX = 10_000             # names that come to a page, before it is made anew
cdef uint64_t END = <uint64_t>1 << HASH_BITS


cdef bint is_live(const Row* row, uint64_t birth_hlc) noexcept nogil:
    """Whether an item belongs to the collection that was born then."""
    return not row.tombstone and row.hlc >= birth_hlc


cdef list range_below(bytes prefix):
    """[(first key, first key behind)] of all that begin with a prefix; its last byte is never 255."""
    return [(prefix, prefix[:-1] + bytes([prefix[len(prefix) - 1] + 1]))]


cdef class Count(Walk):
    """Of the live items below a prefix."""

    def __init__(self, store, bytes prefix, uint64_t birth_hlc):
        self.ranges, self.gentle, self.birth_hlc = range_below(prefix), False, birth_hlc
        self.work = store.walk(self)

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        self.count += is_live(row, self.birth_hlc)
        return 1


cdef class Outline:
    """What is known of a large collection without its items."""


cdef class Part:
    """Of a large collection: the items that a value holds, and all that is known of the others."""


cdef class Page(Walk):
    """The names below a prefix whose hashes are from `low` up to, but not, `top`, in their order."""

    def __init__(self, store, bytes prefix, uint64_t birth_hlc, uint64_t low, size_t bytes_max):
        self.ranges, self.gentle, self.later = range_below(prefix), False, Tree()
        self.prefix, self.prefix_bytes = prefix, <uint32_t>len(prefix)
        self.birth_hlc, self.low, self.top, self.bytes_max = birth_hlc, low, END, bytes_max
        self.work = store.walk(self)

    def __dealloc__(self):
        free(self.names)
        free(self.texts)

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        cdef StoredItem item = item_in(key + self.prefix_bytes, key_bytes - self.prefix_bytes, row)
        cdef uint64_t hash = text_hash(item.name, item.name_bytes)
        if hash < self.low or hash >= self.top or not is_live(row, self.birth_hlc):
            return 1
        self.keep_name(hash, item.name, item.name_bytes)
        while self.held_bytes() > self.bytes_max and self.top - self.low > 1:
            self.halve()
        return 1

    cdef size_t held_bytes(self) noexcept nogil:
        return self.used + self.count * sizeof(Name)

    cdef int keep_name(self, uint64_t hash, const char* text, uint32_t text_bytes) except -1 nogil:
        cdef size_t needed = self.used + sizeof(uint32_t) + text_bytes
        cdef void* larger
        if self.count == self.names_room:
            larger = realloc(self.names, max(<size_t>64, 2 * self.names_room) * sizeof(Name))
            if larger == NULL:
                with gil:
                    raise MemoryError
            self.names, self.names_room = <Name*>larger, max(<size_t>64, 2 * self.names_room)
        if needed > self.texts_room:
            larger = realloc(self.texts, 2 * needed)
            if larger == NULL:
                with gil:
                    raise MemoryError
            self.texts, self.texts_room = <char*>larger, 2 * needed
        self.names[self.count].hash, self.names[self.count].at = hash, self.used
        memcpy(self.texts + self.used, &text_bytes, sizeof(uint32_t))
        memcpy(self.texts + self.used + sizeof(uint32_t), text, text_bytes)
        self.used = needed
        self.count += 1
        return 0

    cdef int halve(self) noexcept nogil:
        """Leave the upper half of the hashes to a later page. Texts stand in the order of `names` still."""
        cdef size_t i, kept = 0, used = 0, size
        cdef uint32_t text_bytes
        cdef Name name
        self.top = self.low + (self.top - self.low) // 2
        for i in range(self.count):
            name = self.names[i]
            if name.hash >= self.top:
                continue
            memcpy(&text_bytes, self.texts + name.at, sizeof(uint32_t))
            size = sizeof(uint32_t) + text_bytes
            memmove(self.texts + used, self.texts + name.at, size)
            self.names[kept].hash, self.names[kept].at = name.hash, used
            kept += 1
            used += size
        self.count, self.used = kept, used
        return 0

    cdef int end(self) except -1 nogil:
        qsort(self.names, self.count, sizeof(Name), compare_names)
        return 0

    cdef bytes name_at(self, size_t index):
        cdef uint32_t size
        cdef const char* at = self.texts + self.names[index].at
        memcpy(&size, at, sizeof(uint32_t))
        return PyBytes_FromStringAndSize(at + sizeof(uint32_t), size)

    def names_from(self, uint64_t cursor, size_t wanted):
        """(next cursor, [name, ...]): about so many, one at least; names with one hash stay together."""
        cdef size_t low = 0, high = self.count, middle
        cdef uint64_t bound
        cdef dict found = {}
        cdef Place place
        while low < high:
            middle = (low + high) >> 1
            if self.names[middle].hash < cursor:
                low = middle + 1
            else:
                high = middle
        while low < self.count and (
                not found or len(found) < wanted or self.names[low].hash == self.names[low - 1].hash):
            found[self.name_at(low)] = True
            low += 1
        bound = self.names[low].hash if low < self.count else self.top
        place = self.later.at(self.later.rank(cursor, None, False))
        while place.leaf != NULL and item_at(place).number < bound:
            found[<object>item_at(place).text] = True
            step(&place)
        return bound if bound < END else 0, list(found)


cdef int compare_names(const void* left, const void* right) noexcept nogil:
    cdef uint64_t one = (<Name*>left).hash, other = (<Name*>right).hash
    return (one > other) - (one < other)


cdef class Parts:
    """`page_bytes_max`: of the names that one page holds."""

    def __init__(self, Store store, size_t page_bytes_max):
        self.store, self.outlines, self.pages, self.page_bytes_max = store, {}, [], page_bytes_max

    # -- what is known of a collection --------------------------------------------------------

    cdef Outline outline(self, bytes prefix, uint64_t birth_hlc):
        cdef Outline found = self.outlines.get(prefix)
        if found is None or found.birth_hlc != birth_hlc:
            self.know(prefix, birth_hlc, -1, self.forgotten_hlc)
            found = self.outlines[prefix]
        return found

    cdef int know(self, bytes prefix, uint64_t birth_hlc, int64_t count, uint64_t changed_hlc) except -1:
        """-1: nobody has counted."""
        cdef Outline made = Outline.__new__(Outline), oldest
        made.birth_hlc, made.count, made.changed_hlc = birth_hlc, count, changed_hlc
        self.outlines.pop(prefix, None)
        self.outlines[prefix] = made
        if len(self.outlines) > OUTLINES_MAX:
            first = next(iter(self.outlines))
            oldest = self.outlines[first]
            self.forgotten_hlc = max(self.forgotten_hlc, oldest.changed_hlc)
            self.drop(first)
        return 0

    cdef int drop(self, bytes prefix) except -1:
        """All that is known of a collection: it is in memory now, or was not used for long."""
        cdef Page page
        self.outlines.pop(prefix, None)
        self.pages = [page for page in self.pages if page.prefix != prefix]
        return 0

    cdef uint64_t last_change(self, bytes prefix):
        """Of a collection, or of all that is forgotten."""
        cdef Outline known = self.outlines.get(prefix)
        return self.forgotten_hlc if known is None else known.changed_hlc

    cdef int64_t count(self, Part part) except -1:
        """How many items there are. Raises NeedsDisk."""
        cdef Outline known = part.outline
        cdef Count counting = known.counting
        if known.count < 0:
            if counting is None:
                counting = known.counting = Count(self.store, part.prefix, known.birth_hlc)
                known.since = 0
            if counting.work.ended:
                known.counting = None
            self.await_walk(counting, counting.work)
            known.count = counting.count + known.since
        return known.count

    def length(self, Part part):
        """`count`, for Python."""
        return self.count(part)

    def await_walk(self, Walk walk, work):
        """Raise NeedsDisk until it has ended, and DamagedStore if it failed."""
        if not work.ended:
            self.store.wait_for(work)
            raise NeedsDisk
        if walk.error is not None:
            raise DamagedStore(f"IOERR {walk.error}")

    # -- items by name ------------------------------------------------------------------------

    def read(self, bytes prefix, Head head, kind, names, bint removing, bint synchronous):
        """A value that has the named items alone. Raises NeedsDisk."""
        cdef Part part = Part.__new__(Part)
        cdef Collection value
        part.prefix, part.outline = prefix, self.outline(prefix, head.birth_hlc)
        if removing:
            self.count(part)
        items = self.read_items(prefix, head.birth_hlc, names, synchronous)
        value = kind.load(items)
        part.there = dict(items)
        value.part = part
        return value

    cdef list read_items(self, bytes prefix, uint64_t birth_hlc, names, bint synchronous):
        """[(name, value), ...] of those that are there. All that is not in memory is asked for at once."""
        cdef list items = []
        cdef bytes name, stored, key
        cdef StoredItem item
        cdef bint pending = False
        cdef int answer
        cdef Row row
        for name in names:
            stored = stored_name(PyBytes_GET_SIZE(prefix), name)
            key, answer = prefix + stored, PENDING
            while answer == PENDING:
                answer = self.store.read(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row)
                if answer != PENDING or not synchronous:
                    break
                self.store.load()
            if answer == PENDING:
                pending = True
            elif answer != ABSENT and is_live(&row, birth_hlc):
                item = item_in(stored, <uint32_t>len(stored), &row)
                items.append((name, PyBytes_FromStringAndSize(item.value, item.value_bytes)))
        if pending:
            raise NeedsDisk
        return items

    def removes_all(self, Part part, dict changes):
        """Whether nothing is left after these changes."""
        return part.outline.count >= 0 and part.outline.count + gain(part, changes) == 0

    cdef int wrote(self, Part part, dict changes, uint64_t hlc) except -1:
        """These items of a part were written, the last at `hlc`."""
        cdef Outline known = part.outline
        cdef Page page
        cdef int64_t gained = gain(part, changes)
        known.changed_hlc = hlc
        known.count += gained if known.count >= 0 else 0
        known.since += gained
        for page in list(self.pages):
            if page.prefix == part.prefix:
                for name, value in changes.items():
                    if value is not None and name not in part.there:
                        page.later.put(text_hash(name, len(name)), name, None)
                if page.later.size > LATER_MAX + page.count:
                    self.pages.remove(page)
        for name, value in changes.items():
            if value is None:
                part.there.pop(name, None)
            else:
                part.there[name] = value
        return 0

    # -- scans --------------------------------------------------------------------------------

    def scan(self, Part part, kind, uint64_t cursor, size_t wanted, bint synchronous):
        """(next cursor, [element, ...]) as `kind.scan` gives them. Raises NeedsDisk."""
        if cursor >= END:
            return 0, []
        following, names = self.page(part, cursor).names_from(cursor, wanted)
        items = self.read_items(part.prefix, part.outline.birth_hlc, names, synchronous)
        return following, kind.load(items).scan(0, len(items) + 1)[1]

    cdef Page page(self, Part part, uint64_t cursor):
        """The one that has the names from a cursor on. Raises NeedsDisk."""
        cdef Page page
        for page in self.pages:
            if (page.prefix == part.prefix and page.birth_hlc == part.outline.birth_hlc
                    and page.low <= cursor and (cursor < page.top or not page.work.ended)):
                break
        else:
            page = Page(self.store, part.prefix, part.outline.birth_hlc, cursor, self.page_bytes_max)
            self.pages.insert(0, page)
            del self.pages[PAGES_MAX:]
        if page.work.ended and page.error is not None:
            self.pages.remove(page)
        self.await_walk(page, page.work)
        if cursor >= page.top:                 # it had no room for them
            return self.page(part, cursor)
        return page


cdef int64_t gain(Part part, dict changes) except? -1:
    """How many items come, less those that go."""
    cdef int64_t gained = 0
    for name, value in changes.items():
        gained += (value is not None) - (name in part.there)
    return gained
