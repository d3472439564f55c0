from cluster.atomic.view cimport View
from cluster.collections.collection cimport Collection
from cluster.versions.head cimport Head
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State
from libc.stdint cimport uint64_t


cdef class KeyspaceView:
    cdef readonly View view
    cdef readonly object local
    cdef readonly int database
    cdef bytes last_key, last_stored       # most commands name their key several times
    cdef dict stored_keys                  # by key, or None
    cdef dict loaded                       # stored key -> (Head, the small Collection that it shows), or None
    cdef object load(self, bytes stored, Head head, kind)
    cdef bytes stored(self, bytes key)
    cdef Sibling shown(self, key)
    cdef int store(self, bytes key, bytes value, uint64_t deadline_ms, bint adds) except -1
    cpdef object record(self, key)
    cpdef list _items(self, stored, Head head)
    cpdef need(self, keys)
    cpdef collection(self, key, kind, names=*)
    cpdef keep(self, key, Collection value)
    cpdef int rank(self, key) except -1
    cpdef check_items(self, bytes key, dict changes)
    cpdef check_size(self, Py_ssize_t key_bytes, value_bytes)


cdef KeyspaceView keyspace_view(View view, local, int database)
cdef uint64_t deadline_of(State state) except? 0
