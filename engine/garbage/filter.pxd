from engine.entries.entry cimport Entry
from engine.entries.marker cimport is_tombstone
from engine.garbage.probe cimport Probe
from libc.stdint cimport uint64_t


cdef class Filter:
    cdef int drops(self, const Entry* e) except -1 nogil
    cdef const Entry* shrunk(self, const Entry* e) except NULL nogil


cdef class GarbageFilter(Filter):
    cdef Probe others
    cdef Filter owners
    cdef uint64_t now_ms, drop_below_hlc


cdef inline bint is_deleted_at(const Entry* e, uint64_t now_ms) noexcept nogil:
    """Return whether the entry is a tombstone or has expired."""
    return is_tombstone(e) or (e.deadline_ms != 0 and e.deadline_ms <= now_ms)
