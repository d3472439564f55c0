from cluster.storage.database cimport Database
from cluster.versions.head cimport Head
from cluster.versions.row cimport Row
from libc.stdint cimport uint64_t


cdef class Record:
    cdef readonly bytes value, stored_head
    cdef readonly str type
    cdef readonly uint64_t deadline_ms, hlc, actor, annotation


cdef class Keyspace(Database):
    cdef int store_row(self, const char* key, Py_ssize_t key_bytes, const Row* row) except -1
    cdef int locate(self, bytes key, Row* row) except -1
    cdef int write_items(self, bytes key, Head head, value, dict changes, uint64_t deadline_ms) except -1
    cdef bint fits(self, Head head)
    cdef int store_head(self, bytes key, Head head) except -1
    cdef int store_text(self, bytes key, bytes value, uint64_t hlc, uint64_t actor, uint64_t deadline_ms,
                        bint tombstone=*, uint64_t annotation=*) except -1
    cdef int store_state(self, bytes key, object state) except -1
