from cluster.atomic.keyspace_view cimport KeyspaceView
from cluster.atomic.view cimport View
from libc.stdint cimport uint64_t


cdef struct VersionName:               # of the version that a key shows; all 0 if it has none
    uint64_t hlc, actor, annotation


cdef struct Sight:                     # what a step has to know of a key
    VersionName version
    uint64_t deadline_ms               # that version's own, unless it is marked
    uint64_t changes_ms                # when the key or one of its fields expires next, or 0
    uint64_t lane                      # of the mark on any of its siblings, or 0
    Py_ssize_t value_bytes             # of its record
    bint is_marked                     # the version that it shows has that mark
    bint is_live, is_collection
    bint has_timed_fields
    bint has_expired_field             # that is still stored, so the next field's deadline is not known


cdef inline bint is_same_version(VersionName one, VersionName other) noexcept:
    return one.hlc == other.hlc and one.actor == other.actor and one.annotation == other.annotation


cdef int need_all(View view, list keys) except -1
cdef int look_at(View view, bytes key, Sight* sight) except -1
cdef int put_mark(KeyspaceView keyspace, bytes key, const Sight* sight, uint64_t lane) except -1
cdef int remove_mark(KeyspaceView keyspace, bytes key, const Sight* sight, uint64_t deadline_ms) except -1
cdef int keep_deadline(KeyspaceView keyspace, bytes key, uint64_t deadline_ms) except -1
cdef uint64_t stamp_of_due_deadline(View view, bytes key, uint64_t deadline_ms) except? 1
cdef int end_if_prolonged(View view, bytes key, uint64_t deadline_ms) except -1
cdef bytes delete_ended_hash(View view, bytes key)
cdef int log_replacement(View view, bytes key) except -1
cdef bint log_replacements_ahead(View view, list keys, uint64_t lane) except -1
cdef int note_aliases(View view, dict versions) except -1
