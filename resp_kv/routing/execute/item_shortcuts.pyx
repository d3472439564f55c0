"""The shortcuts (shortcuts.pyx) that work on a collection's value, and so serve large collections, too."""

from cluster.collections.hash cimport Hash


cdef object set_fields(KeyspaceView keyspace, list args):
    cdef bytes key = args[1]
    cdef Py_ssize_t at, added = 0
    cdef Hash value = keyspace.collection(key, Hash, args[2::2])
    if type(value) is not Hash:            # it has field deadlines
        return NotImplemented
    for at in range(2, len(args), 2):
        added += value.set(args[at], args[at + 1])
    keyspace.keep(key, value)
    return added
