"""Bytes that have come from a socket and could not be used yet: half a command, or more of them than their
sender's share of time. What is used is passed over and moves nothing; its room is taken back when it is the
larger part. How much may pile up is the owner's business.

While memory is short they lie in a spool (buffered.pyx). They are then mapped between `open` and `use`, so
only the pages that are parsed or run become resident, and only for that moment."""

from cpython.memoryview cimport PyMemoryView_FromMemory
from libc.string cimport memcpy, memmove
from posix.mman cimport MAP_FAILED, MAP_SHARED, PROT_READ, mmap, munmap
from resp_kv.resp.buffered cimport SMALL_BUFFER_BYTES, TINY_BUFFER_BYTES
from resp_kv.resp.pool cimport release_block, resize_block

from mmap import PAGESIZE

from resp_kv.resp.client_spool import ClientSpool

cdef extern from "Python.h":
    int PyBUF_READ
    int PyBUF_WRITE

cdef enum:
    FIRST_CAPACITY = 256


cdef class Unread:
    def __dealloc__(self):
        self.unmap()
        release_block(self.start, self.capacity)

    cdef Py_ssize_t left(self) noexcept:
        return self.size - self.at + self.spooled

    cdef int add(self, const char* text, Py_ssize_t count) except -1:
        cdef Py_ssize_t capacity = self.capacity
        if self.spool is not None:
            try:
                self.spool.append(PyMemoryView_FromMemory(<char*>text, count, PyBUF_READ))
                self.spooled += count
                return 0
            except OSError:
                self.unspool()
                return self.add(text, count)
        if self.at > self.size - self.at:
            self.size -= self.at
            memmove(self.start, self.start + self.at, self.size)
            self.at = 0
        if self.size + count > capacity:
            if capacity == 0:
                capacity = FIRST_CAPACITY
            while capacity < self.size + count:
                capacity *= 2
            self.resize(capacity)
        memcpy(self.start + self.size, text, count)
        self.size += count
        return 0

    cdef const char* open(self, Py_ssize_t count) except? NULL:
        """Return the next `count` bytes, which stay where they are until `use`."""
        if self.spool is None:
            return self.start + self.at
        cdef Py_ssize_t skip = self.spool.start % PAGESIZE
        self.unmap()
        cdef void* mapping = mmap(NULL, skip + count, PROT_READ, MAP_SHARED, self.spool.fd,
                                  self.spool.start - skip)
        if mapping == MAP_FAILED:
            raise MemoryError
        self.mapping, self.mapping_bytes = mapping, skip + count
        return <const char*>mapping + skip

    cdef int use(self, Py_ssize_t count) except -1:
        """The next `count` bytes are done with. When none is left, the memory goes back to the pool."""
        if self.spool is not None:
            self.unmap()
            self.spool.use(count)
            self.spooled -= count
            return self.unspool() if self.spooled <= SMALL_BUFFER_BYTES else 0
        self.at += count
        if self.at < self.size:
            return 0
        self.at = self.size = 0
        return self.resize(0)

    cdef int stow(self, Py_ssize_t kept_max) except -1:
        """Give back the memory that it can do without. More than `kept_max` bytes go to a spool, if one can
        be had."""
        cdef Py_ssize_t count = self.size - self.at
        if self.capacity <= TINY_BUFFER_BYTES or self.capacity // 4 < count <= kept_max:
            return 0
        if count <= kept_max:
            memmove(self.start, self.start + self.at, count)
            self.at, self.size = 0, count
            return self.resize(count)
        try:
            spool = ClientSpool()
            spool.append(PyMemoryView_FromMemory(self.start + self.at, count, PyBUF_READ))
        except OSError:
            return 0
        self.spool, self.spooled = spool, count
        self.at = self.size = 0
        return self.resize(0)

    cdef int unspool(self) except -1:
        if self.spooled:
            self.resize(self.spooled)
            self.spool.read_into(PyMemoryView_FromMemory(self.start, self.spooled, PyBUF_WRITE))
        self.spool.close()
        self.size, self.spool, self.spooled = self.spooled, None, 0
        return 0

    cdef int resize(self, Py_ssize_t capacity) except -1:
        if capacity:
            self.start = resize_block(self.start, &self.capacity, capacity, self.size)
        else:
            release_block(self.start, self.capacity)
            self.start, self.capacity = NULL, 0
        return 0

    cdef void unmap(self) noexcept:
        if self.mapping != NULL:
            munmap(self.mapping, self.mapping_bytes)
            self.mapping = NULL
