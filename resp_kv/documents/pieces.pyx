"""Cutting a long JSON text into pieces that can be parsed one at a time (text.py).

A piece ends before a comma, or between two characters of a long string. Its *context* is what is open there,
from the outside in, such as `{["`. As in values.pyx, nothing is validated, or read beyond the text's end.
"""

from libc.stdlib cimport free, qsort, realloc

from resp_kv.documents.values cimport string_end


def cut(bytes text not None, Py_ssize_t at, bytes context not None, Py_ssize_t size):
    """Return the end of the piece that begins `at` a position with that context, and the context at its end.
    All pieces but the last have `size` bytes or more. Names are never cut."""
    cdef const char* letters = text
    cdef Py_ssize_t end = len(text), wanted = at + size, following
    cdef list opened = list(context.removesuffix(b'"'))
    cdef bint is_in_string = context.endswith(b'"')
    cdef char letter
    while at < end:
        letter = letters[at]
        if at >= wanted and (begins_character(letters + at) if is_in_string else letter == c","):
            return at, bytes(opened) + b'"' * is_in_string
        if is_in_string:
            is_in_string = letter != c'"'
            if letter == c"\\":
                at += 5 if letters[at + 1] == c"u" else 1
        elif letter == c'"':
            following = string_end(letters, at, end)
            is_in_string = following - at > size and letters[following] != c":"
            if not is_in_string:
                at = following - 1
        elif letter == c"[" or letter == c"{":
            opened.append(letter)
        elif (letter == c"]" or letter == c"}") and opened:
            opened.pop()
        at += 1
    return end, b""


def has_repeated_name(bytes text not None):
    """Return whether an object has a name twice. The text must be valid and compact.

    The names of each object are sorted as pointers. A set of them would take ten times the memory."""
    cdef const char* letters = text
    cdef const char** names = NULL         # of the objects that are open
    cdef Py_ssize_t at = 0, end = len(text), count = 0, room = 0, first, following
    cdef list firsts = []
    try:
        while at < end:
            following = at + 1
            if letters[at] == c'"':
                following = string_end(letters, at, end)
                if letters[following] == c":":
                    if count == room:
                        room = 2 * room + 1
                        names = resized(names, room)
                    names[count] = letters + at
                    count += 1
            elif letters[at] == c"{":
                firsts.append(count)
            elif letters[at] == c"}":
                first = firsts.pop()
                if count - first > 1 and has_equal(names + first, count - first):
                    return True
                count = first
            at = following
        return False
    finally:
        free(names)


cdef bint begins_character(const char* letters) noexcept:
    """Neither a continuation byte of UTF-8 does, nor the escape of a low surrogate. Bytes end with a NUL."""
    if letters[0] == c"\\" and letters[1] == c"u" and letters[2] in b"dD":
        return letters[3] not in b"cdefCDEF"
    return letters[0] & 0xC0 != 0x80


cdef const char** resized(const char** names, Py_ssize_t room) except NULL:
    cdef void* memory = realloc(names, room * sizeof(char*))
    if memory == NULL:
        raise MemoryError
    return <const char**>memory


cdef bint has_equal(const char** names, Py_ssize_t count) noexcept:
    cdef Py_ssize_t index
    qsort(names, count, sizeof(char*), compare_names)
    for index in range(1, count):
        if compare_names(names + index - 1, names + index) == 0:
            return True
    return False


cdef int compare_names(const void* first, const void* second) noexcept nogil:
    cdef const char* one = (<const char**>first)[0]
    cdef const char* other = (<const char**>second)[0]
    cdef Py_ssize_t at = 1
    cdef bint is_escaped = False
    while one[at] == other[at] and (is_escaped or one[at] != c'"'):
        is_escaped = not is_escaped and one[at] == c"\\"
        at += 1
    return one[at] - other[at]
