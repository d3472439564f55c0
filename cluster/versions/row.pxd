from cluster.versions.expiry cimport Expiry, is_mark
from libc.stdint cimport uint32_t, uint64_t

# An actor's causal version covers all its earlier ones. Commands of different logs, or of none, do not see
# what the others have staged, so each kind writes as an actor of its own: the top bits of the generation.
cdef extern from *:
    const uint64_t LOG_ACTOR "(1ULL << 31)"
    const uint64_t LOCAL_LOG_ACTOR "(1ULL << 30)"


cdef struct Row:
    const char* value          # borrowed until the next call of the store
    uint32_t value_bytes
    uint64_t hlc
    uint64_t actor
    Expiry expiry
    uint64_t annotation
    bint tombstone


cdef inline uint64_t newest_in(const Row* row) noexcept nogil:
    """The latest timestamp of a version. (The annotation of a causal state is its replica's own.)"""
    return row.hlc if row.actor & 1 or row.annotation < row.hlc else row.annotation


cdef inline bint is_held(const Row* row) noexcept nogil:
    """Return whether a transaction holds the key of a record. A record has the mark of any sibling."""
    return is_mark(row.expiry)
