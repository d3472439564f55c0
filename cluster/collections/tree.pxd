from cpython.object cimport PyObject
from libc.stdint cimport uint64_t

cdef enum:
    WIDTH = 64

cdef struct Item:
    uint64_t number
    PyObject* text             # bytes
    PyObject* value            # any object, or NULL

cdef struct Node:
    int count
    bint is_leaf
    Node* previous             # of a leaf
    Node* next
    Item items[WIDTH]           # of a branch: the lower bound of each child, without values
    Node** children            # of a branch
    Py_ssize_t* sizes

cdef struct Place:
    Node* leaf                 # NULL: behind the last, or before the first
    int index


cdef class Tree:
    cdef Node* root
    cdef readonly Py_ssize_t size
    cdef int put(self, uint64_t number, bytes text, object value) except -1
    cdef int remove(self, uint64_t number, bytes text) except -1
    cdef object get(self, uint64_t number, bytes text)
    cdef Py_ssize_t rank(self, uint64_t number, object text, bint inclusive) except -1
    cdef Place at(self, Py_ssize_t rank) except *
    cdef int expect(self, Py_ssize_t count) except -1


cdef inline Item* item_at(Place place) noexcept:
    return &place.leaf.items[place.index]


cdef inline bint reach(Tree tree, Place* place, Py_ssize_t rank) except -1:
    """Whether there is an item at `rank`, to which `place` has stepped. In a paged tree a step ends with the
    segment, and the next one is looked up here. A walk may also begin with a place whose leaf is NULL."""
    if place.leaf == NULL:
        place[0] = tree.at(rank)
    return place.leaf != NULL


cdef inline void step(Place* place) noexcept:
    place.index += 1
    if place.index == place.leaf.count:
        place.leaf, place.index = place.leaf.next, 0


cdef inline void step_back(Place* place) noexcept:
    place.index -= 1
    if place.index < 0:
        place.leaf = place.leaf.previous
        if place.leaf != NULL:
            place.index = place.leaf.count - 1
