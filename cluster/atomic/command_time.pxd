from cluster.versions.hlc cimport LOGICAL_BITS, Clock
from libc.stdint cimport uint64_t


cdef inline uint64_t command_time_ms(Clock clock) noexcept:
    """Return the time by which keys expire for a command that may write. That is the time of its timestamp,
    which a faster clock of another node may have put ahead: a write that is stamped after a deadline must not
    build on what ends there. Timestamps of a clock that was far off are not followed."""
    cdef uint64_t stamped_ms = clock.last >> LOGICAL_BITS
    return stamped_ms if clock.now_ms < stamped_ms <= clock.now_ms + 2 * clock.drift_ms_max else clock.now_ms
