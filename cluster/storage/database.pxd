from cluster.collections.collection cimport Collection
from cluster.storage.shared cimport Shared, add_lookups
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped
from libc.stdint cimport uint8_t, uint64_t


cdef class Database:
    cdef public int database
    cdef readonly Shared shared

    cdef int find_any(self, const char* key, Py_ssize_t key_bytes, Row* row) except -1
    cdef int find_of_any_type(self, const char* key, Py_ssize_t key_bytes, Row* row) except -1
    cdef int find(self, const char* key, Py_ssize_t key_bytes, Unwrapped* string) except -1
    cdef int find_string(self, int answer, const Row* row, Unwrapped* string) except -1
    cdef bint lives(self, const Row* row) noexcept
    cdef int check_level(self, const char* key, Py_ssize_t key_bytes, int level, bint writing) except -1
    cdef int mark_seen(self, const char* key, Py_ssize_t key_bytes) except -1
    cdef int mark_inspected(self, const char* key, Py_ssize_t key_bytes) except -1

    cdef int check_pair(self, Py_ssize_t key_bytes, Py_ssize_t value_bytes) except -1
    cdef int reserve(self, Py_ssize_t records, Py_ssize_t text_bytes) except -1
    cdef int blind(self, const char* key, Py_ssize_t key_bytes, const char* value,
                   Py_ssize_t value_bytes, uint64_t deadline_ms) except -1
    cdef int rewrite(self, const char* key, Py_ssize_t key_bytes, const char* value,
                     Py_ssize_t value_bytes, uint64_t deadline_ms, bint adds) except -1
    cdef int bury(self, const char* key, Py_ssize_t key_bytes) except -1
    cdef int set_deadline(self, const char* key, Py_ssize_t key_bytes, uint64_t deadline_ms) except -1

    cpdef object collection(self, bytes key, kind, names=*)
    cdef Collection recent_large(self, const char* key, Py_ssize_t key_bytes, uint8_t tag)
    cpdef int keep(self, bytes key, Collection value) except -1
    cdef bint keep_packed(self, bytes key, uint8_t tag, const Row* before, dict changes, added=*) except -1
    cdef bytes new_position(self, bint left)
    cpdef object rank(self, bytes key)


cdef inline void count_found(Database keyspace, Py_ssize_t found, Py_ssize_t count) noexcept:
    """Count the hits and misses among `count` keys that a command has read."""
    add_lookups(&keyspace.shared.lookups, found, count)
    if keyspace.shared.is_cache[<uint8_t>keyspace.database]:
        add_lookups(&keyspace.shared.cache_lookups, found, count)
