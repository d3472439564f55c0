"""The compaction filter that shrinks expired strings to markers, in a node's own data and in its hints.

It needs no proof. Every change of a string's deadline is a record with the whole value, so one that is still
in a memtable, a log, a hint or an absent replica brings the value back with it.

The hint of a plain SET lies at its coordinator, and that of a later EXPIRE at the leader. So the first one
does not know its deadline, and takes it from this node's own replica.

Collections and JSON documents stay whole, since their deadline merges apart from their items. So do numbers
that add up, since each sibling has a part of the sum. Decision 0082 has the reasons.
"""

from cluster.versions.expiry cimport deadline_or_never
from cluster.versions.fields cimport Input, take_number
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.marker cimport MARKER_DEADLINE_MS_MIN
from cluster.versions.sibling cimport Unwrapped, take_sibling
from cluster.versions.state cimport STATE_VERSION
from engine.coding.buffer cimport Buffer, append, discard
from engine.entries.entry cimport DELETE, PUT, Entry
from engine.garbage.filter cimport Filter
from engine.garbage.probe cimport Probe
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t
from resp_kv.shell.expiry.scan cimport is_user_key

from cluster.placement import keys

cdef uint8_t HINTS_FIRST = keys.HINTS_FIRST
cdef uint32_t HINT_PREFIX_BYTES = keys.HINT_PREFIX_BYTES

cdef enum:
    FLAGS_AT = 16                  # in a sibling (cluster/versions/sibling.pyx)
    TOMBSTONE = 1
    LOOKED_UP_BYTES_MIN = 256      # a shorter hint is not worth the read of a block

cdef struct Jump:
    int64_t from_ms, to_ms, since_ms


cdef class MarkerFilter(Filter):
    """Drops what `inner` drops, and shrinks what has expired by a Reading of CertainTime."""

    cdef Filter inner
    cdef Probe probe
    cdef uint64_t now_ms
    cdef Buffer jumps, state
    cdef Entry marker

    def __init__(self, Filter inner not None, Probe probe not None, reading):
        cdef Jump jump
        self.inner, self.probe, self.now_ms = inner, probe, max(0, reading.now_ms)
        for from_ms, to_ms, monotonic_ms in reading.jumps:
            jump = Jump(from_ms, to_ms, reading.monotonic_ms - monotonic_ms)
            append(&self.jumps, <const char*>&jump, sizeof(Jump))

    def __dealloc__(self):
        discard(&self.jumps)
        discard(&self.state)

    cdef int drops(self, const Entry* e) except -1 nogil:
        return self.inner.drops(e)

    cdef const Entry* shrunk(self, const Entry* e) except NULL nogil:
        if not 0 < e.deadline_ms <= self.now_ms:
            return self.shrunk_hint(e) if e.value_bytes >= LOOKED_UP_BYTES_MIN and is_hint(e) else e
        if not (e.kind == PUT and e.value_bytes and (is_user_key(e.key, e.key_bytes) or is_hint(e))):
            return e
        self.marker = e[0]
        if not e.actor & 1:
            if self.has_passed(e.deadline_ms, max(e.hlc, e.annotation)):
                self.marker.kind, self.marker.value_bytes = DELETE, 0
        elif e.value[0] == STATE_VERSION:
            self.shrink_state(e)
            self.marker.value, self.marker.value_bytes = self.state.at, <uint32_t>self.state.used
        return &self.marker

    cdef const Entry* shrunk_hint(self, const Entry* hint) except NULL nogil:
        """Return a marker if a blind hint's version has got a deadline here since, and has expired."""
        cdef Entry own
        if hint.actor & 1 or not (self.now_ms and self.probe.complete) or not self.probe.newest(
                hint.key + HINT_PREFIX_BYTES, hint.key_bytes - HINT_PREFIX_BYTES, hint.hlc, &own):
            return hint
        if own.hlc != hint.hlc or own.actor != hint.actor or own.annotation <= hint.annotation or (
                not self.has_passed(own.deadline_ms, own.annotation)):
            return hint
        self.marker = hint[0]
        self.marker.kind, self.marker.value_bytes = DELETE, 0
        self.marker.deadline_ms, self.marker.annotation = own.deadline_ms, own.annotation
        return &self.marker

    cdef int shrink_state(self, const Entry* e) except -1 nogil:
        """Copy a causal state to `state`, with markers in place of its expired siblings."""
        cdef Input source = Input(<const uint8_t*>e.value + 1, <const uint8_t*>e.value + e.value_bytes), count
        cdef Unwrapped sibling
        cdef const uint8_t* start
        cdef uint64_t _i, siblings = take_number(&source)
        self.state.used = 0
        self.copy(<const uint8_t*>e.value, source.at)
        for _i in range(siblings):
            start = source.at
            take_sibling(&source, &sibling, &count)
            if sibling.value_bytes and count.at == count.end and self.has_passed(
                    deadline_or_never(sibling.expiry), max(sibling.hlc, sibling.annotation)):
                self.add_marker(start, count.at)
            else:
                self.copy(start, source.at)
        return self.copy(source.at, source.end)

    cdef int add_marker(self, const uint8_t* start, const uint8_t* end) except -1 nogil:
        """Add the marker of a sibling, given its bytes up to the length of its value."""
        cdef size_t flags_at = self.state.used + FLAGS_AT
        self.copy(start, end)
        self.state.at[flags_at] |= TOMBSTONE
        append(&self.state, b"\0", 1)
        return 0

    cdef int copy(self, const uint8_t* start, const uint8_t* end) except -1 nogil:
        append(&self.state, <const char*>start, end - start)
        return 0

    cdef bint has_passed(self, uint64_t deadline_ms, uint64_t set_hlc) noexcept nogil:
        cdef int64_t set_ms = set_hlc >> LOGICAL_BITS
        cdef const Jump* jump
        cdef size_t i
        if not MARKER_DEADLINE_MS_MIN <= deadline_ms <= self.now_ms:
            return False
        for i in range(self.jumps.used // sizeof(Jump)):
            jump = <const Jump*>self.jumps.at + i
            if set_ms < jump.to_ms and <int64_t>deadline_ms > max(set_ms, jump.from_ms) + jump.since_ms:
                return False
        return True


cdef inline bint is_hint(const Entry* e) noexcept nogil:
    """Return whether the entry is a hint for a key that clients see."""
    return e.key_bytes > HINT_PREFIX_BYTES and <uint8_t>e.key[0] == HINTS_FIRST and is_user_key(
        e.key + HINT_PREFIX_BYTES, e.key_bytes - HINT_PREFIX_BYTES)
