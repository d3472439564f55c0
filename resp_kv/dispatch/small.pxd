from cluster.versions.packed cimport Packed
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport int64_t, uint8_t
from resp_kv.dispatch.connection cimport Connection

cdef enum:
    OTHER = 3                      # outcome: nothing done, it is no small collection, or will be none


cdef inline bytes word(Connection c, Py_ssize_t index):
    return PyBytes_FromStringAndSize(c.argv[index].text, c.argv[index].size)


cdef inline void count_lookups(Connection c, Py_ssize_t found, Py_ssize_t count) noexcept:
    """A command that has read `count` keys is about to answer: see commands/lookups.pyx."""
    c.keyspace.shared.hits += found
    c.keyspace.shared.misses += count - found


cdef int look(Connection c, uint8_t tag, Row* row, Packed* packed) except -1
cdef int set_fields(Connection c) except -1
cdef int add_to_field(Connection c, int64_t change) except -1
cdef int all_fields(Connection c) except -1
cdef int add_members(Connection c) except -1
