from cluster.versions.expiry cimport Expiry
from cluster.versions.fields cimport Dot, Input
from cluster.versions.row cimport Row
from libc.stdint cimport uint32_t, uint64_t

cdef enum:
    SIBLING_BYTES_MIN = 18


# One version of a string or an item, taken out of its record. Its value is the user's, and may begin with any
# bytes. It is deliberately not a Row, which is always a whole record: the functions that look for our own
# encodings, such as `is_head`, take a Row, so passing them a user's value does not compile.
cdef struct Unwrapped:
    const char* value          # borrowed from the record
    uint32_t value_bytes
    uint64_t hlc
    uint64_t actor
    Expiry expiry
    uint64_t annotation
    bint tombstone


cdef inline void unwrap_blind(const Row* record, Unwrapped* out) noexcept nogil:
    """Give the only version of a record with an even actor, which has no encoding around its value."""
    out.value, out.value_bytes = record.value, record.value_bytes
    out.hlc, out.actor, out.tombstone = record.hlc, record.actor, record.tombstone
    out.expiry, out.annotation = record.expiry, record.annotation


cdef class Sibling:
    cdef readonly uint64_t hlc, actor, annotation
    cdef Expiry expiry
    cdef readonly bytes value, count
    cdef readonly bint tombstone, is_kept
    cpdef bint live(self, uint64_t now_ms) noexcept

cdef inline Dot dot_of(Sibling sibling) noexcept:
    return Dot(sibling.hlc, sibling.actor)

cdef Sibling make_sibling(uint64_t hlc, uint64_t actor, bytes value, bint tombstone, Expiry expiry,
                          uint64_t annotation, bytes count)
cdef Sibling later(Sibling one, Sibling other)
cdef Sibling as_kept(Sibling sibling)
cdef tuple added_up(list siblings)
cdef Py_ssize_t sibling_bytes(Sibling sibling)
cdef char* put_sibling(char* at, Sibling sibling)
cdef int take_sibling(Input* source, Unwrapped* out, Input* counted) except -1 nogil
cdef Sibling sibling_of(const Unwrapped* row, const Input* counted)


cdef inline bint annotated_later(uint64_t annotation, Expiry expiry, uint64_t other_annotation,
                                 Expiry other_expiry) noexcept:
    """Of two annotations of one dot the later one stays; of two of one moment the one with the later
    deadline, so that replicas that have both do not differ."""
    if annotation != other_annotation:
        return annotation > other_annotation
    return expiry.word > other_expiry.word
