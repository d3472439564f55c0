"""Lists. Stored: position -> value.

A position is 16 bytes that are compared as text: 2^63 + timestamp for what is pushed at the right end, 2^63 -
timestamp at the left one, and the actor. So pushes of two nodes that have not met stand in the order of their
times, and no position is ever used twice. What is put between two others, or in place of one, gets the
shortest text that lies between its neighbours, and behind it a position as above.

    `stamp`   gives (timestamp, actor), another one each time
"""

from cluster.collections.big_endian cimport number_at, put_big_endian
from cluster.collections.tree cimport Item, Place, item_at, reach, step, step_back
from cluster.versions.value_types import LIST
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE

cdef enum:
    POSITION_BYTES = 16
    BETWEEN_BYTES_MAX = 64         # then its neighbours get new positions
    RADIUS_FACTOR = 4
    GAINED_BYTES = 8               # more for each wider range that is renumbered

MIDDLE = 1 << 63


cdef bytes position_of(uint64_t place, uint64_t actor):
    cdef char[POSITION_BYTES] text
    put_big_endian(put_big_endian(text, place, 8), actor, 8)
    return PyBytes_FromStringAndSize(text, POSITION_BYTES)


cdef bytes end_position(bint left, uint64_t hlc, uint64_t actor):
    """Of a value that is pushed now."""
    cdef uint64_t middle = <uint64_t>1 << 63
    return position_of(middle - hlc if left else middle + hlc, actor)


def between(bytes low, bytes high):
    """The shortest text so that it, and whatever begins with it, lies between two positions."""
    index, bounded = 0, True
    while True:
        least = low[index] if index < len(low) else 0
        end = high[index] if bounded else 256
        if end - least > 1:
            return low[:index].ljust(index, b"\0") + bytes(((least + end) // 2,))
        bounded = bounded and end == least
        index += 1


cdef class List(Collection):
    name, tag = LIST.name, LIST.tag

    def __cinit__(self):
        self.tree = Tree()

    def take(self, items):
        cdef bytes position, value
        for position, value in items:
            if PyBytes_GET_SIZE(position) < POSITION_BYTES:
                raise ValueError("a position has at least sixteen bytes")
            self.tree.put(number_at(PyBytes_AS_STRING(position), 8), position, value)

    def attach(self, list trees):
        self.tree = trees[0]

    def __len__(self):
        return self.tree.size

    cdef int store(self, bytes position, bytes value) except -1:
        self.tree.put(number_at(PyBytes_AS_STRING(position), 8), position, value)
        self.changed[position] = value
        return 0

    cdef int discard(self, bytes position) except -1:
        self.tree.remove(number_at(PyBytes_AS_STRING(position), 8), position)
        self.changed[position] = None
        return 0

    def push(self, values, bint left, stamp):
        """One after the other at an end."""
        for value in values:
            hlc, actor = stamp()
            self.store(end_position(left, hlc, actor), value)

    cpdef bytes pop(self, bint left):
        """The value at an end, which is gone then. The list must not be empty."""
        return self.remove(0 if left else self.tree.size - 1)

    cpdef bytes remove(self, Py_ssize_t index):
        """The value at an index, which is gone then."""
        cdef Item* item = item_at(self.tree.at(index))
        cdef bytes position = <bytes>item.text, value = <bytes>item.value
        self.discard(position)
        return value

    def cut(self, start, end):
        """Remove the values from `start` up to, but not, `end`."""
        self.tree.expect(end - start)
        for _ in range(start, end):
            self.remove(start)

    def at(self, Py_ssize_t index):
        """The value at an index that is there."""
        return <object>item_at(self.tree.at(index)).value

    def slice(self, Py_ssize_t start, Py_ssize_t end):
        """The values from `start` up to, but not, `end`."""
        cdef Place place = Place(NULL, 0)
        cdef list found = []
        self.tree.expect(end - start)
        while start < end and reach(self.tree, &place, start):
            found.append(<object>item_at(place).value)
            step(&place)
            start += 1
        return found

    def insert(self, index, value, stamp):
        """Put a value before the one at `index`, or at the right end."""
        if self.put_between(index, [value], stamp) > BETWEEN_BYTES_MAX:
            self.renumber(index, stamp)

    def replace(self, index, value, stamp):
        """Put a value in the place of the one at `index`."""
        self.remove(index)
        self.insert(index, value, stamp)

    def put_between(self, index, values, stamp):
        """Put values before the one at `index`. Return the length of the text before their positions."""
        low, high = self.position(index - 1), self.position(index)
        if low is None or high is None:
            self.push(values[::-1] if low is None else values, low is None, stamp)
            return 0
        text = between(low, high)
        for value in values:
            hlc, actor = stamp()
            self.store(text + position_of(MIDDLE + hlc, actor), value)
        return len(text)

    def renumber(self, index, stamp):
        """Give shorter positions to the values around `index`. The wider the range, the more room it has to
        gain, so that wide ones are rare (Bender et al., "Two simplified algorithms for maintaining order in a
        list", 2002)."""
        radius, bytes_max = RADIUS_FACTOR, BETWEEN_BYTES_MAX
        while True:
            bytes_max = max(bytes_max - GAINED_BYTES, POSITION_BYTES)
            start, end = max(index - radius, 0), min(index + radius, self.tree.size)
            low, high = self.position(start - 1), self.position(end)
            if low is None or high is None or len(between(low, high)) <= bytes_max:
                break
            radius *= RADIUS_FACTOR
        values = self.slice(start, end)
        self.cut(start, end)
        self.put_between(start, values, stamp)

    cdef bytes position(self, Py_ssize_t index):
        cdef Place place = self.tree.at(index)
        return None if place.leaf == NULL else <bytes>item_at(place).text

    def find(self, bytes value, *, bint backwards=False, Py_ssize_t skipped=0, Py_ssize_t wanted=0,
             Py_ssize_t looked_at=0):
        """Indexes of equal values, from one end on: `wanted` of them behind the first `skipped`, among the
        first `looked_at` values. 0: no limit."""
        cdef Py_ssize_t index = self.tree.size - 1 if backwards else 0, left = looked_at or self.tree.size
        cdef Place place = Place(NULL, 0)
        cdef list found = []
        while left > 0 and (wanted == 0 or len(found) < wanted) and reach(self.tree, &place, index):
            if <bytes>item_at(place).value == value:
                if skipped:
                    skipped -= 1
                else:
                    found.append(index)
            if backwards:
                step_back(&place)
                index -= 1
            else:
                step(&place)
                index += 1
            left -= 1
        return found
