from cluster.versions.context cimport Context
from cluster.versions.expiry cimport has_passed
from cluster.versions.head cimport Head, is_head
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Sibling, Unwrapped, unwrap_blind
from libc.stdint cimport uint64_t

cdef enum:
    STATE_VERSION = 1          # the first byte of an encoded state


cdef class State:
    cdef readonly Context seen
    cdef readonly tuple siblings       # greatest dot first
    cdef readonly Head head            # of a collection, else None
    cpdef bint covers(self, uint64_t hlc, uint64_t actor) noexcept

cdef State unwritten()
cpdef State merge(State one, State other)
cpdef State state_of_head(Head head)
cpdef State blind(uint64_t hlc, uint64_t actor, bytes value, bint tombstone=*,
                  uint64_t deadline_ms=*, uint64_t annotation=*)
cpdef State put(State local, Context context, uint64_t hlc, uint64_t actor, bytes value,
                bint tombstone=*, uint64_t deadline_ms=*, Py_ssize_t siblings_max=*, bytes count=*)
cpdef bytes count_on(State state, bytes value, uint64_t actor, uint64_t now_ms)
cpdef State annotate(State state, uint64_t hlc, uint64_t actor, uint64_t deadline_ms,
                     uint64_t annotation)
cpdef State prune(State state, Py_ssize_t entries_max)
cpdef Sibling winner(State state)
cpdef Sibling live(State state, uint64_t now_ms)
cpdef uint64_t digest(State state) noexcept

cpdef bytes encode(State state)
cpdef State decode(bytes text)
cdef State decode_text(const char* text, Py_ssize_t size)
cdef int check_record(const Row* row) except -1
cdef bint supersedes(const Row* there, const Row* row, Py_ssize_t entries_max) except -1
cdef bint is_built_on(const Row* row, uint64_t hlc, uint64_t actor) except -1
cdef State state_of(const Row* row)
cdef int read_winner(const char* text, Py_ssize_t size, Unwrapped* out) except -1
cdef bint is_annotated_since(State before, State after, uint64_t since_hlc) except -1
cpdef tuple to_record(State state)
cdef bytes record_of(State state, Row* out)
cpdef State from_record(uint64_t hlc, uint64_t actor, uint64_t deadline_ms, uint64_t annotation,
                        bint tombstone, bytes value)


cdef inline int unwrap(const Row* record, Unwrapped* out) except -1:
    """Give the winning version of a record that is no head. Raises DamagedState."""
    if record.actor & 1:
        return read_winner(record.value, record.value_bytes, out)
    unwrap_blind(record, out)
    return 0


cdef inline bint take_shown(const Row* record, uint64_t now_ms, Unwrapped* out) except -1:
    """As `unwrap`, and return whether plain GET shows that version: it does unless it is a tombstone or past
    its deadline. (`live` says it of a State.)"""
    unwrap(record, out)
    return not out.tombstone and not has_passed(out.expiry, now_ms)
