"""Which records SCAN, KEYS, RANDOMKEY, DBSIZE and INFO see: those that GET and EXISTS see.

A key exists while its newest sibling lives. Its entry lasts while any sibling does, since KV.GET shows them
all (cluster/versions/state.pyx). So the two differ only for records with several siblings, and for a marker
whose deadline lies ahead again, because the clock has gone back. The placeholder of a missing key that a
transaction holds is such a marker. A held key that exists counts as one without a deadline.
"""

from cluster.versions.expiry cimport deadline_or_never, expiry_from
from cluster.versions.fields cimport Input, take_byte, take_number
from cluster.versions.sibling cimport Unwrapped, take_sibling
from cluster.versions.state cimport STATE_VERSION
from engine.entries.deadlines cimport Deadlines
from engine.entries.entry cimport Entry
from libc.stdint cimport uint8_t, uint64_t

cdef enum:
    LONG_AGO_MS = 1


cdef class WinnerDeadlines(Deadlines):
    cdef uint64_t of(self, const Entry* entry) except? 0 nogil:
        cdef const uint8_t* value = <const uint8_t*>entry.value
        cdef Input source = Input(value, value + entry.value_bytes), count
        cdef Unwrapped winner
        if not entry.actor & 1 or take_byte(&source) != STATE_VERSION or (
                take_number(&source) < 2 and not entry.deadline_ms):
            return deadline_or_never(expiry_from(entry.deadline_ms))
        take_sibling(&source, &winner, &count)
        return LONG_AGO_MS if winner.tombstone else deadline_or_never(winner.expiry)


WINNER_DEADLINES = WinnerDeadlines()
