"""The words of KV.GET, KV.SET and KV.DEL behind key and value, and what they ask of the replicas.

    CONTEXT ctx                 what this write replaces (opaque bytes, from KV.GET or KV.SET)
    LEVEL l | R n | W n         a level by name or number, or a number of replicas
    EX PX EXAT PXAT | KEEPTTL   as in SET
    TIMEOUT ms                  instead of the read and write time-outs of the connection

Each may stand once, in any order. They are looked at twice: before the command is routed, since
the level decides who runs it and a bad word must be refused before anything is done, and by the
handler, wherever that runs.
"""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport int64_t
from resp_kv.resp.numbers cimport parse_integer

from typing import NamedTuple

from cluster.quorum import levels
from cluster.versions.context import BadContext, parse_context
from resp_kv.errors import CommandError, SyntaxFault

cdef enum:
    WORDS_MAX = 12                 # a command with more has one twice

cdef tuple LEVEL_NAMES = tuple([(name.lower().encode(), code) for name, code in levels.NAMES.items()
                                if code != levels.ANY])
cdef int REPLICAS_MAX = levels.REPLICAS_MAX


class Demand(NamedTuple):
    """What one command asks of the replicas; None: what its connection does.

    named            the client gave a level or a time-out
    anywhere         any replica may coordinate this write
    only_overwrites  it replaces whatever is there, like a plain SET
    """

    read: object = None
    write: object = None
    timeout_ms: object = None
    named: bool = False
    anywhere: bool = False
    only_overwrites: bool = False


cdef int parse_words(const Arg* argv, Py_ssize_t argc, Verb verb, VersionWords* found) except -1:
    """Precondition: the arity fits. Raises CommandError."""
    cdef Py_ssize_t at = 3 if verb == SETTING else 2
    cdef bint may_expire = verb == SETTING
    cdef const Arg* name
    found[0] = VersionWords(0, 0, 0, 0, False)
    while at < argc:
        name = &argv[at]
        if may_expire and is_word(name, b"keepttl"):
            found.keeps_deadline, may_expire = True, False
            at += 1
            continue
        if at + 1 == argc:
            raise SyntaxFault()
        if not found.level and is_word(name, b"level"):
            found.level = level_in(&name[1], verb != READING)
        elif not found.level and is_word(name, b"r" if verb == READING else b"w"):
            found.level = count_in(&name[1], verb != READING)
        elif not found.timeout_ms and is_word(name, b"timeout"):
            found.timeout_ms = timeout_in(&name[1])
        elif not found.context_at and verb != READING and is_word(name, b"context"):
            check_context(name[1].text[:name[1].size])
            found.context_at = at + 1
        elif may_expire and (is_word(name, b"ex") or is_word(name, b"px") or is_word(name, b"exat")
                             or is_word(name, b"pxat")):
            found.expiry_at, may_expire = at, False
        else:
            raise SyntaxFault()
        at += 2
    return 0


cdef int parse_list(list args, Verb verb, VersionWords* found) except -1:
    """`parse_words` for a list of bytes."""
    cdef Arg[WORDS_MAX] argv
    cdef Py_ssize_t at
    if len(args) > WORDS_MAX:
        raise SyntaxFault()
    for at in range(len(args)):
        text = <bytes?>args[at]
        argv[at] = Arg(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))
    return parse_words(argv, len(args), verb, found)


def reading_demand(list args):
    cdef VersionWords words
    parse_list(args, READING, &words)
    return Demand(words.level or None, None, words.timeout_ms or None, bool(words.level or words.timeout_ms))


def setting_demand(list args):
    return writing_demand(args, SETTING)


def deleting_demand(list args):
    return writing_demand(args, DELETING)


cdef object writing_demand(list args, Verb verb):
    """Only KEEPTTL needs the connection's read level. A causal write is put on top of what its coordinator
    has itself, and says itself what it has seen, so any replica may be its coordinator. Any other write reads
    only to be stamped, and the node that runs it chooses the level for that."""
    cdef VersionWords words
    parse_list(args, verb, &words)
    cdef bint is_causal = words.context_at != 0
    return Demand(None if words.keeps_deadline else 1, words.level or None, words.timeout_ms or None,
                  bool(words.level or words.timeout_ms), is_causal, not (is_causal or words.keeps_deadline))


cdef inline bint is_word(const Arg* word, const char* name) noexcept:
    """`name` is in lower case."""
    cdef Py_ssize_t at
    cdef char letter
    for at in range(word.size):
        letter = word.text[at]
        if not name[at] or name[at] != (letter | 0x20 if c"A" <= letter <= c"Z" else letter):
            return False
    return not name[word.size]


cdef int check_context(bytes text) except -1:
    try:
        parse_context(text)
    except BadContext as error:
        raise CommandError(f"ERR {error}") from None
    return 0


cdef int level_in(const Arg* word, bint writing) except -1:
    cdef tuple named
    for named in LEVEL_NAMES:
        if is_word(word, PyBytes_AS_STRING(named[0])):
            return named[1]
    try:
        return levels.code_of(word.text[:word.size], writing=writing)
    except levels.BadLevel as error:
        raise CommandError(f"ERR {error}") from None


cdef int count_in(const Arg* word, bint writing) except -1:
    cdef int64_t count = 0
    if not (parse_integer(word.text, word.size, &count) and 1 <= count <= REPLICAS_MAX):
        raise CommandError(f"ERR {'W' if writing else 'R'} takes a number of replicas, 1 to {REPLICAS_MAX}; "
                           "names of levels come after LEVEL")
    return count


cdef int timeout_in(const Arg* word) except -1:
    cdef int64_t timeout_ms = 0
    if not (parse_integer(word.text, word.size, &timeout_ms) and 1 <= timeout_ms <= levels.TIMEOUT_MS_MAX):
        raise CommandError(f"ERR TIMEOUT takes milliseconds, 1 to {levels.TIMEOUT_MS_MAX}")
    return timeout_ms
