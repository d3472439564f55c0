from cluster.versions.fields cimport Dot, Input
from cluster.versions.row cimport Row
from libc.stdint cimport uint64_t

cdef enum:
    SIBLING_BYTES_MIN = 18


cdef class Sibling:
    cdef readonly uint64_t hlc, actor, deadline_ms, annotation
    cdef readonly bytes value, count
    cdef readonly bint tombstone, is_kept
    cpdef bint live(self, uint64_t now_ms) noexcept

cdef inline Dot dot_of(Sibling sibling) noexcept:
    return Dot(sibling.hlc, sibling.actor)

cdef Sibling make_sibling(uint64_t hlc, uint64_t actor, bytes value, bint tombstone, uint64_t deadline_ms,
                          uint64_t annotation, bytes count)
cdef Sibling later(Sibling one, Sibling other)
cdef Sibling as_kept(Sibling sibling)
cdef tuple added_up(list siblings)
cdef Py_ssize_t sibling_bytes(Sibling sibling)
cdef char* put_sibling(char* at, Sibling sibling)
cdef int take_sibling(Input* source, Row* out, Input* counted) except -1 nogil
cdef Sibling sibling_of(const Row* row, const Input* counted)


cdef inline bint annotated_later(uint64_t annotation, uint64_t deadline_ms, uint64_t other_annotation,
                                 uint64_t other_deadline_ms) noexcept:
    """Of two annotations of one dot the later one stays; of two of one moment the one with the later
    deadline, so that replicas that have both do not differ."""
    if annotation != other_annotation:
        return annotation > other_annotation
    return deadline_ms > other_deadline_ms
