"""Lets a thread that must not block wait a moment for a fast disk, while it has time to spare.

A block that the page cache lacks usually goes to a reader thread, and its command runs again afterwards.
Under a light load that takes several times the CPU of the read, and longer than a local SSD needs. So the
owner may instead start the read, sleep, and ask the page cache again. It never waits for the disk itself, so
a disk that hangs costs it WAIT_NS_MAX.

    one wait for each `allow`    the further blocks of a pipeline are better read side by side
    paid from idle time          a busy owner hands its reads to threads, many at a time
    rarer after each failure     a slow disk is hardly ever waited for

docs/decisions/0036-waiting-for-memory.md has the alternatives.
"""

from libc.errno cimport EAGAIN, errno
from posix.time cimport CLOCK_MONOTONIC, clock_gettime, nanosleep, timespec

cdef extern from "fcntl.h" nogil:
    int posix_fadvise(int fd, long offset, long count, int advice)
    int POSIX_FADV_WILLNEED

cdef extern from * nogil:
    """
    #define set_errno(code) (errno = (code))
    """
    void set_errno(int code)

cdef enum:
    WAIT_NS_MAX = 400_000
    PAUSE_NS_MIN = 10_000              # the kernel adds its timer slack, usually 50 us
    CREDIT_NS_MAX = 1_000_000
    IDLE_SHARE = 2                     # waits take one part in so many of the idle time
    SKIPS_MAX = 1024


cdef class BriefWait:
    """For one thread. `served` and `in_vain` count its waits."""

    def __init__(self):
        self.pause_ns = PAUSE_NS_MIN

    cpdef int allow(self, uint64_t idle_ns) noexcept:
        """The owner begins a piece of work, after it has been idle for so long."""
        self.credit_ns = min(self.credit_ns + <int64_t>(idle_ns // IDLE_SHARE), <int64_t>CREDIT_NS_MAX)
        self.is_allowed = self.credit_ns > WAIT_NS_MAX
        return 0

    cdef int64_t read(self, File file, char* out, size_t count, uint64_t offset) except -2 nogil:
        """Do what File.read_nowait does, and wait if that is allowed. A file system that refuses RWF_NOWAIT
        is not asked again. A read that has got some of its bytes sets no errno."""
        set_errno(EAGAIN)
        cdef int64_t got = File.read_nowait(file, out, count, offset)
        if got < 0 and errno == EAGAIN and self.begin():
            return self.wait_for(file, out, count, offset)
        return got

    cdef bint begin(self) noexcept nogil:
        """Return whether a read that has missed the page cache shall wait."""
        if not self.is_allowed:
            return False
        self.is_allowed = False
        if self.skips_left:
            self.skips_left -= 1
            return False
        return True

    cdef int64_t wait_for(self, File file, char* out, size_t count, uint64_t offset) except -2 nogil:
        """Return `count`, or -1 if the bytes have not come in time."""
        cdef uint64_t began_ns = now_ns(), waited_ns = 0
        cdef timespec pause = timespec(0, self.pause_ns)
        cdef int64_t got = -1
        cdef int tries = 0
        # On some kernels the read that has missed has started nothing.
        posix_fadvise(file.fd, <long>offset, <long>count, POSIX_FADV_WILLNEED)
        while got < 0 and waited_ns < WAIT_NS_MAX:
            nanosleep(&pause, NULL)
            got = File.read_nowait(file, out, count, offset)
            waited_ns = now_ns() - began_ns
            pause.tv_nsec = min(self.pause_ns, WAIT_NS_MAX - min(waited_ns, <uint64_t>WAIT_NS_MAX))
            tries += 1
        self.credit_ns -= min(waited_ns, <uint64_t>CREDIT_NS_MAX)
        if got < 0:
            self.note_in_vain()
        else:
            self.note_served(tries == 1)
        return got

    cdef void note_served(self, bint at_first_try) noexcept nogil:
        """Each try costs a wake-up, so the pause settles where about one wait in nine needs a second one."""
        self.served += 1
        self.skips = 0
        if at_first_try:
            self.pause_ns = max(self.pause_ns - self.pause_ns // 64, <uint64_t>PAUSE_NS_MIN)
        else:
            self.pause_ns = min(self.pause_ns + self.pause_ns // 8, <uint64_t>WAIT_NS_MAX)

    cdef void note_in_vain(self) noexcept nogil:
        self.in_vain += 1
        self.skips_left = self.skips
        self.skips = min(4 * self.skips + 1, <uint32_t>SKIPS_MAX)


cdef inline uint64_t now_ns() noexcept nogil:
    cdef timespec now
    clock_gettime(CLOCK_MONOTONIC, &now)
    return <uint64_t>now.tv_sec * 1_000_000_000 + <uint64_t>now.tv_nsec
