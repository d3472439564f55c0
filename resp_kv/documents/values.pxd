"""Values and their Budget, and the loops that skip over text, which other modules inline."""

cimport cython
from cpython.bytearray cimport PyByteArray_AS_STRING, PyByteArray_Resize
from libc.stdint cimport int64_t
from libc.string cimport memchr, memcpy

cdef enum:
    SHORT_STRING_BYTES = 16        # up to here a loop is quicker than memchr
    BYTES_PER_STEP = 512           # skipping or copying these takes about as long as Python's look at a value


@cython.final
cdef class Budget:
    cdef int64_t work_left, steps_max
    cdef int64_t held_bytes        # by the matches that a query has found so far
    cdef readonly int64_t bytes_max
    cdef public object patterns

    cdef int refuse(self) except -1
    cpdef int spend(self, int64_t steps) except -1
    cpdef int spend_bytes(self, Py_ssize_t size) except -1
    cpdef int check_memory(self, int64_t size) except -1


cdef class Value:
    cdef readonly bytes document
    cdef readonly Budget budget
    cdef readonly Py_ssize_t member_start, start, end, depth


cdef Value make_value(bytes document, Budget budget, Py_ssize_t member_start, Py_ssize_t start,
                      Py_ssize_t end, Py_ssize_t depth)


cdef inline int charge(Budget budget, int64_t work) except -1:
    budget.work_left -= work
    return budget.refuse() if budget.work_left < 0 else 0


cdef inline int append(bytearray result, const char* text, Py_ssize_t size) except -1:
    cdef Py_ssize_t used = len(result)
    PyByteArray_Resize(result, used + size)
    memcpy(PyByteArray_AS_STRING(result) + used, text, size)
    return 0


cdef inline bint is_opening(char letter) noexcept:
    return letter == c"[" or letter == c"{"


cdef inline bint is_closing(char letter) noexcept:
    return letter == c"]" or letter == c"}"


cdef inline Py_ssize_t value_end(const char* text, Py_ssize_t at, Py_ssize_t end) noexcept:
    """Return the position of the comma or the bracket behind the value at `at`."""
    cdef Py_ssize_t depth = 0
    cdef char letter
    while at < end:
        letter = text[at]
        if letter == c'"':
            at = string_end(text, at, end)
            continue
        if is_opening(letter):
            depth += 1
        elif is_closing(letter):
            if depth == 0:
                break
            depth -= 1
        elif letter == c"," and depth == 0:
            break
        at += 1
    return at


cdef inline Py_ssize_t string_end(const char* text, Py_ssize_t start, Py_ssize_t end) noexcept:
    """Return the position behind the string whose quotation mark is at `start`."""
    cdef Py_ssize_t at = start + 1, short_end = min(start + SHORT_STRING_BYTES, end), before
    cdef const char* mark
    while at < short_end:
        if text[at] == c'"':
            return at + 1
        at += 2 if text[at] == c"\\" else 1
    while at < end and (mark := <const char*>memchr(text + at, c'"', end - at)) != NULL:
        at = before = mark - text
        while text[before - 1] == c"\\":
            before -= 1
        if (at - before) % 2 == 0:
            return at + 1
        at += 1
    return end
