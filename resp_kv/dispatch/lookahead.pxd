"""Tells the store which keys the next commands will want, so that their records come from memory together.

All of it is a guess: a command's second word is taken for its key. A wrong guess costs some 50 ns and changes
nothing, so bytes that are no command just end the look. What they mean is for the parser to say.
"""

from cluster.placement.keys cimport PREFIX_BYTES, encode_key
from cluster.storage.store cimport PREFETCH_MAX, Span
from libc.stdint cimport uint8_t, uint32_t
from libc.string cimport memcmp
from resp_kv.dispatch.connection cimport Connection
from resp_kv.resp.parser cimport Arg

cdef enum:
    SHORT_KEY_BYTES = 122      # longer ones are left out
    DIGITS_MAX = 5
    WORDS_MAX = 16             # of a command that is looked past


cdef inline const char* prefetch_pipeline(Connection c, const char* at, const char* end) noexcept:
    """For the commands that begin at `at`. Returns where to look again: `end`, if that is not worth it."""
    cdef Arg[PREFETCH_MAX] keys
    cdef int count = 0
    if not c.dispatcher.wants_prefetch(c):
        return end
    while count < PREFETCH_MAX:
        at = skim_command(at, end, &keys[count])
        if at == NULL or (count == 1 and is_same(&keys[0], &keys[1])):     # one key for all is at hand
            at = end
            break
        count += 1
    if count > 1:
        prefetch_keys(c, keys, count)
    return at


cdef inline void prefetch_keys(Connection c, const Arg* keys, Py_ssize_t count) noexcept:
    """The first PREFETCH_MAX of them."""
    cdef uint8_t[PREFETCH_MAX][PREFIX_BYTES + SHORT_KEY_BYTES] stored
    cdef Span[PREFETCH_MAX] spans
    cdef int taken = 0, database = c.keyspace.database
    cdef Py_ssize_t i
    for i in range(min(count, <Py_ssize_t>PREFETCH_MAX)):
        if keys[i].size <= SHORT_KEY_BYTES:
            spans[taken].at = <const char*>stored[taken]
            spans[taken].size = encode_key(
                stored[taken], database, <const uint8_t*>keys[i].text, <uint32_t>keys[i].size)
            taken += 1
    c.dispatcher.prefetch(c, spans, taken)


cdef inline const char* skim_command(const char* at, const char* end, Arg* key) noexcept:
    """Where the next command begins; NULL if this one is incomplete, long, or has a single word."""
    cdef Py_ssize_t words, size, i
    at = skim_length(at, end, b'*', &words)
    if at == NULL or not 2 <= words <= WORDS_MAX:
        return NULL
    for i in range(words):
        at = skim_length(at, end, b'$', &size)
        if at == NULL or end - at < size + 2:
            return NULL
        if i == 1:
            key.text, key.size = at, size
        at += size + 2
    return at


cdef inline const char* skim_length(const char* at, const char* end, char mark, Py_ssize_t* length) noexcept:
    """Behind a line such as `$16`, or NULL."""
    cdef Py_ssize_t i = 1
    if at == end or at[0] != mark:
        return NULL
    length[0] = 0
    while i <= DIGITS_MAX and i < end - at and b'0' <= at[i] <= b'9':
        length[0] = length[0] * 10 + (at[i] - 48)
        i += 1
    return at + i + 2 if end - at >= i + 2 and at[i] == b'\r' else NULL


cdef inline bint is_same(const Arg* one, const Arg* other) noexcept:
    return one.size == other.size and memcmp(one.text, other.text, one.size) == 0
