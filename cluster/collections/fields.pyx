"""Names and what belongs to each: the inside of hashes and sets, and the scores of sorted sets.

Few are a dict, which is made in no time and keeps the order in which they came, as Redis does. More than 128
are a tree in the order of their hashes. So a cursor of HSCAN, SSCAN or ZSCAN is the beginning of a hash: it
needs no state, stays good whatever is added and removed meanwhile, and what is there all the time is shown
exactly once.
"""

from cluster.collections.tree cimport Place, item_at, reach, step
from cluster.versions.fields cimport fold
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.string cimport memcpy

cdef enum:
    CURSOR_BITS = 46               # 14 digits, which is what Lua prints of a number
    CURSOR_SHIFT = HASH_BITS - CURSOR_BITS


cdef uint64_t text_hash(const char* at, Py_ssize_t size) noexcept nogil:
    """Part of the stored keys of items. Never 0."""
    cdef Py_ssize_t left = size
    cdef uint64_t folded = size, piece
    while left > 0:
        piece = 0
        memcpy(&piece, at, 8 if left > 8 else left)
        folded = fold(folded, piece)
        at += 8
        left -= 8
    return (fold(folded, 0) >> (64 - HASH_BITS)) | 1


cdef uint64_t name_hash(bytes name) noexcept:
    return text_hash(PyBytes_AS_STRING(name), PyBytes_GET_SIZE(name))


cdef class Fields:
    def __cinit__(self):
        self.few = {}

    cdef int attach(self, Tree tree) except -1:
        """Keep the names in a paged tree. Few of them still show in their order, until this is dropped."""
        self.few, self.many, self.is_paged, self.arrival = None, tree, True, None if tree.size else {}
        return 0

    cdef dict share_arrival(self):
        """Return the order of the names, which stays as it is whatever happens to these fields."""
        self.is_arrival_shared = True
        return self.arrival

    cdef dict own_arrival(self):
        if self.is_arrival_shared:
            self.arrival, self.is_arrival_shared = self.arrival.copy(), False
        return self.arrival

    cdef Py_ssize_t size(self) noexcept:
        return self.many.size if self.few is None else len(self.few)

    cdef object get(self, bytes name):
        """What belongs to a name, None if it is not there."""
        return self.many.get(name_hash(name), name) if self.few is None else self.few.get(name)

    cdef bint has(self, bytes name) except -1:
        return self.get(name) is not None

    cdef bint put(self, bytes name, object value) except -1:
        """Whether the name is new."""
        cdef Py_ssize_t before
        if self.few is None:
            if not self.many.put(name_hash(name), name, value):
                return False
            if self.arrival is not None and len(self.arrival) < FEW and len(name) <= SHORT_BYTES:
                self.own_arrival()[name] = None
            else:
                self.arrival = None
            return True
        before = len(self.few)
        self.few[name] = value
        if len(self.few) > FEW:
            self.become_many()
            return True
        return len(self.few) > before

    cdef int take(self, items) except -1:
        """Put all of [(name, value), ...]."""
        if self.few is not None and len(items) + len(self.few) <= FEW:
            self.few.update(items)
            return 0
        for name, value in items:
            self.put(name, value)
        return 0

    def become_many(self):
        self.many = Tree()
        for name, value in self.few.items():
            self.many.put(name_hash(name), name, value)
        self.few = None

    cdef bint remove(self, bytes name) except -1:
        """Whether it was there."""
        if self.few is not None:
            return self.few.pop(name, None) is not None
        cdef bint was_there = self.many.remove(name_hash(name), name)      # first, as it may raise NeedsDisk
        if was_there and self.arrival is not None:
            self.own_arrival().pop(name, None)
        return was_there

    cdef list items(self, int part):
        """All NAMES, all VALUES, or PAIRS of both."""
        cdef Place place = Place(NULL, 0)
        cdef list found = []
        cdef dict few = self.few if self.arrival is None else in_order_of_arrival(self)
        if few is not None:
            return list(few) if part == NAMES else list(few.values()) if part == VALUES else list(few.items())
        self.many.expect(self.many.size)
        while reach(self.many, &place, len(found)):
            name, value = <object>item_at(place).text, <object>item_at(place).value
            found.append(name if part == NAMES else value if part == VALUES else (name, value))
            step(&place)
        return found

    def at(self, Py_ssize_t index):
        """(name, value) number `index` in an order that stays while nothing changes."""
        cdef Place place
        if self.few is not None:
            for name, value in self.few.items():
                if index == 0:
                    return name, value
                index -= 1
            raise IndexError
        place = self.many.at(index)
        return <object>item_at(place).text, <object>item_at(place).value

    cdef tuple scan_few(self, list pairs, uint64_t cursor, Py_ssize_t count):
        cdef bint short = True
        cdef Py_ssize_t end = 0
        for name, value in pairs:
            if len(name) > SHORT_BYTES or (type(value) is bytes and len(value) > SHORT_BYTES):
                short = False
        if short and cursor == 0:
            return 0, pairs
        cdef list found = [(name_hash(name) >> CURSOR_SHIFT, name, value) for name, value in pairs]
        if not short:
            found.sort()
        found = [item for item in found if item[0] >= cursor]
        if short or len(found) <= count:
            return 0, [item[1:] for item in found]
        end = max(count, 1)
        while end < len(found) and found[end][0] == found[end - 1][0]:
            end += 1
        return found[end][0] if end < len(found) else 0, [item[1:] for item in found[:end]]

    def scan(self, uint64_t cursor, Py_ssize_t count):
        """(next cursor, [(name, value), ...]): about `count` from a cursor on; 0 starts and ends. A few that
        are all short come at once, as they do from Redis."""
        cdef Place place = Place(NULL, 0)
        cdef list found = []
        cdef uint64_t last = 0
        if self.few is not None or (self.is_paged and self.many.size <= FEW):
            return self.scan_few(self.items(PAIRS), cursor, count)
        cdef Py_ssize_t first = self.many.rank(
            min(cursor, <uint64_t>1 << CURSOR_BITS) << CURSOR_SHIFT, None, False)
        self.many.expect(count)
        while reach(self.many, &place, first + len(found)):
            if len(found) >= count and item_at(place).number >> CURSOR_SHIFT != last:
                return item_at(place).number >> CURSOR_SHIFT, found
            last = item_at(place).number >> CURSOR_SHIFT
            found.append((<object>item_at(place).text, <object>item_at(place).value))
            step(&place)
        return 0, found


cdef dict in_order_of_arrival(Fields fields):
    """Return the few names of a paged tree with their values. One walk costs less than a lookup of each."""
    cdef dict few = fields.arrival.copy()
    cdef Place place = Place(NULL, 0)
    cdef Py_ssize_t rank = 0
    fields.many.expect(fields.many.size)
    while reach(fields.many, &place, rank):
        few[<object>item_at(place).text] = <object>item_at(place).value
        step(&place)
        rank += 1
    return few
