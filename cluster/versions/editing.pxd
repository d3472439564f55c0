from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint64_t


cdef struct Edit:
    uint64_t now_ms
    uint64_t hlc, actor            # the dot of the write, which is later than the record that it changes
    Py_ssize_t items_max           # of a small collection, including its dead items
    Py_ssize_t bytes_max           # of their subkeys and values


cdef bytes edited_head(const Row* before, uint8_t tag, dict changes, added, const Edit* edit, Row* out)
