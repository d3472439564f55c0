"""Sorted sets. Stored: member -> score, eight bytes of a double.

Ranks count from 0, in order of score and then of member, byte by byte. The tree that knows them is made
when a small one is first asked for its order: ZADD and ZSCORE do without.
"""

from cluster.collections.fields cimport FEW, PAIRS
from cluster.collections.tree cimport Place, item_at, reach, step, step_back
from cluster.versions.value_types import SORTED_SET
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.string cimport memcpy

cdef enum:
    SCORE_BYTES = 8


cdef uint64_t number_of(double score) noexcept:
    """Ascends as the score does; 0 and -0 are the same."""
    cdef uint64_t bits
    if score == 0:
        score = 0
    memcpy(&bits, &score, SCORE_BYTES)
    return ~bits if bits >> 63 else bits | <uint64_t>1 << 63


cdef double score_in(uint64_t number) noexcept:
    """The inverse of `number_of`."""
    cdef uint64_t bits = number ^ <uint64_t>1 << 63 if number >> 63 else ~number
    cdef double score
    memcpy(&score, &bits, SCORE_BYTES)
    return score


cdef double stored_score(bytes text) except? -1:
    cdef double score
    if PyBytes_GET_SIZE(text) != SCORE_BYTES:
        raise ValueError("a stored score has eight bytes")
    memcpy(&score, PyBytes_AS_STRING(text), SCORE_BYTES)
    return score


cdef bytes as_stored(double score):
    return PyBytes_FromStringAndSize(<char*>&score, SCORE_BYTES)


cdef class SortedSet(Named):
    name, tag = SORTED_SET.name, SORTED_SET.tag

    def take(self, items):
        cdef bytes member, text
        for member, text in items:
            self.place(member, stored_score(text))

    def attach(self, list trees):
        self.fields.attach(trees[0])
        self.order = trees[1]

    cdef bint place(self, bytes member, object score) except -1:
        cdef bint added = self.fields.put(member, score)
        if self.order is not None:
            self.order.put(number_of(score), member, score)
        elif self.fields.size() > FEW:
            self.ordered()
        return added

    cdef Tree ordered(self):
        if self.order is None:
            self.order = Tree()
            for member, score in self.fields.items(PAIRS):
                self.order.put(number_of(score), member, score)
        return self.order

    cpdef object score(self, bytes member):
        """None for what is no member."""
        return self.fields.get(member)

    cpdef bint put(self, bytes member, double score, bint adds=False) except -1:
        """Whether the member is new. `adds`: the score is the one that was there and something more."""
        cdef object old = self.fields.get(member)
        if old is None or <double>old != score:
            self.change(member, old, score, adds)
        return old is None

    cdef int change(self, bytes member, object old, double score, bint adds) except -1:
        """`put` for a caller that knows the `old` score, which is None or another one."""
        if old is not None and self.order is not None:
            self.order.remove(number_of(old), member)
        self.note(member, as_stored(score), adds)
        self.place(member, score)
        return 0

    cpdef bint remove(self, bytes member) except -1:
        """Whether it was there."""
        cdef object old = self.fields.get(member)
        if old is not None:
            self.discard(member, old)
        return old is not None

    cdef int discard(self, bytes member, double old) except -1:
        """`remove` for a caller that knows the member's score."""
        self.fields.get(member)            # may raise NeedsDisk, which must come before the first change
        if self.order is not None:
            self.order.remove(number_of(old), member)
        self.fields.remove(member)
        self.changed[member] = None
        return 0

    def items(self):
        """[(member, score), ...] in any order."""
        return self.fields.items(PAIRS)

    cpdef Py_ssize_t rank(self, bytes member, double score) except -1:
        """Of a member that has this score."""
        return self.ordered().rank(number_of(score), member, False)

    cpdef Py_ssize_t below(self, double score, bint inclusive) except -1:
        """How many have a lower score, or one up to it."""
        return self.ordered().rank(number_of(score) + inclusive, None, False)

    def scan(self, cursor, count):
        """As Fields.scan; where all come at once, in their order."""
        following, found = self.fields.scan(cursor, count)
        return following, found if cursor or following else self.slice(0, len(found))

    cpdef list slice(self, Py_ssize_t rank, Py_ssize_t count, bint backwards=False):
        """[(member, score), ...]: `count` of them from a rank on, upwards or back towards 0."""
        cdef Place place = Place(NULL, 0)
        cdef list found = []
        self.ordered().expect(count)
        while len(found) < count and reach(self.order, &place, rank):
            found.append((<object>item_at(place).text, <object>item_at(place).value))
            if backwards:
                step_back(&place)
            else:
                step(&place)
            rank += -1 if backwards else 1
        return found
