cimport cython
from engine.entries.entry cimport Entry
from engine.entries.range_deletes cimport RangeDeletes
from engine.memory.memtable cimport Memtable
from engine.reading.merge cimport MergeCursor
from engine.reading.table_search cimport TableSearch
from engine.tables.loads cimport Loads
from libc.stdint cimport uint32_t, uint64_t


@cython.final
cdef class View:
    cdef readonly Memtable active
    cdef readonly Memtable sealed          # None unless a flush is due
    cdef readonly TableSearch tables
    cdef readonly RangeDeletes range_deletes
    cdef bint lookup_memory(self, const char* key, uint32_t key_bytes, uint64_t hash, Entry* out) noexcept
    cdef int lookup_tables(self, const char* key, uint32_t key_bytes, uint64_t hash, Entry* out, bint found,
                           Loads loads) except -1
    cdef int lookup_from(self, const char* key, uint32_t key_bytes, uint64_t floor_hlc, Entry* out,
                         Loads loads) except -1
    cdef MergeCursor between(self, uint64_t sequence, bytes start, bytes end, uint64_t since_hlc,
                             object readahead_bytes)
    cdef MergeCursor merged(self, uint64_t sequence, Loads loads, object readahead_bytes, bint fills=*)
