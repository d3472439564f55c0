"""For each writer, the timestamps between which the counted items of an index (index.pyx) were written.

They tell without a scan whether a new cover ends all of those items, or none. Every write of an item moves
one of them, and every root holds them, so they are no objects.
"""

from cluster.versions.fields cimport number_bytes, put_number, put_u64, take_count, u64_at
from cluster.versions.head cimport covered_hlc
from cpython.mem cimport PyMem_Free, PyMem_Realloc
from libc.string cimport memmove

cdef enum:
    PAIR_BYTES = 12                # of a stored clock: node and hlc


cdef class Spans:
    def __dealloc__(self):
        PyMem_Free(self.spans)

    cdef int note(self, uint64_t hlc, uint32_t node) except -1:
        """Widen the span of a node to a timestamp."""
        cdef Py_ssize_t at = 0
        cdef Span* spans = self.spans
        while at < self.count and spans[at].node < node:
            at += 1
        if at < self.count and spans[at].node == node:
            spans[at].oldest_hlc = min(spans[at].oldest_hlc, hlc)
            spans[at].newest_hlc = max(spans[at].newest_hlc, hlc)
            return 0
        spans = <Span*>PyMem_Realloc(spans, (self.count + 1) * sizeof(Span))
        if spans == NULL:
            raise MemoryError
        memmove(spans + at + 1, spans + at, (self.count - at) * sizeof(Span))
        spans[at] = Span(node, hlc, hlc)
        self.spans = spans
        self.count += 1
        return 0

    cdef bint are_all_covered(self, dict cover) except -1:
        cdef Span span
        for span in self.spans[:self.count]:
            if span.newest_hlc > covered_hlc(cover, span.node):
                return False
        return True

    cdef bint is_any_covered(self, dict cover) except -1:
        cdef Span span
        for span in self.spans[:self.count]:
            if span.oldest_hlc <= covered_hlc(cover, span.node):
                return True
        return False

    # -- as two clocks of versions/head.pyx: the oldest timestamps, and then the newest ---------

    cdef Py_ssize_t encoded_bytes(self) noexcept:
        return 2 * (number_bytes(self.count) + PAIR_BYTES * self.count)

    cdef char* put(self, char* at) noexcept:
        cdef Span span
        at = put_number(at, self.count)
        for span in self.spans[:self.count]:
            at = put_u64(put_u64(at, span.node) - 4, span.oldest_hlc)
        at = put_number(at, self.count)
        for span in self.spans[:self.count]:
            at = put_u64(put_u64(at, span.node) - 4, span.newest_hlc)
        return at

    cdef int take(self, Input* source) except -1:
        """Raises Malformed."""
        cdef Py_ssize_t _clock, _pair
        for _clock in range(2):
            for _pair in range(take_count(source, PAIR_BYTES)):
                self.note(u64_at(source.at + 4), <uint32_t>u64_at(source.at))
                source.at += PAIR_BYTES
        return 0
