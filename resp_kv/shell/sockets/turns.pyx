"""What time it is in a turn of the event loop, and how long turns are busy: the base of what serves them
(links.pyx, driver.pyx)."""

from cluster.bus.waits cimport FOR_LOOP, note_busy_turn, note_stall
from libc.stdint cimport int64_t
from posix.time cimport CLOCK_REALTIME, CLOCK_THREAD_CPUTIME_ID, clock_gettime, timespec
from resp_kv.node.traffic cimport monotonic_ns

cdef enum:
    READINGS_MAX = 10
    APART_NS_MAX = 5_000_000
    PAUSE_MS_MIN = 250         # a node with requests under way reads the clocks far more often


cdef class Turns:
    cdef uint64_t read_clocks(self) except 0:
        """What time it is from now on, for all that goes by `now_ms`; the monotonic clock in ns.

        At the start of a batch, and when another node's frames have been read: on a busy machine this process
        may stand still for long between the two, and would take what was stamped meanwhile for the future.

        The same between the two clocks: read far apart they look as if the system clock had been set."""
        cdef timespec now
        cdef uint64_t monotonic, before_ms = self.told_monotonic_ms
        cdef int64_t correction_ms
        cdef int _
        for _ in range(READINGS_MAX):
            monotonic = monotonic_ns()
            clock_gettime(CLOCK_REALTIME, &now)
            if monotonic_ns() - monotonic < APART_NS_MAX:
                break
        self.clock.now_ms = <uint64_t>now.tv_sec * 1000 + <uint64_t>now.tv_nsec // 1000000
        if self.environment is not None:
            self.environment.monotonic_ms = monotonic // 1000000
        if self.timekeeper is not None:
            correction_ms = self.timekeeper.correction_ms
            self.clock.now_ms = self.timekeeper.time(self.clock.now_ms, monotonic // 1000000)
            if self.timekeeper.correction_ms != correction_ms:
                self.after_jump(correction_ms - self.timekeeper.correction_ms)
        if self.clock.now_ms != self.told_now_ms or monotonic // 1000000 != self.told_monotonic_ms:
            self.node.now_ms = self.told_now_ms = self.clock.now_ms
            self.node.monotonic_ms = self.told_monotonic_ms = monotonic // 1000000
        if self.told_monotonic_ms >= before_ms + PAUSE_MS_MIN and self.after_pause is not None:
            note_stall(self.environment, FOR_LOOP, before_ms, self.told_monotonic_ms)
            self.after_pause(self.told_monotonic_ms - before_ms)
        if self.has_stalled:
            self.has_stalled = False
            self.after_stall()
        return monotonic

    def use_sleepers(self, sleepers):
        self.sleepers, self.unalerted = sleepers, sleepers.unalerted

    cdef int alert_sleepers(self) except -1:
        """A socket has traffic. On a busy node nobody sleeps, and this costs no Python call."""
        if self.unalerted:
            self.sleepers.alert()
        return 0

    cdef int note_turn(self, uint64_t now) except -1:
        """A turn ends now: count it, by the time it was busy."""
        note_busy_turn(self.environment, self.turn_began + self.waited_ns, now)
        return self.count_turn((now - self.turn_began - self.waited_ns) // 1000)

    cdef void note_cpu(self) noexcept:
        """The CPU time of a turn tells our own share of its length. Reading it is a system call."""
        cdef uint64_t cpu_ns = thread_cpu_ns()
        if self.cpu_ns:
            self.longest_turn_cpu_usec = max(self.longest_turn_cpu_usec, (cpu_ns - self.cpu_ns) // 1000)
        self.cpu_ns = cpu_ns
        self.unread_usec = 0

    cdef int count_turn(self, uint64_t usec) except -1:
        """A turn that was busy for so long by the wall clock."""
        cdef int bucket = 0
        self.unread_usec += usec
        self.turns += 1
        if usec > self.longest_turn_usec:
            self.longest_turn_usec = usec
        while usec and bucket < TURN_BUCKETS - 1:
            usec >>= 1
            bucket += 1
        self.turn_buckets[bucket] += 1
        return 0

    @property
    def turn_histogram(self):
        """Turns by the time they were busy: item i counts those below 2**i microseconds."""
        return [self.turn_buckets[i] for i in range(TURN_BUCKETS)]


cdef inline uint64_t thread_cpu_ns() noexcept:
    cdef timespec now
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now)
    return <uint64_t>now.tv_sec * 1000000000 + <uint64_t>now.tv_nsec
