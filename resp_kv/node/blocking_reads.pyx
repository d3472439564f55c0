"""For how long the event loop has read from the disk itself, as it does for a script or a transaction, which
cannot pause. The slow log tells that time apart from their execution."""

from collections import deque

from resp_kv.node.traffic cimport monotonic_ns

READS_KEPT = 1024
cdef enum:
    JOINED_NS = 2_000_000                  # reads that end within so long are kept as one

cdef uint64_t total_ns = 0
cdef object reads = deque(maxlen=READS_KEPT)       # (when it began, `total_ns` before it)


cdef int note_blocking_read(uint64_t began_ns) except -1:
    """A read ends now."""
    global total_ns
    cdef uint64_t now_ns = monotonic_ns()
    if not reads or now_ns > reads[-1][0] + JOINED_NS:
        reads.append((began_ns, total_ns))
    total_ns += now_ns - began_ns
    return 0


cdef uint64_t blocked_ns() noexcept:
    """Return the time of all such reads of this process."""
    return total_ns


cdef uint64_t blocked_within_ns(uint64_t span_ns) except? 0:
    """Return how much of the time that has just passed went into such reads."""
    cdef uint64_t now_ns = monotonic_ns(), before_ns = total_ns
    for began_ns, earlier_ns in reversed(reads):
        if began_ns + span_ns + JOINED_NS < now_ns:
            break
        before_ns = earlier_ns
    return min(span_ns, total_ns - before_ns)
