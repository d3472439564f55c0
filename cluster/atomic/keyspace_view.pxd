from cluster.atomic.view cimport View
from cluster.storage.database cimport Database
from cluster.versions.head cimport Head
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State
from libc.stdint cimport uint64_t


cdef class KeyspaceView(Database):
    cdef readonly View view
    cdef readonly object local
    cdef bytes last_key, last_stored       # most commands name their key several times
    cdef dict loaded                       # stored key -> (a head's bytes, its small Collection), or None
    cdef uint64_t given_deadline_ms        # the last that a collection got; its head may have a later one
    cdef object load(self, bytes stored, kind)
    cdef bytes stored(self, bytes key)
    cdef bytes stored_of(self, const char* key, Py_ssize_t key_bytes)
    cdef int remove(self, bytes stored) except -1
    cdef Sibling shown(self, key)
    cdef int store(self, bytes key, bytes value, uint64_t deadline_ms, bint adds) except -1
    cpdef object record(self, key)
    cpdef list _items(self, stored, Head head)
    cpdef need(self, keys)
    cpdef check_items(self, bytes key, dict changes)
    cpdef check_size(self, Py_ssize_t key_bytes, value_bytes)


cdef KeyspaceView keyspace_view(View view, Database local)
cdef uint64_t deadline_of(State state) except? 0
