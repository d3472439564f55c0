"""A long value that has to wait for other nodes or for earlier replies before it can be sent.

Nobody knows the size of a value before it is read, so any number of them may be under way at once. They count
among the buffers of the process, and those that come while memory is short wait in a spool (buffered.pyx).
Successive ones share a spool, or the thousands of frames behind a centre relay would take an extent each.
"""

import weakref

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from cpython.memoryview cimport PyMemoryView_FromMemory
from resp_kv.resp.buffered cimport are_buffers_full, note_buffered

from resp_kv.resp.client_spool import EXTENT_BYTES, ClientSpool

cdef extern from "Python.h":
    int PyBUF_WRITE

SHARED_BYTES_MAX = EXTENT_BYTES // 2   # a longer spool takes no further value

cdef object last_spool = None          # a weak reference, so that a file ends with its last value


@cython.no_gc_clear
cdef class HeldBytes:
    cdef bytes text                    # None while they are spooled
    cdef object spool
    cdef Py_ssize_t size, offset

    def __init__(self, bytes text not None):
        self.size = len(text)
        if are_buffers_full():
            try:
                spool = spool_with_room()
                self.offset = len(spool)
                spool.append(text)
                self.spool = spool
                return
            except OSError:
                pass
        self.text = text
        note_buffered(self.size)

    def __dealloc__(self):
        if self.spool is None:
            note_buffered(-self.size)

    def __len__(self):
        return self.size

    def __bytes__(self):
        """Raises OSError."""
        if self.text is not None:
            return self.text
        cdef bytes text = PyBytes_FromStringAndSize(NULL, self.size)
        self.spool.read_into(PyMemoryView_FromMemory(PyBytes_AS_STRING(text), self.size, PyBUF_WRITE),
                             self.offset)
        return text


cdef object spool_with_room():
    """Raises OSError."""
    global last_spool
    spool = None if last_spool is None else last_spool()
    if spool is None or len(spool) >= SHARED_BYTES_MAX:
        spool = ClientSpool()
        last_spool = weakref.ref(spool)
    return spool
