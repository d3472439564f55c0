from engine.tables.cursor cimport TableCursor
from libc.stdint cimport uint64_t


cdef int enter_block(TableCursor cursor, uint64_t offset) except -1 nogil
