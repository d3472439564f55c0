cimport cython
from cluster.versions.hlc cimport Clock
from engine.engine cimport Engine
from engine.entries.entry cimport Entry
from libc.stdint cimport uint64_t
from resp_kv.shell.expiry.queue cimport DeadlineQueue, Timer
from resp_kv.shell.expiry.scan cimport DeadlineScan


@cython.final
cdef class ExpiryTracker:
    cdef Engine engine
    cdef Clock clock
    cdef object shared
    cdef readonly DeadlineQueue queue
    cdef DeadlineScan scanning             # under way, or being merged
    cdef bint merging
    cdef uint64_t complete, taken          # ranks
    cdef uint64_t later_ms                 # no deadline beyond the queue's limit is earlier
    cdef public uint64_t window_ms
    cdef bint has_listeners, had_listeners
    cdef object shown                      # `shared.shown`, as it was seen last
    cdef bytes counted, tracked            # 1 or 0 for each slot
    cdef object added_slots                # the same as an int, of tracked slots that no scan has seen
    cdef uint64_t added_at                 # these lack their timers above this rank
    cdef list expired
    cdef dict cold                         # stored key -> deadline, of due timers that wait for the disk
    cdef int note(self, const Entry* e) except -1
    cdef int set_timer(self, Timer* timer, const Entry* e, uint64_t hash) except -1
    cdef bint is_news(self, const Entry* e) except -1
    cdef int look_up(self, const char* key, unsigned key_bytes, Entry* out) except -1
    cdef int fire(self, Timer* timer, uint64_t rank) except -1
    cdef int report(self, Timer* timer) except -1
    cdef int merge(self, int count) except -1
    cdef uint64_t due_rank(self) noexcept
    cdef uint64_t unreported_rank(self) noexcept
    cdef int follow_shown(self) except -1
    cdef int track(self, bytes slots) except -1
