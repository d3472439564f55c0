cpdef enum Reach:          # of a script, beyond the slot of its KEYS
    STAYS                  # as its text shows
    MAY_LEAVE
    LEAVES                 # as it did the last time


cdef class Reaches:
    cdef object shelf
    cdef dict by_hash                      # of a text, a SHA-1 or the name of a function
    cdef bytes last_word
    cdef Reach last_reach
    cdef object library_changes            # of the shelf, when `by_hash` was last cleared
    cdef Reach of_word(self, row, const char* word, Py_ssize_t size) except *
