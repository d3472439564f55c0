"""Closes unlinked files on a thread of its own.

The last descriptor of such a file frees its blocks and its pages in the page cache, which takes tens of
milliseconds for a table or a log segment. Whoever drops the last reference pays that, and often it is the
event loop: a table lives as long as any view or snapshot has it.

The thread begins with the first file, ends when none is left, and never needs the GIL.

A file system may also discard the freed blocks at once, and the log's syncs wait behind that. So a file that
nobody else has open is first cut shorter step by step.
"""

from libc.signal cimport SIGURG
from libc.stdio cimport snprintf
from posix.fcntl cimport F_UNLCK, F_WRLCK, O_CLOEXEC, O_WRONLY, fcntl, open
from posix.stat cimport fstat, struct_stat
from posix.types cimport off_t
from posix.unistd cimport close, ftruncate

cdef extern from "fcntl.h":
    enum: F_SETLEASE
    enum: F_SETSIG

cdef extern from "pthread.h" nogil:
    ctypedef unsigned long pthread_t
    ctypedef struct pthread_mutex_t:
        pass
    int pthread_create(pthread_t* thread, const void* attributes, void* (*run)(void*) noexcept nogil,
                       void* argument)
    int pthread_detach(pthread_t thread)
    int pthread_mutex_init(pthread_mutex_t* mutex, const void* attributes)
    int pthread_mutex_lock(pthread_mutex_t* mutex)
    int pthread_mutex_unlock(pthread_mutex_t* mutex)

cpdef enum:
    LARGE_BYTES = 1 << 20      # a smaller file is freed in less time than a thread takes to begin
    STEP_BYTES = 4 << 20       # freed at a time
    WAITING_MAX = 32           # each keeps its descriptor meanwhile

cdef pthread_mutex_t lock      # of all below
cdef int[WAITING_MAX] waiting
cdef int waiting_count = 0
cdef bint is_running = False
cdef unsigned long long handed_over = 0
pthread_mutex_init(&lock, NULL)


cdef void close_soon(int fd) noexcept nogil:
    """On the thread, if it is a large file without a name and the thread can take it; else here and now."""
    cdef struct_stat status
    if fstat(fd, &status) != 0 or status.st_nlink != 0 or status.st_size < LARGE_BYTES or not hand_over(fd):
        close(fd)


cdef void close_in_steps(int fd) noexcept nogil:
    """Close the file here and now. If that frees a large one, do it in steps."""
    cdef struct_stat status
    cdef char[32] path
    cdef int writable = -1
    if fstat(fd, &status) == 0 and status.st_nlink == 0 and status.st_size > STEP_BYTES:
        snprintf(path, sizeof(path), "/proc/self/fd/%d", fd)
        writable = open(path, O_WRONLY | O_CLOEXEC)
    close(fd)
    if writable < 0:
        return
    cdef off_t size = status.st_size if is_only_descriptor(writable) else 0
    while size > STEP_BYTES and ftruncate(writable, size - STEP_BYTES) == 0:
        size -= STEP_BYTES
    close(writable)


cdef bint is_only_descriptor(int fd) noexcept nogil:
    """The kernel grants a write lease only if no process has the file open otherwise. Breaking it would send
    SIGIO, which ends a process, while SIGURG is ignored."""
    return (fcntl(fd, F_SETSIG, SIGURG) == 0 and fcntl(fd, F_SETLEASE, F_WRLCK) == 0
            and fcntl(fd, F_SETLEASE, F_UNLCK) == 0)


def handed_over_count():
    """How many files the thread has been given in this process."""
    return handed_over


cdef bint hand_over(int fd) noexcept nogil:
    global waiting_count, is_running, handed_over
    cdef pthread_t thread
    pthread_mutex_lock(&lock)
    if not is_running and pthread_create(&thread, NULL, close_all, NULL) == 0:
        pthread_detach(thread)
        is_running = True
    cdef bint is_taken = is_running and waiting_count < WAITING_MAX
    if is_taken:
        waiting[waiting_count] = fd
        waiting_count += 1
        handed_over += 1
    pthread_mutex_unlock(&lock)
    return is_taken


cdef void* close_all(void* nothing) noexcept nogil:
    global waiting_count, is_running
    cdef int fd
    pthread_mutex_lock(&lock)
    while waiting_count:
        waiting_count -= 1
        fd = waiting[waiting_count]
        pthread_mutex_unlock(&lock)
        close_in_steps(fd)
        pthread_mutex_lock(&lock)
    is_running = False
    pthread_mutex_unlock(&lock)
    return NULL
