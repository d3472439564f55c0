from cluster.atomic.marking cimport VersionName
from cluster.versions.hlc cimport LOGICAL_BITS, Clock
from cluster.versions.state cimport State
from libc.stdint cimport uint64_t
from resp_kv.routing.across.parts cimport Header, Share
from resp_kv.routing.execute.context cimport CommandContext


cdef class Finding:
    cdef readonly bint was_live            # before the trial
    cdef bint has_written
    cdef readonly Py_ssize_t value_bytes   # 0 for a large value, unless its deadline was asked for
    cdef State state                       # before the trial; None if the value is large


cdef inline Clock copy_of(Clock clock):
    """Return a clock for writes that are dropped, whose stamps must not make keys expire early."""
    return Clock(clock.now_ms, clock.last, clock.drift_ms_max, clock.agreed)


cdef inline uint64_t stamped_ms(VersionName version) noexcept:
    return max(version.hlc, version.annotation) >> LOGICAL_BITS


cdef inline bint is_later(VersionName version, uint64_t time_ms) noexcept:
    return stamped_ms(version) > time_ms


cdef bint try_recorded(CommandContext context, Header header, Share share, Share seen,
                       bint wants_finding) except -1
cdef Finding decoded_finding(bytes text)
cdef bytes with_outcomes(bytes commands, bytes replies)
