from engine.entries.entry cimport Entry
from engine.tables.cursor cimport TableCursor
from libc.stdint cimport uint32_t


cdef int outline_of(TableCursor cursor, uint32_t block, Entry* out) except -1 nogil
