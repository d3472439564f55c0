from cluster.environment cimport Environment
from cluster.members.timekeeper cimport Timekeeper
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint64_t

cdef enum:
    TURN_BUCKETS = 24


cdef class Turns:
    cdef object node
    cdef uint64_t told_now_ms, told_monotonic_ms   # to the node: a millisecond has many batches
    cdef readonly Clock clock
    cdef public Environment environment            # None: this node is on its own
    cdef public Timekeeper timekeeper              # None: the system clock is right
    cdef uint64_t[TURN_BUCKETS] turn_buckets       # turns by the power of two of their microseconds
    cdef readonly uint64_t longest_turn_usec, turns
    cdef readonly uint64_t longest_turn_cpu_usec   # with whatever the loop did since the turn before
    cdef uint64_t cpu_ns                           # of this thread at the last `note_cpu`; 0: there was none
    cdef uint64_t unread_usec                      # for which turns have been busy since then
    cdef uint64_t turn_began
    cdef uint64_t waited_ns                        # of the turn under way, without work
    cdef readonly object sleepers                  # the periodic work that waits for a turn (periodic.py)
    cdef dict unalerted                            # of these
    cdef bint has_stalled                          # set by the thread of busy/stalls.pyx
    cdef public object after_stall                 # called then, when the clocks are read next
    cdef public object after_pause                 # on a cluster: hears of a long time between two readings
    cdef public object after_jump                  # with a timekeeper: hears of each jump that it cancels
    cdef int alert_sleepers(self) except -1
    cdef int note_turn(self, uint64_t now) except -1
    cdef void note_cpu(self) noexcept
    cdef uint64_t read_clocks(self) except 0
    cdef int count_turn(self, uint64_t usec) except -1
