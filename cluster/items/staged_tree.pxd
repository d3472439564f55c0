from cluster.collections.tree cimport Node, Place, Tree
from libc.stdint cimport uint64_t


cdef class StagedTree(Tree):
    cdef Tree base, shown, hidden
    cdef bint is_index
    cdef uint64_t edits
    cdef Py_ssize_t last                   # the rank in `base` that the last search ended at
    cdef Node found                        # the items that `at` has returned
    cdef object found_text, found_value
    cdef list gathered                     # keeps the objects of several such items alive
    cdef Py_ssize_t found_rank             # of the first of them
    cdef uint64_t found_edits              # `edits` at that time
    cdef Place search(self, Py_ssize_t rank) except *
    cdef int gather(self, Py_ssize_t rank, Py_ssize_t count) except -1
    cdef Py_ssize_t rank_of_stored(self, Py_ssize_t index, Py_ssize_t* shown_before) except -1
    cdef Place copy_of(self, Place place) except *
    cdef Place with_rest_of_leaf(self, Place place) except *
    cdef int follow(self, uint64_t number, bytes text, object stored) except -1
    cdef int settle(self, uint64_t number, bytes text) except -1
    cdef int count(self) except -1
