from engine.tables.cursor cimport TableCursor
from libc.stdint cimport uint64_t

cdef enum:
    NO_BLOCK = 0x7FFFFFFF      # before the first `enter_block`; no segment has so many


cdef int enter_block(TableCursor cursor, uint64_t offset, uint64_t* previous) except -1 nogil
cdef int advance_in_block(TableCursor cursor) except -1 nogil
