"""What a node remembers about field deadlines, so that it finds expired fields without searching for them.

    FieldSchedule    which hashes have a field that expires, and when
    DeadlineIndex    the earliest deadlines of one large hash

Both are bounded caches, and both may list too much: commands are run again or fail after they have noted a
deadline, so every entry is checked against the store before it is used. What has no room is found again by
a scan.
"""

from cluster.collections.tree cimport Item, Place, item_at, step

cdef uint64_t NEVER = ~<uint64_t>0

HASHES_MAX = 100_000               # in the schedule
ENTRIES_MAX = 100_000              # of one index
ALL_ENTRIES_MAX = 400_000          # of all indexes
BYTES_MAX = 64 << 20               # about what these take
cdef Py_ssize_t INDEX_OVERHEAD_ENTRIES = 40
cdef double scale = 1              # of the three bounds


def limit_memory(bytes_max):
    """Scale the bounds of this process's schedules and indexes to so many bytes."""
    global scale
    scale = bytes_max / BYTES_MAX


cdef class DeadlineIndex:
    """The (deadline, name of a deadline item) pairs of one hash, earliest first.

    A scan of the hash fills it; `cursor` is that scan's position, and None once it has ended. From then on
    the index has every deadline below `horizon_ms`, as long as the hash's summary has the same `epoch`."""

    def __init__(self, tuple epoch):
        self.entries, self.epoch, self.horizon_ms, self.cursor = Tree(), epoch, NEVER, 0

    cdef int add(self, uint64_t deadline_ms, bytes name) except -1:
        """When the index is full, drop its latest entry and lower the horizon to that."""
        cdef Item* last
        if deadline_ms >= self.horizon_ms:
            return 0
        self.entries.put(deadline_ms, name, None)
        if self.entries.size > scale * ENTRIES_MAX:
            last = item_at(self.entries.at(self.entries.size - 1))
            self.horizon_ms, name = min(self.horizon_ms, last.number), <bytes>last.text
            self.entries.remove(last.number, name)
        return 0

    cdef int remove(self, uint64_t deadline_ms, bytes name) except -1:
        return self.entries.remove(deadline_ms, name)

    cdef list due(self, uint64_t now_ms, Py_ssize_t count_max):
        """Return the first entries whose time has come."""
        cdef list found = []
        cdef Place place = self.entries.at(0)
        while place.leaf != NULL and item_at(place).number <= now_ms and len(found) < count_max:
            found.append((item_at(place).number, <bytes>item_at(place).text))
            step(&place)
        return found

    cdef uint64_t first_ms(self, skipped) except? 0:
        """Return a time before which no field expires, apart from the `skipped` entries; 0 for no entry."""
        cdef Place place = self.entries.at(0)
        while place.leaf != NULL:
            if (item_at(place).number, <bytes>item_at(place).text) not in skipped:
                return min(item_at(place).number, self.horizon_ms)
            step(&place)
        return 0

    cdef bint covers(self, uint64_t now_ms) except -1:
        """Return whether `due` knows every field that has expired."""
        return self.cursor is None and now_ms < self.horizon_ms


cdef class FieldSchedule:
    """A place is (physical database, key). `has_overflowed` tells that a hash has found no room."""

    def __init__(self):
        self.indexes, self.times, self.order = {}, {}, Tree()

    def __len__(self):
        return len(self.times)

    cpdef int note(self, int database, bytes key, uint64_t due_ms) except -1:
        """Have `take` return a hash at this time, or at an earlier one that is noted already."""
        cdef bytes text = text_of(database, key)
        cdef Item* last
        noted_ms = self.times.get(text)
        if noted_ms is not None:
            if noted_ms <= due_ms:
                return 0
            self.order.remove(noted_ms, text)
        self.times[text] = due_ms
        self.order.put(due_ms, text, None)
        if self.order.size > scale * HASHES_MAX:
            last = item_at(self.order.at(self.order.size - 1))
            text, self.has_overflowed = <bytes>last.text, True
            self.order.remove(self.times.pop(text), text)
        return 0

    def take(self, uint64_t now_ms):
        """Remove the hash whose time has come first, and return (database, key, that time), or None."""
        cdef Place place = self.order.at(0)
        if place.leaf == NULL or item_at(place).number > now_ms:
            return None
        cdef bytes text = <bytes>item_at(place).text
        due_ms = self.times.pop(text)
        self.order.remove(due_ms, text)
        return text[0], text[1:], due_ms

    def listed(self):
        """Return an iterator over the places that are in the schedule now."""
        return map(place_in, list(self.times))

    def note_gone(self, int database, bytes key, uint64_t now_ms, bint is_certain):
        """Forget a deleted hash. Unless that `is_certain`, make it due instead, so that a purge decides."""
        cdef bytes text = text_of(database, key)
        self.drop_index((database, key))
        if self.times.get(text, 0) <= now_ms:
            return
        if is_certain:
            self.order.remove(self.times.pop(text), text)
        else:
            self.note(database, key, now_ms)

    cdef DeadlineIndex index(self, tuple place, tuple epoch):
        """Return the index of a hash, or None if there is none of this epoch."""
        cdef DeadlineIndex index = self.indexes.get(place)
        return index if index is not None and index.epoch == epoch else None

    cdef DeadlineIndex new_index(self, tuple place, tuple epoch):
        self.drop_index(place)
        index = self.indexes[place] = DeadlineIndex(epoch)
        return index

    def trim(self):
        """Drop the oldest indexes until the others are within their budget."""
        cdef DeadlineIndex index
        cdef Py_ssize_t entries = 0
        for index in self.indexes.values():
            entries += index.entries.size + INDEX_OVERHEAD_ENTRIES
        while entries > scale * ALL_ENTRIES_MAX:
            index = self.indexes.pop(next(iter(self.indexes)))
            entries -= index.entries.size + INDEX_OVERHEAD_ENTRIES

    def forget_indexes(self):
        self.indexes.clear()

    cdef int drop_index(self, tuple place) except -1:
        self.indexes.pop(place, None)
        return 0


cdef inline bytes text_of(int database, bytes key):
    cdef char first = <char>database
    return (&first)[:1] + key


def place_in(bytes text):
    return text[0], text[1:]
