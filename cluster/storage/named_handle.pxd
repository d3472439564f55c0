cimport cython
from cluster.storage.database cimport Database
from cluster.storage.handles cimport Element, Handle
from cluster.versions.fields cimport Input
from libc.stdint cimport uint8_t


@cython.final
cdef class NamedHandle(Handle):
    cdef bytes found               # the value that `get` has lent, if it comes from an object
    cdef Element* elements         # the items of a head; NULL until they are needed
    cdef bytes memory              # of `elements`
    cdef Py_ssize_t size           # of `elements`
    cdef list listed               # what `list_items` has taken from an object

    cdef int prefetch(self, list names) except -1
    cdef bint get(self, const char* name, Py_ssize_t name_bytes, Input* value) except -1
    cdef bint has(self, const char* name, Py_ssize_t name_bytes) except -1
    cdef bint put(self, bytes field, bytes value) except -1
    cdef int put_sum(self, bytes field, bytes number) except -1
    cdef bint add(self, bytes member) except -1
    cdef bint remove(self, bytes name) except -1
    cdef Py_ssize_t length(self) except -1
    cdef Py_ssize_t list_items(self, int part) except -1
    cdef Element item(self, Py_ssize_t index) except *
    cpdef bytes at(self, Py_ssize_t index)
    cdef int collect(self) except -1


cdef NamedHandle open_named(Database database, const char* key, Py_ssize_t key_bytes, uint8_t tag)
cdef NamedHandle read_named(Database database, const char* key, Py_ssize_t key_bytes, uint8_t tag)
cdef object read_item(Database database, const char* key, Py_ssize_t key_bytes, uint8_t tag,
                      const char* name, Py_ssize_t name_bytes, Input* value)
