"""The thread that syncs the log, while the loop goes on.

Every batch of writes comes here and waits, so the way there and back is short. The thread does without the
GIL, which the loop holds whenever it works. The loop only raises the position that is wanted, and the thread
syncs until it is there. It tells of each sync through a descriptor in the driver's epoll set. Only a new
segment, whose first sync has more to do, comes as a job (engine/log/sync.py).

On a slow disk, clients would split into two groups, of which one writes while the other is synced: then each
waits for two syncs. So the next sync waits for as many as the last one has let go, but only for a small part
of its own length.
"""

import os
import threading

cimport cython
from posix.time cimport CLOCK_MONOTONIC
from posix.unistd cimport close
from resp_kv.node.traffic cimport monotonic_ns

cdef extern from "pthread.h" nogil:
    ctypedef struct pthread_condattr_t:
        pass
    int pthread_mutex_init(pthread_mutex_t* lock, void* attributes)
    int pthread_mutex_lock(pthread_mutex_t* lock)
    int pthread_mutex_unlock(pthread_mutex_t* lock)
    int pthread_condattr_init(pthread_condattr_t* attributes)
    int pthread_condattr_setclock(pthread_condattr_t* attributes, int clock)
    int pthread_cond_init(pthread_cond_t* condition, pthread_condattr_t* attributes)
    int pthread_cond_signal(pthread_cond_t* condition)
    int pthread_cond_wait(pthread_cond_t* condition, pthread_mutex_t* lock)
    int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* lock, const timespec* until)

cdef extern from "sys/eventfd.h" nogil:
    int eventfd_read(int fd, uint64_t* value)
    int eventfd_write(int fd, uint64_t value)

cdef enum:
    QUICK_USEC = 2000
    WEIGHT = 8                 # the last sync makes an eighth of the usual time


class SyncFailed(Exception):
    """Its text is that of the OSError. The engine is poisoned."""


@cython.final
cdef class Syncer:
    """All methods belong to the loop. `fd` is readable when there is something to `collect`."""

    def __cinit__(self):
        cdef pthread_condattr_t attributes
        self.fd = -1
        self.fd = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK)
        pthread_mutex_init(&self.lock, NULL)
        pthread_condattr_init(&attributes)
        pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC)
        pthread_cond_init(&self.wake, &attributes)

    def __init__(self, Engine engine):
        self.engine = engine
        self.gather_percent, self.gather_ns_max = 25, 10_000_000

    def __dealloc__(self):
        if self.fd >= 0:
            close(self.fd)

    cpdef int request(self, uint64_t waiters=0) except -1:
        """Have all that is committed synced, for so many more clients or answers. Raises what
        `Engine.take_sync` does."""
        cdef bint is_direct = self.is_file_current()
        if self.shared.is_stopping or self.error is not None:
            return 0
        if not is_direct:
            self.is_wanted_again = not self.is_idle()
            if self.is_wanted_again:
                return 0
            self.job = (<object>self.engine).take_sync()
            self.file = self.engine.log.file
            if self.job is None:
                return 0
        elif self.engine.written_position <= max(self.engine.synced_position, self.shared.wanted):
            return 0
        if self.thread is None:
            self.thread = threading.Thread(target=self.work, name="sync", daemon=True)
            self.thread.start()
        pthread_mutex_lock(&self.lock)
        self.shared.wanted, self.shared.has_job = self.engine.written_position, not is_direct
        self.shared.wanted_sequence = self.engine.frame_sequence - 1
        self.shared.waiters += waiters
        pthread_mutex_unlock(&self.lock)
        pthread_cond_signal(&self.wake)
        return 0

    cdef int run_here(self) except -1:
        """`request`, and wait for it, if that takes a single call. Then `collect` has the result."""
        if not (self.is_file_current() and self.is_idle()) or self.shared.is_stopping:
            return self.request()
        self.shared.began_ns = monotonic_ns()
        try:
            with nogil:
                self.file.sync_now()
        except OSError as error:
            self.error = error
        pthread_mutex_lock(&self.lock)
        self.shared.wanted = self.shared.synced = self.engine.written_position
        self.shared.synced_sequence = self.engine.frame_sequence - 1
        self.end(0)
        pthread_mutex_unlock(&self.lock)
        return 0

    cdef bint is_quick(self) noexcept:
        return 0 < self.shared.usual_usec < QUICK_USEC

    cdef bint is_idle(self) noexcept:
        """Return whether all that was asked for has ended, and is collected."""
        pthread_mutex_lock(&self.lock)
        cdef bint is_idle = self.shared.synced >= self.shared.wanted and not (
            self.shared.has_job or self.shared.has_news)
        pthread_mutex_unlock(&self.lock)
        return is_idle

    cdef bint is_file_current(self) except -1:
        """Return whether a sync of `file` is all that the log needs."""
        cdef Engine engine = self.engine
        return self.job is None and self.file is not None and self.file is engine.log.file and not (
            engine.log.fresh or engine.unsynced or engine.refused is not None)

    cdef void acknowledge(self) noexcept:
        """Make `fd` unreadable."""
        cdef uint64_t count
        eventfd_read(self.fd, &count)

    cpdef bint collect(self) except -1:
        """Tell the engine of the syncs that have ended, and return whether any has. Raises SyncFailed, and
        what `request` does."""
        if not self.shared.has_news:
            return False
        pthread_mutex_lock(&self.lock)
        cdef uint64_t position = self.shared.synced, sequence = self.shared.synced_sequence
        self.shared.has_news = False
        pthread_mutex_unlock(&self.lock)
        error = self.error if self.job is None else self.job.error
        self.job = self.error = None
        if error is not None:
            (<object>self.engine).note_failed_sync(error)
            raise SyncFailed(str(error))
        (<object>self.engine).note_synced(position)
        self.sequence = sequence
        if self.file is not self.engine.log.file and self.is_idle():
            self.file = None               # it would keep the space of an old segment
        if self.is_wanted_again:
            self.is_wanted_again = False
            self.request()
        return True

    def shutdown(self):
        """Return when the sync has ended that is running. No other one begins. This may block."""
        pthread_mutex_lock(&self.lock)
        self.shared.is_stopping = True
        pthread_cond_signal(&self.wake)
        pthread_mutex_unlock(&self.lock)
        if self.thread is not None:
            self.thread.join()

    # -- how long they take -------------------------------------------------------------------

    @property
    def is_running(self):
        return not self.is_idle()

    @property
    def usual_usec(self):
        """A moving average; 0 before the first sync."""
        return self.shared.usual_usec

    @property
    def running_usec(self):
        """For how long the present sync has run, or 0."""
        cdef uint64_t began_ns = self.shared.began_ns
        return (monotonic_ns() - began_ns) // 1000 if began_ns else 0

    @property
    def total_usec(self):
        return self.shared.total_usec

    @property
    def histogram(self):
        """Syncs by their time: item i counts those from 2**(i - 1) to below 2**i microseconds."""
        return [self.shared.buckets[i] for i in range(SYNC_BUCKETS)]

    cdef uint64_t take_longest_ms(self) noexcept:
        """Return the time of the longest sync since the last call."""
        pthread_mutex_lock(&self.lock)
        cdef uint64_t longest_usec = self.longest_usec
        self.longest_usec = 0
        pthread_mutex_unlock(&self.lock)
        return longest_usec // 1000

    # -- the thread ---------------------------------------------------------------------------

    def work(self):
        """It ends with the first sync that fails, since another one would seem to succeed."""
        while self.work_once():
            pass

    def work_once(self):
        """A call of its own, so that no job is held while the thread waits: it keeps old logs open."""
        cdef int has_job = False
        job = None
        try:
            with nogil:
                has_job = self.sync_file_on_request()
            if not has_job:
                return False
            job = self.job
            job.run()
        except OSError as error:
            self.error = error
        cdef bint has_failed = self.error is not None or job.error is not None
        pthread_mutex_lock(&self.lock)
        self.shared.synced, self.shared.has_job = self.shared.wanted, False
        self.shared.synced_sequence = self.shared.wanted_sequence
        self.end(0)
        pthread_mutex_unlock(&self.lock)
        self.tell_loop()
        return not has_failed

    cdef int sync_file_on_request(self) except -1 nogil:
        """Return 1 when a job has begun, and 0 at the end. Raises OSError."""
        cdef uint64_t position, sequence, waiters
        while True:
            pthread_mutex_lock(&self.lock)
            while self.shared.synced >= self.shared.wanted and not (
                    self.shared.has_job or self.shared.is_stopping):
                pthread_cond_wait(&self.wake, &self.lock)
            self.gather()
            if self.shared.is_stopping and not self.shared.has_job:
                pthread_mutex_unlock(&self.lock)
                return 0
            position, sequence, waiters = self.shared.wanted, self.shared.wanted_sequence, self.begin()
            if self.shared.has_job:
                pthread_mutex_unlock(&self.lock)
                return 1
            pthread_mutex_unlock(&self.lock)
            self.file.sync_now()
            pthread_mutex_lock(&self.lock)
            self.shared.synced, self.shared.synced_sequence = position, sequence
            self.end(waiters)
            pthread_mutex_unlock(&self.lock)
            self.tell_loop()

    cdef void gather(self) noexcept nogil:
        while self.shared.waiters < self.shared.expected and not self.shared.has_job and (
                pthread_cond_timedwait(&self.wake, &self.lock, &self.shared.gather_until) == 0):
            pass

    cdef uint64_t begin(self) noexcept nogil:
        """Return how many wait for the sync that begins."""
        cdef uint64_t waiters = self.shared.waiters
        self.shared.waiters, self.shared.began_ns = 0, monotonic_ns()
        return waiters

    cdef void end(self, uint64_t waiters) noexcept nogil:
        cdef Shared* shared = &self.shared
        cdef uint64_t now_ns = monotonic_ns(), usec = (now_ns - shared.began_ns) // 1000 + 1
        cdef int bucket = 0
        while usec >> bucket and bucket < SYNC_BUCKETS - 1:
            bucket += 1
        shared.buckets[bucket] += 1
        shared.total_usec += usec
        shared.usual_usec = ((WEIGHT - 1) * (shared.usual_usec or usec) + usec) // WEIGHT
        self.longest_usec = max(self.longest_usec, usec)
        shared.began_ns, shared.has_news = 0, True
        shared.expected = 0 if min(usec, shared.usual_usec) < QUICK_USEC else waiters + shared.waiters
        now_ns += min(10 * usec * self.gather_percent, self.gather_ns_max)
        shared.gather_until.tv_sec = now_ns // 1_000_000_000
        shared.gather_until.tv_nsec = now_ns % 1_000_000_000

    cdef void tell_loop(self) noexcept nogil:
        eventfd_write(self.fd, 1)
