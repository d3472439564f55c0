"""One version of a key among those that stand beside each other, as an object and as bytes.

    sibling := dot  flags:u8  [deadline_ms:u64]  [annotation:u64]  [count:text]  value:text
    flags   := 1 TOMBSTONE | 2 HAS_DEADLINE | 4 HAS_ANNOTATION | 8 HAS_COUNT | 16 IS_KEPT

**Numbers add up.** A sibling that INCR or its kin has written has a *count* (count.pyx). Where such siblings
stand beside each other, each shows what all of them have added.

TOMBSTONE with HAS_DEADLINE is a *marker* (marker.pxd). It is equal to the version that it stands for, and a
merge of the two keeps the value.
"""

cimport cython
from cluster.versions.count cimport is_joined, with_others
from cluster.versions.fields import Malformed
from cluster.versions.expiry cimport Expiry, checked_deadline, has_expiry, has_passed, lane_in, same_expiry
from cluster.versions.fields cimport (
    Input, number_bytes, put_dot, put_text, put_u64, raise_malformed, take_byte, take_count, take_dot,
    take_u64, text_bytes)
from cluster.versions.marker cimport is_marker
from cpython.bytes cimport PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint32_t

cdef enum:
    TOMBSTONE = 1
    HAS_DEADLINE = 2
    HAS_ANNOTATION = 4
    HAS_COUNT = 8
    IS_KEPT = 16
    VALUE_BYTES_MAX = 0xFFFFFFFF


@cython.freelist(512)
cdef class Sibling:
    """One version. Immutable. `annotation` is the hlc that set the deadline, 0: the write itself did. `count`
    is that of a number which came about by adding, else b"". `is_kept` marks a KV.SET of a commit log,
    and a blind write that it has left as a sibling (storage/missed_writes.pyx)."""

    def __init__(self, uint64_t hlc, uint64_t actor, bytes value not None, bint tombstone=False,
                 uint64_t deadline_ms=0, uint64_t annotation=0, bytes count not None=b"", bint is_kept=False):
        self.hlc, self.actor, self.tombstone, self.is_kept = hlc, actor, tombstone, is_kept
        self.value = b"" if tombstone else value
        self.expiry.word, self.annotation, self.count = deadline_ms, annotation, count

    cpdef bint live(self, uint64_t now_ms) noexcept:
        return not self.tombstone and not has_passed(self.expiry, now_ms)

    @property
    def deadline_ms(self):
        return checked_deadline(self.expiry)

    @property
    def lane(self):
        return lane_in(self.expiry)

    @property
    def expiry_word(self):
        return self.expiry.word

    @property
    def is_marker(self):
        """Whether this version of a string is a tombstone only because its expired value was left out."""
        return is_marker(self)

    def __eq__(self, other):
        return equal(self, other) if isinstance(other, Sibling) else NotImplemented

    def __hash__(self):
        return hash((self.hlc, self.actor))

    def __repr__(self):
        return (f"Sibling({self.hlc}, {self.actor}, {self.value!r}, {self.tombstone}, "
                f"{self.expiry.word}, {self.annotation})")


cdef Sibling make_sibling(uint64_t hlc, uint64_t actor, bytes value, bint tombstone, Expiry expiry,
                          uint64_t annotation, bytes count):
    """`Sibling(...)` without objects for its numbers."""
    cdef Sibling sibling = Sibling.__new__(Sibling)
    if value is None or count is None:
        raise TypeError("value and count are bytes")
    sibling.hlc, sibling.actor, sibling.expiry, sibling.annotation = hlc, actor, expiry, annotation
    sibling.value, sibling.tombstone, sibling.count = b"" if tombstone else value, tombstone, count
    return sibling


cdef bint equal(Sibling one, Sibling other):
    return one is other or (
        one.hlc == other.hlc and one.actor == other.actor and one.is_kept == other.is_kept
        and same_expiry(one.expiry, other.expiry) and one.annotation == other.annotation
        and one.count == other.count
        and ((one.tombstone == other.tombstone and one.value == other.value)
             or is_marker(one) or is_marker(other)))


# -- of several --------------------------------------------------------------------------------------

cdef Sibling later(Sibling one, Sibling other):
    """The same dot twice."""
    if annotated_later(other.annotation, other.expiry, one.annotation, one.expiry) or (
            is_marker(one) and one.annotation == other.annotation and same_expiry(one.expiry, other.expiry)):
        one, other = other, one
    return as_kept(one) if other.is_kept and not one.is_kept else one


cdef Sibling as_kept(Sibling sibling):
    return Sibling(sibling.hlc, sibling.actor, sibling.value, sibling.tombstone, sibling.expiry.word,
                   sibling.annotation, sibling.count, True)


cdef tuple added_up(list siblings):
    """Each number shows what all have added that were counted from the same version."""
    cdef Sibling sibling
    if len(siblings) == 1 and not is_joined((<Sibling>siblings[0]).count):
        return tuple(siblings)
    cdef list counts = [sibling.count for sibling in siblings if sibling.count]
    return tuple([with_number(sibling, counts) if sibling.count else sibling for sibling in siblings])


cdef Sibling with_number(Sibling sibling, list counts):
    value, count = with_others(sibling.value, sibling.count, counts)
    return Sibling(sibling.hlc, sibling.actor, value, False, sibling.expiry.word, sibling.annotation, count)


# -- bytes -------------------------------------------------------------------------------------------

cdef Py_ssize_t sibling_bytes(Sibling sibling):
    cdef Py_ssize_t value_bytes = PyBytes_GET_SIZE(sibling.value)
    return (sizeof(Dot) + 1 + 8 * has_expiry(sibling.expiry) + 8 * (sibling.annotation != 0)
            + (text_bytes(sibling.count) if sibling.count else 0) + number_bytes(value_bytes) + value_bytes)


cdef char* put_sibling(char* at, Sibling sibling):
    at = put_dot(at, dot_of(sibling))
    at[0] = (TOMBSTONE * sibling.tombstone | HAS_DEADLINE * has_expiry(sibling.expiry)
             | HAS_ANNOTATION * (sibling.annotation != 0) | HAS_COUNT * (len(sibling.count) != 0)
             | IS_KEPT * sibling.is_kept)
    at += 1
    if has_expiry(sibling.expiry):
        at = put_u64(at, sibling.expiry.word)
    if sibling.annotation != 0:
        at = put_u64(at, sibling.annotation)
    if sibling.count:
        at = put_text(at, sibling.count)
    return put_text(at, sibling.value)


cdef int take_sibling(Input* source, Unwrapped* out, Input* counted) except -1 nogil:
    """One sibling; its value and its count stay where they are. Return whether it is kept."""
    cdef Dot dot
    cdef uint8_t flags
    cdef Py_ssize_t value_bytes
    take_dot(source, &dot)
    flags = take_byte(source)
    if flags & ~(TOMBSTONE | HAS_DEADLINE | HAS_ANNOTATION | HAS_COUNT | IS_KEPT):
        with gil:
            raise Malformed(f"unknown flags {flags}")
    out.hlc, out.actor, out.tombstone = dot.hlc, dot.actor, flags & TOMBSTONE
    out.expiry.word = take_u64(source) if flags & HAS_DEADLINE else 0
    out.annotation = take_u64(source) if flags & HAS_ANNOTATION else 0
    if (flags & HAS_DEADLINE and not has_expiry(out.expiry)) or (
            flags & HAS_ANNOTATION and out.annotation == 0):
        raise_malformed(b"a deadline or an annotation of 0")
    counted.at = counted.end = source.at
    if flags & HAS_COUNT:
        value_bytes = take_count(source, 1)
        if value_bytes == 0 or out.tombstone:
            raise_malformed(b"a count of nothing")
        counted.at, source.at = source.at, source.at + value_bytes
        counted.end = source.at
    value_bytes = take_count(source, 1)
    if value_bytes > VALUE_BYTES_MAX or (out.tombstone and value_bytes != 0):
        with gil:
            raise Malformed(f"a value of {value_bytes} bytes")
    out.value, out.value_bytes = <const char*>source.at, <uint32_t>value_bytes
    source.at += value_bytes
    return flags & IS_KEPT != 0


cdef Sibling sibling_of(const Unwrapped* row, const Input* counted):
    return make_sibling(row.hlc, row.actor, row.value[:row.value_bytes], row.tombstone, row.expiry,
                        row.annotation, (<const char*>counted.at)[:counted.end - counted.at])
