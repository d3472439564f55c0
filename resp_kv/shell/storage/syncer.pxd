cimport cython
from engine.engine cimport Engine
from engine.files.disk cimport File
from libc.stdint cimport uint64_t
from posix.time cimport timespec

cdef extern from "pthread.h" nogil:
    ctypedef struct pthread_mutex_t:
        pass
    ctypedef struct pthread_cond_t:
        pass

cdef enum:
    SYNC_BUCKETS = 32


cdef struct Shared:                        # between the loop and the thread, under the lock
    uint64_t wanted, synced                # positions in the log
    uint64_t wanted_sequence, synced_sequence      # of the last writes before these
    uint64_t waiters                       # that have come since the last sync began
    uint64_t expected                      # that the next sync waits for, until `gather_until`
    timespec gather_until
    uint64_t began_ns                      # of the sync that runs, or 0
    uint64_t usual_usec, total_usec
    uint64_t[SYNC_BUCKETS] buckets
    bint has_job, has_news, is_stopping


@cython.final
cdef class Syncer:
    cdef readonly int fd
    cdef Engine engine
    cdef pthread_mutex_t lock
    cdef pthread_cond_t wake
    cdef Shared shared
    cdef File file                         # that the thread syncs by itself
    cdef object job                        # the Sync that it runs instead, or None
    cdef object error                      # the OSError of `file`, or None
    cdef uint64_t longest_usec             # since `take_longest_ms`
    cdef bint is_wanted_again              # a request had to wait for the thread
    cdef object thread
    cdef public uint64_t gather_percent, gather_ns_max     # of the last sync's time, the next one waits
    cdef readonly uint64_t sequence        # of the last write that a collected sync has covered
    cpdef int request(self, uint64_t waiters=*) except -1
    cdef int run_here(self) except -1
    cdef bint is_quick(self) noexcept
    cdef bint is_idle(self) noexcept
    cdef void acknowledge(self) noexcept
    cpdef bint collect(self) except -1
    cdef uint64_t take_longest_ms(self) noexcept
    cdef bint is_file_current(self) except -1
    cdef int sync_file_on_request(self) except -1 nogil
    cdef void gather(self) noexcept nogil
    cdef uint64_t begin(self) noexcept nogil
    cdef void end(self, uint64_t waiters) noexcept nogil
    cdef void tell_loop(self) noexcept nogil
