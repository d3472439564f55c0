"""Shows which calls to the disk have failed, and for how long the others have been under way.

A call that hangs cannot report that itself. So each thread notes its call in a slot, where any other thread
can see it, with or without the GIL. That costs a read of the coarse clock. The gauge judges nothing.

Nobody waits for the writes and syncs of tables, and a sound disk may take seconds for them. Their time counts
only after GRACE_MS.

A thread that hangs in a read is lost until the disk answers. While the owner `refuses_reads`, every further
read that may wait fails at once. `try_read` and `try_write` are exempt: they find out whether the disk works.
"""

import os
import tempfile

from libc.errno cimport (
    EDQUOT, EEXIST, EFBIG, EINTR, EINVAL, EMFILE, ENFILE, ENOENT, ENOMEM, ENOSPC, ETIMEDOUT, errno)
from libc.stdint cimport int64_t
from libc.stdlib cimport free
from posix.stdlib cimport posix_memalign
from posix.time cimport clock_gettime, timespec
from posix.unistd cimport pread

cdef extern from "pthread.h" nogil:
    uint64_t pthread_self()

cdef extern from *:
    int CLOCK_MONOTONIC_COARSE
    bint exchange "__sync_bool_compare_and_swap"(uint64_t* place, uint64_t old, uint64_t new) nogil
    void release "__sync_lock_release"(uint64_t* place) nogil

cdef enum:
    GRACE_MS = 9000
    PATIENCE_MS = 1000
    PAGE_BYTES = 4096                  # O_DIRECT wants whole pages, in memory and in the file

ERRORS_MAX = 64
NOT_THE_DISK = frozenset((EDQUOT, EEXIST, EFBIG, EINTR, EMFILE, ENFILE, ENOENT, ENOMEM, ENOSPC))


def is_disk_error(error):
    """Return False for an OSError that is about space, memory or a name."""
    return error.errno not in NOT_THE_DISK


cdef class DiskGauge:
    """The thread that makes it is its owner.

    `errors` is {(operation, path, offset, count): errno}. An entry stays until the owner removes it.
    Two fields are for those who watch the owner: one of its calls is no hang for `patience_ms`, and nor is a
    row of slow ones if the disk `is_usually_slow`. Its reads may wait briefly if it allows that to
    `brief_wait`."""

    def __init__(self):
        self.errors, self.patience_ms = {}, PATIENCE_MS
        self.brief_wait = BriefWait()
        self.calls[0].thread = pthread_self()

    cdef Call* begin(self, int operation, uint64_t grace_ms) noexcept nogil:
        """Return the slot of a call that this thread is about to make, or NULL if all are taken."""
        cdef uint64_t thread = pthread_self()
        cdef int at = 0
        if thread != self.calls[0].thread:
            at = 1
            while at < CALLS_MAX and not exchange(&self.calls[at].thread, 0, thread):
                at += 1
            if at == CALLS_MAX:
                return NULL
        self.calls[at].operation = operation
        self.calls[at].offset = self.calls[at].count = 0
        self.calls[at].counts_from_ms = now_ms() + (grace_ms if at else 0)
        return &self.calls[at]

    cdef void end(self, Call* call) noexcept nogil:
        if call == &self.calls[0]:
            self.owner_waited_ms[call.operation] = max(self.owner_waited_ms[call.operation], age_ms(call))
            call.counts_from_ms = 0
        elif call != NULL:
            call.counts_from_ms = 0
            release(&call.thread)

    cdef uint64_t owner_wait_ms(self) noexcept nogil:
        """Return for how long the owner has been in its call, or 0."""
        return age_ms(&self.calls[0])

    def longest_waits(self):
        """Return, by operation, the milliseconds of the oldest call that is under way."""
        cdef int at
        waits = [0, 0, 0]
        for at in range(CALLS_MAX):
            if self.calls[at].counts_from_ms:
                operation = self.calls[at].operation
                waits[operation] = max(waits[operation], age_ms(&self.calls[at]))
        return waits

    def take_owner_waits(self):
        """Return the same for the owner's calls that have ended since this was last asked."""
        cdef list waits = self.owner_waited_ms
        self.owner_waited_ms = [0, 0, 0]
        return waits

    def note_error(self, operation, error, offset=0, count=0):
        if is_disk_error(error) and len(self.errors) < ERRORS_MAX:
            self.errors[operation, error.filename or "", offset, count] = error.errno

    def try_read(self, str path, uint64_t offset, uint64_t count):
        """Read a part of a file, past the page cache where its file system allows that. Raises OSError."""
        cdef uint64_t first = offset - offset % PAGE_BYTES
        cdef size_t size = (offset + count - first + PAGE_BYTES - 1) // PAGE_BYTES * PAGE_BYTES
        try:
            read_pages(self, path, os.O_DIRECT, first, size)
        except OSError as error:
            if error.errno != EINVAL:
                raise
            read_pages(self, path, 0, first, size)

    def try_write(self, str directory):
        """Write and sync a file that has no name. Raises OSError."""
        cdef Call* call = self.begin(SYNC, 0)
        try:
            with tempfile.TemporaryFile(buffering=0, dir=directory) as file:
                file.write(b"\0")
                os.fdatasync(file.fileno())
        finally:
            self.end(call)


cdef int read_pages(DiskGauge gauge, str path, int flags, uint64_t offset, size_t size) except -1:
    cdef void* pages = NULL
    cdef int fd, code
    cdef Call* call = gauge.begin(READ, 0)
    try:
        if posix_memalign(&pages, PAGE_BYTES, size):
            raise OSError(ENOMEM, os.strerror(ENOMEM))
        fd = os.open(path, os.O_RDONLY | flags)
        with nogil:
            code = errno if pread(fd, pages, size, offset) < 0 else 0
        os.close(fd)
    finally:
        free(pages)
        gauge.end(call)
    if code:
        raise OSError(code, os.strerror(code), path)
    return 0


cdef class GaugedFile(File):
    """A file whose calls show on a gauge. Call `watch` before any other method."""

    cdef int watch(self, DiskGauge gauge) except -1:
        self.gauge, self.grace_ms = gauge, 0 if self.path.endswith(".log") else GRACE_MS
        return 0

    cdef int64_t read_into(self, char* out, size_t count, uint64_t offset) except -1 nogil:
        if self.gauge.refuses_reads:
            with gil:
                raise OSError(ETIMEDOUT, "The disk has failed", self.path)
        cdef Call* call = self.gauge.begin(READ, 0)
        if call != NULL:
            call.offset, call.count = offset, count
        try:
            return File.read_into(self, out, count, offset)
        finally:
            self.gauge.end(call)

    cdef int64_t read_nowait(self, char* out, size_t count, uint64_t offset) except -2 nogil:
        """A file system may wait although it was asked not to."""
        if self.gauge.refuses_reads:
            return -1
        cdef Call* call = self.gauge.begin(READ, 0)
        try:
            if call == &self.gauge.calls[0]:
                return self.gauge.brief_wait.read(self, out, count, offset)
            return File.read_nowait(self, out, count, offset)
        finally:
            self.gauge.end(call)

    cdef int write_at(self, const char* source, size_t count, int64_t offset) except -1 nogil:
        cdef Call* call = self.gauge.begin(WRITE, self.grace_ms)
        try:
            return File.write_at(self, source, count, offset)
        finally:
            self.gauge.end(call)

    cdef int write_back(self, uint64_t offset, uint64_t count) except -1 nogil:
        cdef Call* call = self.gauge.begin(SYNC, self.grace_ms)
        try:
            return File.write_back(self, offset, count)
        finally:
            self.gauge.end(call)

    cdef int reserve(self, uint64_t offset, uint64_t count) except -1 nogil:
        cdef Call* call = self.gauge.begin(WRITE, self.grace_ms)
        try:
            return File.reserve(self, offset, count)
        finally:
            self.gauge.end(call)

    cdef int sync_now(self) except -1 nogil:
        cdef Call* call = self.gauge.begin(SYNC, self.grace_ms)
        try:
            return File.sync_now(self)
        finally:
            self.gauge.end(call)

    cdef int fail(self, int code) except -1 with gil:
        cdef uint64_t thread = pthread_self()
        cdef Call* call
        cdef int at
        error = OSError(code, os.strerror(code), self.path)
        for at in range(CALLS_MAX):
            call = &self.gauge.calls[at]
            if call.thread == thread and call.counts_from_ms:
                self.gauge.note_error(call.operation, error, call.offset, call.count)
        raise error


cdef inline uint64_t age_ms(const Call* call) noexcept nogil:
    cdef uint64_t from_ms = call.counts_from_ms, to_ms = now_ms()
    return to_ms - from_ms if 0 < from_ms < to_ms else 0


cdef inline uint64_t now_ms() noexcept nogil:
    cdef timespec now
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now)
    return <uint64_t>now.tv_sec * 1000 + <uint64_t>now.tv_nsec // 1000000
