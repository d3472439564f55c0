cimport cython
from cluster.collections.collection cimport Collection
from cluster.collections.stream cimport Stream
from cluster.collections.tree cimport Place, Tree
from cluster.storage.database cimport Database
from cluster.versions.fields cimport Input
from cluster.versions.packed cimport Packed
from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint64_t

cdef struct Element:               # of a list or a stream; it borrows its bytes
    Input name                     # the position or the id
    Input value

cdef struct Member:                # of a sorted set; it borrows its bytes
    double score
    Input name


cdef class Handle:
    cdef Database database
    cdef bytes key
    cdef uint8_t tag
    cdef bint is_found             # the key was live when it was opened
    cdef Collection value          # None while the collection is used in the bytes of its head
    cdef Place place               # in the value's tree, where the last `item` was read
    cdef Py_ssize_t place_rank
    cdef Row head
    cdef bytes head_copy
    cdef Packed packed
    cdef dict changes
    cdef set added

    cdef int open(self, Database database, const char* key, Py_ssize_t key_bytes, uint8_t tag,
                  list names) except -1
    cdef int detach(self) except -1
    cdef int keep(self) except -1
    cdef int note(self, bytes subkey, bytes value) except -1
    cdef Collection load(self)
    cdef int replay(self, bytes subkey, bytes value) except -1
    cdef int seek(self, Tree tree, Py_ssize_t rank) except -1


cdef class SequenceHandle(Handle):
    cdef Element* buffer
    cdef Element* elements         # of a head, in order, within `buffer`; NULL until they are needed
    cdef Py_ssize_t size           # of a head; -1 until it is known

    cdef Tree tree(self)
    cdef Py_ssize_t length(self) except -1
    cdef int expect(self, Py_ssize_t count) except -1
    cdef Element at(self, Py_ssize_t index) except *
    cdef int arrange(self) except -1


@cython.final
cdef class ListHandle(SequenceHandle):
    cdef int push(self, bytes value, bint left) except -1
    cdef bytes pop(self, bint left)
    cdef int cut(self, Py_ssize_t count, bint left) except -1


@cython.final
cdef class StreamHandle(SequenceHandle):
    cdef bint exists
    cdef bytes last_id, deleted_id
    cdef uint64_t entries_added

    cdef int read_state(self) except -1
    cdef Stream stream(self)
    cdef Py_ssize_t rank(self, bytes id, bint inclusive) except -1
    cdef int add(self, bytes id, bytes entry) except -1
    cdef int trim(self, Py_ssize_t count) except -1


@cython.final
cdef class SortedSetHandle(Handle):
    cdef Member* members           # of a head; NULL until they are needed
    cdef Py_ssize_t size
    cdef bint is_sorted

    cdef Py_ssize_t length(self) except -1
    cdef object score(self, bytes member)
    cdef int put(self, bytes member, object old, double score, bint adds) except -1
    cdef int remove(self, bytes member, object old) except -1
    cdef Py_ssize_t rank(self, bytes member, double score) except -1
    cdef Py_ssize_t below(self, double score, bint inclusive) except -1
    cdef Py_ssize_t before(self, bytes member, bint inclusive) except -1
    cdef int expect(self, Py_ssize_t count) except -1
    cdef Member at(self, Py_ssize_t rank) except *
    cdef list slice(self, Py_ssize_t rank, Py_ssize_t count, bint backwards)
    cdef list first_from(self, double score, bint is_excluded, Py_ssize_t count)
    cdef int list_members(self) except -1


cdef ListHandle open_list(Database database, const char* key, Py_ssize_t key_bytes)
cdef StreamHandle open_stream(Database database, const char* key, Py_ssize_t key_bytes)
cdef SortedSetHandle open_sorted_set(Database database, const char* key, Py_ssize_t key_bytes, list names=*)
