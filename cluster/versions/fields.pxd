from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint64_t
from libc.string cimport memcmp, memcpy

cdef extern from "<endian.h>" nogil:
    uint64_t le64toh(uint64_t number)
    uint64_t htole64(uint64_t number)

cdef struct Dot:
    uint64_t hlc
    uint64_t actor

cdef struct Input:             # bytes still to be read
    const uint8_t* at
    const uint8_t* end


cdef inline bint below(Dot one, Dot other) noexcept nogil:
    return one.hlc < other.hlc or (one.hlc == other.hlc and one.actor < other.actor)


cdef inline bint same(Dot one, Dot other) noexcept nogil:
    return one.hlc == other.hlc and one.actor == other.actor


cdef inline bint same_text(Input one, Input other) noexcept nogil:
    return one.end - one.at == other.end - other.at and memcmp(one.at, other.at, one.end - one.at) == 0


cdef inline uint64_t fold(uint64_t folded, uint64_t number) noexcept nogil:
    """One number more into a digest: the finalizer of splitmix64, so that every bit of either input
    changes half of the result."""
    folded = (folded ^ number) + <uint64_t>0x9E3779B97F4A7C15
    folded = (folded ^ (folded >> 30)) * <uint64_t>0xBF58476D1CE4E5B9
    folded = (folded ^ (folded >> 27)) * <uint64_t>0x94D049BB133111EB
    return folded ^ (folded >> 31)


cdef inline uint64_t text_digest(const char* text, Py_ssize_t size) noexcept nogil:
    """Return the FNV-1a hash of some bytes."""
    cdef uint64_t folded = 0xCBF29CE484222325
    cdef Py_ssize_t i
    for i in range(size):
        folded = (folded ^ <uint8_t>text[i]) * <uint64_t>0x100000001B3
    return folded


# Every record that a replica takes in has dozens of fields, so the usual cases cost no call.

cdef int raise_malformed(const char* why) except -1 nogil
cdef uint64_t take_long_number(Input* source) except? 1 nogil
cdef int raise_too_many(uint64_t count, Py_ssize_t left) except -1 nogil


cdef inline int take_byte(Input* source) except -1 nogil:
    if source.at == source.end:
        return raise_malformed(b"cut short")
    source.at += 1
    return source.at[-1]


cdef inline uint64_t u64_at(const uint8_t* at) noexcept nogil:
    cdef uint64_t number
    memcpy(&number, at, 8)
    return le64toh(number)


cdef inline uint64_t take_u64(Input* source) except? 1 nogil:
    if source.end - source.at < 8:
        raise_malformed(b"cut short")
    source.at += 8
    return u64_at(source.at - 8)


cdef inline int take_dot(Input* source, Dot* out) except -1 nogil:
    """A dot; its hlc is never 0, which stands for "none"."""
    if source.end - source.at < 16:
        return raise_malformed(b"cut short")
    out.hlc, out.actor = u64_at(source.at), u64_at(source.at + 8)
    source.at += 16
    return 0 if out.hlc else raise_malformed(b"a dot without a timestamp")


cdef inline uint64_t take_number(Input* source) except? 0xFFFFFFFF nogil:
    if source.at == source.end or source.at[0] >= 0x80:
        return take_long_number(source)
    source.at += 1
    return source.at[-1]


cdef inline Py_ssize_t take_count(Input* source, Py_ssize_t bytes_each) except -1 nogil:
    """A count of things of at least `bytes_each`: never more than the remaining bytes can hold."""
    cdef uint64_t count = take_number(source), left = source.end - source.at
    if count > left or count * bytes_each > left:
        return raise_too_many(count, left)
    return <Py_ssize_t>count


cdef inline bytes take_text(Input* source):
    cdef Py_ssize_t size = take_count(source, 1)
    source.at += size
    return PyBytes_FromStringAndSize(<const char*>source.at - size, size)


cdef inline int pass_text(Input* source, Input* text) except -1 nogil:
    """A text that stays where it is."""
    cdef Py_ssize_t size = take_count(source, 1)
    text.at = source.at
    text.end = source.at = source.at + size
    return 0


cdef inline char* put_u64(char* at, uint64_t number) noexcept nogil:
    number = htole64(number)
    memcpy(at, &number, 8)
    return at + 8


cdef inline char* put_dot(char* at, Dot dot) noexcept nogil:
    return put_u64(put_u64(at, dot.hlc), dot.actor)


cdef inline char* put_number(char* at, uint64_t number) noexcept nogil:
    while number >= 0x80:
        at[0] = <char>(number | 0x80)
        at += 1
        number >>= 7
    at[0] = <char>number
    return at + 1


cdef inline int number_bytes(uint64_t number) noexcept nogil:
    cdef int count = 1
    while number >= 0x80:
        count += 1
        number >>= 7
    return count


cdef inline Py_ssize_t text_bytes(bytes text) noexcept:
    return number_bytes(PyBytes_GET_SIZE(text)) + PyBytes_GET_SIZE(text)


cdef inline char* put_text(char* at, bytes text) noexcept:
    at = put_number(at, PyBytes_GET_SIZE(text))
    memcpy(at, PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))
    return at + PyBytes_GET_SIZE(text)
