from cluster.commits.leader cimport Leader
from cluster.requests.coordinator cimport Coordinator
from cluster.storage.keyspace cimport Keyspace
from cluster.storage.shared cimport Shared
from cluster.versions.row cimport Row
from libc.stdint cimport uint64_t


cdef class LeasedKeyspace(Keyspace):
    cdef Coordinator coordinator
    cdef int level
    cdef uint64_t steady_ms
    cdef Leader leader                     # if the database has one order, else None
    cdef bytes large_key                   # the key that was last found to be a large collection, or None
    cdef dict large_values                 # stored key -> IndexedValue
    cdef int find_record(self, const char* key, Py_ssize_t key_bytes, Row* row) except -1
    cdef int open(self, int database, int level, uint64_t steady_ms) except -1
    cdef bint is_leader(self, const char* key) except -1


cdef LeasedKeyspace leased_keyspace(Coordinator coordinator, Shared shared)
