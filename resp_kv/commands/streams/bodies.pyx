"""The compiled commands on streams. Their rows are in entries.py and groups.py.

XREAD and XREADGROUP may wait, so their bodies are in Python (reading.py). Only their options are read here.
"""

from cluster.collections.big_endian cimport number_at, put_big_endian
from cluster.collections.stream cimport LENGTH_BYTES, Stream, own_counter
from cluster.storage.handles cimport Element, StreamHandle, open_stream
from cluster.versions.fields cimport Input
from cluster.versions.unix_time cimport unix_now
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport UINT64_MAX, int64_t, uint64_t
from libc.string cimport memcpy, strlen
from posix.strings cimport strncasecmp
from resp_kv.commands.call cimport (
    DONE, Call, ReplyBudget, charge, compiled, count_lookups, integer_at, is_option, new_budget, word)
from resp_kv.commands.streams.ids cimport (
    SHOWN_BYTES_MAX, bound, following, id_of, number_in, parsed, write_id)
from resp_kv.commands.streams.packs cimport trimmed_roughly, within_limit

from cluster.collections.stream import LEAST, MOST
from cluster.errors import WrongType
from resp_kv.commands.parsing import integer
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import NULL_ARRAY

ONLY_GROUPS = "ERR The {} option is only supported by XREADGROUP. You called XREAD instead."
UNBALANCED = "ERR Unbalanced '{}' list of streams: for each stream key an ID or '{}' must be specified."

cdef enum Strategy:
    NO_TRIMMING, MAXLEN, MINID

cdef enum References:              # of consumer groups to trimmed entries: see deleting.py
    NOT_CHOSEN, KEEPREF, DELREF, ACKED

cdef struct Options:               # of XADD and XTRIM
    Strategy strategy
    References references
    Py_ssize_t threshold_at        # the position of its word
    int64_t limit                  # -1: none
    bint is_approximate, only_if_there
    Py_ssize_t end                 # the position behind them, where XADD has its id


cdef inline StreamHandle stream_at(Call call, Py_ssize_t index):
    return open_stream(call.keyspace, call.argv[index].text, call.argv[index].size)


cdef StreamHandle stream_to_read(Call call):
    """A key of another type counts as a hit."""
    try:
        return stream_at(call, 1)
    except WrongType:
        count_lookups(call, 1, 1)
        raise


# -- adding and trimming -----------------------------------------------------------------------------

cdef int xadd(Call call) except -1:
    cdef Options options = options_of(call, True)
    cdef Py_ssize_t word_count = call.argc - options.end - 1, surplus, i, size = 0
    cdef char[SHOWN_BYTES_MAX] text
    if word_count < 2 or word_count % 2:
        raise CommandError("ERR wrong number of arguments for 'xadd' command")
    cdef bytes id = None
    cdef int rank = 0
    if is_option(call, options.end, b"*"):
        rank = call.keyspace.rank(word(call, 1)) or 0
    elif not has_automatic_counter(call, options.end):
        id = parsed(word(call, options.end))
        if id == LEAST:
            raise CommandError("ERR The ID specified in XADD must be greater than 0-0")
    cdef StreamHandle handle = stream_at(call, 1)
    if options.only_if_there and not handle.exists:
        call.reply.null()
        return DONE
    for i in range(options.end + 1, call.argc):
        size += LENGTH_BYTES + call.argv[i].size
    call.keyspace.check_pair(call.argv[1].size, size)
    id = new_id(call, handle, options.end, id, rank)
    surplus = surplus_of(call, handle, &options, id)
    handle.add(id, entry_of(call, options.end + 1, size))
    trim(call, handle, &options, surplus)
    handle.keep()
    call.reply.bulk(text, write_id(text, id))
    return DONE


cdef inline bint has_automatic_counter(Call call, Py_ssize_t index) noexcept:
    cdef const char* end = call.argv[index].text + call.argv[index].size
    return call.argv[index].size >= 2 and (end - 2)[0] == c"-" and (end - 1)[0] == c"*"


cdef bytes new_id(Call call, StreamHandle handle, Py_ssize_t index, bytes id, int rank):
    """Return the id of the next entry, which is `id` if the word at `index` has no star. It is always above
    all before it, whatever the clock says. `rank` is that of `Database.rank`."""
    cdef bytes last_id = handle.last_id
    cdef uint64_t last_ms = number_at(last_id, 8), counter = number_at(<char*>last_id + 8, 8), milliseconds
    if last_ms == UINT64_MAX and last_id == MOST:
        raise CommandError("ERR The stream has exhausted the last possible ID, unable to add more items")
    if is_option(call, index, b"*"):
        milliseconds = max(<uint64_t>unix_now(call.keyspace.shared.clock), last_ms + (counter == UINT64_MAX))
        counter = 0 if milliseconds > last_ms else counter + 1
        return id_of(milliseconds, own_counter(counter, rank))
    if id is None:
        milliseconds = number_in(call.argv[index].text, call.argv[index].size - 2)
        id = following(last_id) if milliseconds == last_ms and counter < UINT64_MAX else id_of(
            milliseconds, 0)
    if id <= last_id:
        raise CommandError("ERR The ID specified in XADD is equal or smaller than the target stream top item")
    return id


cdef bytes entry_of(Call call, Py_ssize_t start, Py_ssize_t size):
    """Return the words from `start` on as an entry is stored: each with its length before it."""
    cdef bytes entry = PyBytes_FromStringAndSize(NULL, size)
    cdef char* at = entry
    cdef Py_ssize_t i
    for i in range(start, call.argc):
        at = put_big_endian(at, call.argv[i].size, LENGTH_BYTES)
        memcpy(at, call.argv[i].text, call.argv[i].size)
        at += call.argv[i].size
    return entry


cdef int xtrim(Call call) except -1:
    cdef Options options = options_of(call, False)
    cdef StreamHandle handle = stream_at(call, 1)
    cdef Py_ssize_t removed = trim(call, handle, &options, surplus_of(call, handle, &options, None))
    handle.keep()
    call.reply.integer(removed)
    return DONE


cdef Py_ssize_t surplus_of(Call call, StreamHandle handle, const Options* options, bytes added_id) except -1:
    """Return how many entries are beyond the threshold once one with `added_id`, if any, has been added."""
    if options.strategy == NO_TRIMMING:
        return 0
    if options.strategy == MAXLEN:
        return max(handle.length() + (added_id is not None) - integer_at(call, options.threshold_at), 0)
    cdef bytes least = parsed(word(call, options.threshold_at))
    return handle.rank(least, False) + (added_id is not None and added_id < least)


cdef Py_ssize_t trim(Call call, StreamHandle handle, const Options* options, Py_ssize_t surplus) except -1:
    """Return how many entries it has removed. "~" leaves as many as in Redis, which clients' tests count."""
    if surplus and options.references > KEEPREF:
        return trim_with_regard_to_groups(call, handle.stream(), options, surplus)
    if surplus and options.is_approximate:
        surplus = trimmed_roughly(handle.stream(), surplus, options.limit, call.node.config)
    if surplus:
        handle.trim(surplus)
    return surplus


cdef Py_ssize_t trim_with_regard_to_groups(Call call, Stream stream, const Options* options,
                                           Py_ssize_t surplus) except -1:
    """`trim` with DELREF or ACKED. As in Redis, "~" then only bounds the work. ACKED with MAXLEN removes
    later entries in place of those that have to stay."""
    cdef Py_ssize_t end = len(stream) if options.strategy == MAXLEN else surplus
    if options.is_approximate:
        surplus = within_limit(stream, surplus, options.limit, call.node.config)
    if options.references == ACKED:
        return stream.trim_unreferenced(end, surplus)
    stream.trim_with_references(surplus)
    return surplus


cdef Options options_of(Call call, bint is_adding) except *:
    cdef Options options = Options(NO_TRIMMING, NOT_CHOSEN, 0, -1, False, False, 0)
    cdef Py_ssize_t at = 2
    while at < call.argc and not (is_adding and is_option(call, at, b"*")):
        if (is_option(call, at, b"maxlen") or is_option(call, at, b"minid")) and at + 1 < call.argc:
            at = take_threshold(call, at, &options)
        elif is_option(call, at, b"limit") and at + 1 < call.argc:
            at += 1
            options.limit = integer_at(call, at)
            if options.limit < 0:
                raise CommandError("ERR The LIMIT argument must be >= 0.")
        elif options.references == NOT_CHOSEN and references_named(call, at) != NOT_CHOSEN:
            options.references = references_named(call, at)
        elif not is_adding:
            raise SyntaxFault()
        elif is_option(call, at, b"nomkstream"):
            options.only_if_there = True
        else:                              # an invalid id is reported before what is wrong with the options
            parsed(word(call, at)[:-1] + b"0" if has_automatic_counter(call, at) else word(call, at))
            break
        at += 1
    options.end = at
    if options.limit > 0 and options.strategy == NO_TRIMMING:
        raise CommandError("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
    if not is_adding and options.strategy == NO_TRIMMING:
        raise CommandError("ERR syntax error, XTRIM must be called with a trimming strategy")
    if options.limit >= 0 and not options.is_approximate:
        raise CommandError("ERR syntax error, LIMIT cannot be used without the special ~ option")
    return options


cdef References references_named(Call call, Py_ssize_t at) noexcept:
    if is_option(call, at, b"keepref"):
        return KEEPREF
    if is_option(call, at, b"delref"):
        return DELREF
    return ACKED if is_option(call, at, b"acked") else NOT_CHOSEN


cdef Py_ssize_t take_threshold(Call call, Py_ssize_t at, Options* options) except -1:
    """Read MAXLEN or MINID, "=" or "~", and the threshold. Return the position of that."""
    if options.strategy != NO_TRIMMING:
        raise CommandError("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
    options.strategy = MAXLEN if is_option(call, at, b"maxlen") else MINID
    at += 1
    if at + 1 < call.argc and (is_option(call, at, b"~") or is_option(call, at, b"=")):
        options.is_approximate = is_option(call, at, b"~")
        at += 1
    if options.strategy == MINID:
        parsed(word(call, at))
    elif integer_at(call, at) < 0:
        raise CommandError("ERR The MAXLEN argument must be >= 0.")
    options.threshold_at = at
    return at


# -- reading -----------------------------------------------------------------------------------------

cdef int xlen(Call call) except -1:
    cdef StreamHandle handle = stream_to_read(call)
    call.reply.integer(handle.length())
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int tell_range(Call call, bint backwards) except -1:
    cdef bytes first = bound(word(call, 3 if backwards else 2), False)
    cdef bytes last = bound(word(call, 2 if backwards else 3), True)
    cdef int64_t count = -1
    cdef Py_ssize_t at
    for at in range(4, call.argc, 2):
        if not is_option(call, at, b"count") or at + 1 == call.argc:
            raise SyntaxFault()
        count = max(integer_at(call, at + 1), 0)
    cdef StreamHandle handle = stream_to_read(call)
    if not handle.exists:
        call.reply.header(c"*", 0)
    elif count == 0:
        call.reply.encode(NULL_ARRAY)
    else:
        write_entries(call, handle, handle.rank(first, False), handle.rank(last, True), count, backwards)
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int write_entries(Call call, StreamHandle handle, Py_ssize_t start, Py_ssize_t end, int64_t count,
                       bint backwards) except -1:
    """Write the entries from the rank `start` up to, but not, `end`: at most `count`, unless that is -1."""
    cdef ReplyBudget budget = new_budget()
    cdef char[SHOWN_BYTES_MAX] text
    cdef Element entry
    cdef Py_ssize_t i, size
    if not 0 <= count <= end - start:
        count = max(end - start, 0)
    handle.expect(count)
    call.reply.header(c"*", count)
    for i in range(count):
        entry = handle.at(end - 1 - i if backwards else start + i)
        size = write_id(text, <const char*>entry.name.at)
        charge(call, &budget, 0)
        charge(call, &budget, size)
        call.reply.header(c"*", 2)
        call.reply.bulk(text, size)
        write_words(call, entry.value, &budget)
    return 0


cdef int write_words(Call call, Input entry, ReplyBudget* budget) except -1:
    cdef Input rest = entry, text
    cdef Py_ssize_t count = 0
    while take_word(&rest, &text):
        count += 1
    charge(call, budget, 0)
    call.reply.header(c"*", count)
    while take_word(&entry, &text):
        charge(call, budget, text.end - text.at)
        call.reply.bulk(<const char*>text.at, text.end - text.at)
    return 0


cdef inline bint take_word(Input* entry, Input* text) noexcept:
    if entry.end - entry.at < LENGTH_BYTES:
        return False
    text.at = entry.at + LENGTH_BYTES
    text.end = text.at + min(<Py_ssize_t>number_at(<const char*>entry.at, LENGTH_BYTES), entry.end - text.at)
    entry.at = text.end
    return True


cdef int xrange_forwards(Call call) except -1:     # `xrange` is a builtin to Cython
    return tell_range(call, False)


cdef int xrevrange(Call call) except -1:
    return tell_range(call, True)


# -- groups ------------------------------------------------------------------------------------------

cdef class ReadOptions:
    """The words of XREAD and XREADGROUP. `block_ms` None: it does not wait; 0: for ever. `count` 0: all."""

    cdef readonly object block_ms, count
    cdef readonly bytes group, consumer
    cdef readonly bint without_pending
    cdef readonly list keys, ids

    def __init__(self, list args not None, str name):
        cdef bint is_grouped = name == "xreadgroup"
        cdef Py_ssize_t at = 1, more
        self.count = 0
        while self.keys is None:
            more = len(args) - at - 1
            if more > 0 and is_token(args[at], b"count"):
                self.count = max(integer(args[at + 1]), 0)
                at += 2
            elif more > 0 and is_token(args[at], b"block"):
                self.block_ms = integer(args[at + 1], "ERR timeout is not an integer or out of range")
                if self.block_ms < 0:
                    raise CommandError("ERR timeout is negative")
                at += 2
            elif more > 0 and is_token(args[at], b"streams"):
                if more % 2:
                    raise CommandError(UNBALANCED.format(name, ">" if is_grouped else "$"))
                self.keys, self.ids = args[at + 1:at + 1 + more // 2], args[at + 1 + more // 2:]
            elif more >= 2 and is_token(args[at], b"group"):
                if not is_grouped:
                    raise CommandError(ONLY_GROUPS.format("GROUP"))
                self.group, self.consumer = args[at + 1], args[at + 2]
                at += 3
            elif more >= 0 and is_token(args[at], b"noack"):
                if not is_grouped:
                    raise CommandError(ONLY_GROUPS.format("NOACK"))
                self.without_pending = True
                at += 1
            else:
                raise SyntaxFault()
        if is_grouped and self.group is None:
            raise CommandError("ERR Missing GROUP option for XREADGROUP")


cdef inline bint is_token(bytes text, const char* name) except -1:
    return len(text) == <Py_ssize_t>strlen(name) and strncasecmp(text, name, len(text)) == 0


cdef int xack(Call call) except -1:
    cdef StreamHandle handle = stream_at(call, 1)
    cdef Stream stream = handle.stream()
    cdef Py_ssize_t i
    cdef list done = []
    group = stream.groups.get(word(call, 2))
    if group is not None:
        for id in [parsed(word(call, i)) for i in range(3, call.argc)]:
            if stream.acknowledge(group, id):
                done.append(id)
    if done:
        stream.finish(group, done, call.keyspace.stamp)
        handle.keep()
    call.reply.integer(len(done))
    return DONE


XADD = compiled(xadd)
XTRIM = compiled(xtrim)
XACK = compiled(xack)
XLEN = compiled(xlen, True)
XRANGE = compiled(xrange_forwards, True)
XREVRANGE = compiled(xrevrange, True)
