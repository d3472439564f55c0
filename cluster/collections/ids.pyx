"""Things in the order of 16-byte ids: entries of a stream, and what a group has not acknowledged yet."""

from cluster.collections.tree cimport Place, Tree, item_at, reach, step, step_back
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint64_t

cdef enum:
    ID_BYTES = 16


cdef uint64_t number_in(bytes text) except? 0:
    """The first eight bytes, the first of them the most significant."""
    cdef const unsigned char* at = <const unsigned char*>PyBytes_AS_STRING(text)
    cdef uint64_t number = 0
    cdef int i
    if PyBytes_GET_SIZE(text) != ID_BYTES:
        raise ValueError("an id has sixteen bytes")
    for i in range(8):
        number = number << 8 | at[i]
    return number


cdef class Ids:
    """id -> anything but None. Ids are compared byte by byte."""

    def __cinit__(self):
        self.tree = Tree()

    def attach(self, Tree tree):
        self.tree = tree

    def __len__(self):
        return self.tree.size

    def __contains__(self, bytes id):
        return self.tree.get(number_in(id), id) is not None

    cpdef bint put(self, bytes id, value) except -1:
        """Whether the id is new."""
        return self.tree.put(number_in(id), id, value) == 1

    cpdef get(self, bytes id):
        return self.tree.get(number_in(id), id)

    cpdef bint remove(self, bytes id) except -1:
        """Whether it was there."""
        return self.tree.remove(number_in(id), id) == 1

    cpdef Py_ssize_t rank(self, bytes id, bint inclusive=False) except -1:
        """How many stand before an id, itself included if wanted."""
        return self.tree.rank(number_in(id), id, inclusive)

    def first(self):
        """(id, value), or None."""
        return None if self.tree.size == 0 else self.slice(0, 1)[0]

    def last(self):
        return None if self.tree.size == 0 else self.slice(self.tree.size - 1, 1)[0]

    cpdef list slice(self, Py_ssize_t rank, Py_ssize_t count, bint backwards=False):
        """[(id, value), ...]: `count` of them from a rank on, upwards or back towards 0."""
        cdef Place place = Place(NULL, 0)
        cdef list found = []
        self.tree.expect(count)
        while len(found) < count and reach(self.tree, &place, rank):
            found.append((<object>item_at(place).text, <object>item_at(place).value))
            if backwards:
                step_back(&place)
            else:
                step(&place)
            rank += -1 if backwards else 1
        return found

    def between(self, bytes first, bytes last, count=-1, bint backwards=False):
        """[(id, value), ...] from `first` to `last`, both included; at most `count`, -1: all."""
        cdef Py_ssize_t start = self.rank(first), end = self.rank(last, True)
        cdef Py_ssize_t size = max(end - start, 0)
        if count >= 0:
            size = min(size, count)
        return self.slice(end - 1 if backwards else start, size, backwards) if size else []
