"""The bodies of GET, SET, INCR and their relatives. Their rows are in strings.py and counters.py.

A write that follows a read of the same key keeps the key's deadline where Redis keeps it (APPEND, INCR) and
drops it where Redis drops it (SET, GETSET, MSET). Words are checked in Redis's order, with its error texts.

On a cluster, reading a string marks it as seen, so that a write that follows replaces just that version and
leaves a concurrent one as a sibling (cluster/atomic/view.pyx). Commands that do not depend on the value, such
as a plain SET and SETNX, do not mark it.
"""

from cluster.placement.keys cimport PREFIX_BYTES, encode_key
from cluster.storage.store cimport ABSENT, FOUND, PENDING, PREFETCH_MAX, Span
from cluster.versions.expiry cimport deadline_or_never
from cluster.versions.head cimport is_head
from cluster.versions.row cimport Row
from cluster.versions.state cimport take_shown
from cluster.versions.unix_time cimport stored_deadline, unix_now
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport INT32_MAX, INT64_MAX, INT64_MIN, uint8_t, uint32_t
from libc.string cimport memcpy
from resp_kv.commands.call cimport (
    DONE, MUST_WAIT, SHORT_REPLY_BYTES, ReplyBudget, charge, compiled, count_lookups, integer_at, is_option,
    new_budget, word)
from resp_kv.commands.keys.key_bodies cimport deadline_of
from resp_kv.resp.numbers cimport parse_integer, write_number
from resp_kv.resp.parser cimport Arg

from cluster.errors import WrongType
from resp_kv.commands.parsing import invalid_expire_time
from resp_kv.commands.strings import long_double
from resp_kv.commands.strings.comparing import holds
from resp_kv.errors import CommandError, NotAFloat, NotAnInteger, SyntaxFault

cdef enum:
    LEAST_BULK_BYTES_MAX = 1 << 20         # the least proto-max-bulk-len
    PREFETCHED_KEY_BYTES_MAX = 122
    COLLECTION = 100                       # an answer beside FOUND, ABSENT and PENDING

cdef enum Lifetime:
    NO_LIFETIME, EX, PX, EXAT, PXAT, KEEPTTL, PERSIST

cdef enum Condition:
    ALWAYS, NX, XX, IFEQ, IFNE, IFDEQ, IFDNE

cdef struct Options:                       # of SET, MSETEX and GETEX
    Lifetime lifetime
    Py_ssize_t time_at                     # the word behind EX, PX, EXAT or PXAT; else 0
    Condition condition
    Py_ssize_t operand_at                  # the word behind a comparison; else 0
    bint returns_old


cdef int get(Call call) except -1:
    cdef Unwrapped string
    cdef int answer = read_string(call, &string)
    return MUST_WAIT if answer == PENDING else reply_with(call, answer, &string)


cdef int strlen(Call call) except -1:
    cdef Unwrapped string
    if read_string(call, &string) == PENDING:
        return MUST_WAIT
    call.reply.integer(string.value_bytes)
    return DONE


cdef int getrange(Call call) except -1:
    cdef Unwrapped string
    cdef int64_t start = integer_at(call, 2)
    cdef int64_t end = integer_at(call, 3)
    if read_string(call, &string) == PENDING:
        return MUST_WAIT
    if clamp_range(&start, &end, string.value_bytes):
        call.reply.bulk(string.value + start, end - start + 1)
    else:
        call.reply.bulk(b"", 0)
    return DONE


cdef int mget(Call call) except -1:
    cdef Unwrapped string
    cdef Py_ssize_t i, found = 0, start = call.reply.size
    cdef bint is_pending = False, is_measured = False
    cdef int answer
    call.reply.header(c"*", call.argc - 1)
    for i in range(1, call.argc):
        if i % PREFETCH_MAX == 1:
            prefetch(call, i)
        answer = find_in_any_type(call, i, &string)
        found += answer != ABSENT
        is_pending |= answer == PENDING
        if is_pending:
            continue
        if answer != FOUND:
            call.reply.null()
            continue
        call.reply.bulk(string.value, string.value_bytes)
        if not is_measured and call.reply.size - start > SHORT_REPLY_BYTES:
            is_measured = True
            measure_values(call)
    if is_pending:
        return MUST_WAIT
    count_lookups(call, found, call.argc - 1)
    return DONE


cdef inline int find_in_any_type(Call call, Py_ssize_t index, Unwrapped* string) except -1:
    """`find_string` for a command that accepts any type. It returns COLLECTION for one, with its deadline."""
    cdef Arg* key = &call.argv[index]
    cdef Row row
    cdef int answer = call.keyspace.find_any(key.text, key.size, &row)
    if answer == PENDING:
        return PENDING
    if answer == FOUND and is_head(&row):
        if call.keyspace.lives(&row):
            string.expiry.word = deadline_of(&row)
            return COLLECTION
        answer = ABSENT
    if answer == ABSENT or not take_shown(&row, call.keyspace.shared.clock.now_ms, string):
        answer, string.value, string.value_bytes, string.expiry.word = ABSENT, b"", 0, 0
    call.keyspace.mark_seen(key.text, key.size)
    return answer


cdef int measure_values(Call call) except -1:
    """Refuse an MGET whose reply would be over max-reply-bytes, before the rest of it is copied."""
    cdef ReplyBudget budget = new_budget()
    cdef Unwrapped string
    cdef Py_ssize_t i
    for i in range(1, call.argc):
        charge(call, &budget, string.value_bytes if find_in_any_type(call, i, &string) == FOUND else 0)
    return 0


cdef void prefetch(Call call, Py_ssize_t first) noexcept:
    """Let the records of the next keys come from memory together."""
    cdef uint8_t[PREFETCH_MAX][PREFIX_BYTES + PREFETCHED_KEY_BYTES_MAX] stored
    cdef Span[PREFETCH_MAX] spans
    cdef Py_ssize_t i
    cdef int count = 0
    if call.keyspace.shared.store is None:
        return
    for i in range(first, min(call.argc, first + <Py_ssize_t>PREFETCH_MAX)):
        if call.argv[i].size <= PREFETCHED_KEY_BYTES_MAX:
            spans[count].at = <const char*>stored[count]
            spans[count].size = encode_key(stored[count], call.keyspace.database,
                                           <const uint8_t*>call.argv[i].text, <uint32_t>call.argv[i].size)
            count += 1
    call.keyspace.shared.store.prefetch(spans, count)


cdef int set_(Call call) except -1:
    cdef Options options
    cdef Unwrapped old
    cdef int answer = ABSENT
    if call.argc == 3:
        return store_and_confirm(call, 2, 0)
    parse_options(call, 3, True, &options)
    cdef int64_t deadline_ms = deadline_in(call, options.time_at, options.lifetime, "set")
    if options.returns_old:
        answer = read_string(call, &old)
    elif options.operand_at:
        answer = find_string(call, 1, &old)
    elif options.condition != ALWAYS or options.lifetime == KEEPTTL:
        answer = find_in_any_type(call, 1, &old)
    if answer == PENDING:
        return MUST_WAIT
    if not is_allowed(call, &options, answer, &old):
        return reply_with(call, answer if options.returns_old else ABSENT, &old)
    if options.lifetime == KEEPTTL and answer != ABSENT:
        deadline_ms = deadline_or_never(old.expiry)
    if not options.returns_old:
        return store_and_confirm(call, 2, deadline_ms)
    reply_with(call, answer, &old)
    return store(call, 2, deadline_ms)


cdef bint is_allowed(Call call, const Options* options, int answer, const Unwrapped* old) except -1:
    if options.operand_at:
        return holds(word(call, options.operand_at - 1).upper(), word(call, options.operand_at),
                     old.value[:old.value_bytes] if answer == FOUND else None)
    return options.condition == ALWAYS or (answer == ABSENT) == (options.condition == NX)


cdef int setex(Call call) except -1:
    return store_and_confirm(call, 3, deadline_in(call, 2, EX, "setex"))


cdef int psetex(Call call) except -1:
    return store_and_confirm(call, 3, deadline_in(call, 2, PX, "psetex"))


cdef int setnx(Call call) except -1:
    cdef Row row
    cdef int answer = call.keyspace.find_of_any_type(call.argv[1].text, call.argv[1].size, &row)
    if answer == PENDING:
        return MUST_WAIT
    call.reply.integer(answer == ABSENT)
    return store(call, 2, 0) if answer == ABSENT else DONE


cdef int mset(Call call) except -1:
    """Either all pairs are stored or none."""
    cdef Arg* argv = call.argv
    cdef Py_ssize_t i
    if call.argc % 2 == 0:
        raise CommandError("ERR wrong number of arguments for 'mset' command")
    reserve_pairs(call, 1, call.argc)
    for i in range(1, call.argc, 2):
        call.keyspace.blind(argv[i].text, argv[i].size, argv[i + 1].text, argv[i + 1].size, 0)
    call.reply.ok()
    return DONE


cdef int msetex(Call call) except -1:
    """Either all pairs are stored or none. NX and XX have to hold for every key."""
    cdef Options options
    cdef Unwrapped old
    cdef Arg* argv = call.argv
    cdef int64_t count = 0
    cdef Py_ssize_t i
    cdef int answer
    cdef bint is_pending = False, is_refused = False
    if not parse_integer(argv[1].text, argv[1].size, &count) or not 1 <= count <= INT32_MAX:
        raise CommandError("ERR invalid numkeys value")
    cdef Py_ssize_t end = 2 + 2 * count
    if end > call.argc:
        raise CommandError("ERR wrong number of key-value pairs")
    parse_options(call, end, True, &options)
    if options.returns_old or options.operand_at:
        raise SyntaxFault
    cdef list deadlines_ms = [deadline_in(call, options.time_at, options.lifetime, "msetex")] * count
    if options.condition != ALWAYS or options.lifetime == KEEPTTL:
        for i in range(2, end, 2):
            answer = find_in_any_type(call, i, &old)
            is_pending |= answer == PENDING
            if answer != PENDING:
                is_refused |= not is_allowed(call, &options, answer, &old)
                if options.lifetime == KEEPTTL:
                    deadlines_ms[i // 2 - 1] = deadline_or_never(old.expiry)
    if is_pending:
        return MUST_WAIT
    if not is_refused:
        reserve_pairs(call, 2, end)
        for i in range(2, end, 2):
            call.keyspace.blind(argv[i].text, argv[i].size, argv[i + 1].text, argv[i + 1].size,
                                deadlines_ms[i // 2 - 1])
    call.reply.integer(not is_refused)
    return DONE


cdef int reserve_pairs(Call call, Py_ssize_t start, Py_ssize_t end) except -1:
    """Raise StoreError unless all the keys and values among these words can be stored."""
    cdef Py_ssize_t i, text_bytes = 0
    for i in range(start, end, 2):
        call.keyspace.check_pair(call.argv[i].size, call.argv[i + 1].size)
        text_bytes += call.argv[i].size + call.argv[i + 1].size
    call.keyspace.reserve((end - start) // 2, text_bytes)
    return 0


cdef int getset(Call call) except -1:
    return MUST_WAIT if get(call) == MUST_WAIT else store(call, 2, 0)


cdef int getdel(Call call) except -1:
    cdef Unwrapped string
    cdef int answer = read_string(call, &string)
    if answer == PENDING:
        return MUST_WAIT
    reply_with(call, answer, &string)
    if answer == FOUND:
        call.keyspace.bury(call.argv[1].text, call.argv[1].size)
    return DONE


cdef int getex(Call call) except -1:
    cdef Options options
    cdef Unwrapped string
    parse_options(call, 2, False, &options)
    cdef int answer = read_string(call, &string)
    if answer == PENDING:
        return MUST_WAIT
    reply_with(call, answer, &string)
    if answer == ABSENT:
        return DONE
    cdef int64_t deadline_ms = deadline_in(call, options.time_at, options.lifetime, "getex")
    if 0 < deadline_ms <= <int64_t>call.keyspace.shared.clock.now_ms:
        call.keyspace.bury(call.argv[1].text, call.argv[1].size)
    elif deadline_ms or (options.lifetime == PERSIST and deadline_or_never(string.expiry)):
        call.keyspace.set_deadline(call.argv[1].text, call.argv[1].size, deadline_ms)
    return DONE


cdef int append(Call call) except -1:
    cdef Unwrapped old
    cdef Arg* tail = &call.argv[2]
    if find_string(call, 1, &old) == PENDING:
        return MUST_WAIT
    cdef Py_ssize_t length = old.value_bytes + tail.size
    if is_too_long(call, length):
        raise CommandError("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
    call.keyspace.check_pair(call.argv[1].size, length)
    cdef bytes value = PyBytes_FromStringAndSize(NULL, length)
    memcpy(PyBytes_AS_STRING(value), old.value, old.value_bytes)
    memcpy(PyBytes_AS_STRING(value) + old.value_bytes, tail.text, tail.size)
    call.keyspace.rewrite(call.argv[1].text, call.argv[1].size, value, length,
                          deadline_or_never(old.expiry), False)
    call.reply.integer(length)
    return DONE


cdef int incr(Call call) except -1:
    return add(call, 1)


cdef int decr(Call call) except -1:
    return add(call, -1)


cdef int incrby(Call call) except -1:
    return add(call, integer_at(call, 2))


cdef int decrby(Call call) except -1:
    cdef int64_t step = integer_at(call, 2)
    if step == INT64_MIN:
        raise CommandError("ERR decrement would overflow")
    return add(call, -step)


cdef int add(Call call, int64_t step) except -1:
    cdef Unwrapped old
    cdef int64_t number = 0
    cdef char[24] digits
    cdef int answer = find_string(call, 1, &old)
    if answer == PENDING:
        return MUST_WAIT
    if answer == FOUND and not parse_integer(old.value, old.value_bytes, &number):
        raise NotAnInteger
    if (step > 0 and number > INT64_MAX - step) or (step < 0 and number < INT64_MIN - step):
        raise CommandError("ERR increment or decrement would overflow")
    number += step
    call.keyspace.rewrite(call.argv[1].text, call.argv[1].size, digits, write_number(digits, number),
                          deadline_or_never(old.expiry), True)
    call.reply.integer(number)
    return DONE


cdef int incrbyfloat(Call call) except -1:
    cdef Unwrapped old
    cdef bytes total
    cdef int answer = find_string(call, 1, &old)
    if answer == PENDING:
        return MUST_WAIT
    try:
        total = long_double.add(old.value[:old.value_bytes] if answer == FOUND else b"0", word(call, 2))
    except ValueError:
        raise NotAFloat from None
    if total is None:
        raise CommandError("ERR increment would produce NaN or Infinity")
    call.keyspace.rewrite(call.argv[1].text, call.argv[1].size, total, len(total),
                          deadline_or_never(old.expiry), True)
    call.reply.bulk(total, len(total))
    return DONE


cdef int parse_options(Call call, Py_ssize_t first, bint is_set, Options* options) except -1:
    """Read the options of SET or GETEX. One may be repeated, but excludes the others of its kind. Times are
    checked later, as Redis does."""
    cdef Py_ssize_t at = first
    cdef Lifetime lifetime
    cdef Condition condition
    options[0] = Options(NO_LIFETIME, 0, ALWAYS, 0, False)
    while at < call.argc:
        lifetime = lifetime_named(call, at, is_set)
        condition = condition_named(call, at) if is_set and lifetime == NO_LIFETIME else ALWAYS
        if lifetime != NO_LIFETIME and options.lifetime in (NO_LIFETIME, lifetime):
            options.lifetime = lifetime
            if lifetime <= PXAT:
                at += 1
                options.time_at = at
        elif condition != ALWAYS and options.condition in (ALWAYS, condition):
            options.condition = condition
            if condition >= IFEQ:
                at += 1
                options.operand_at = at
        elif is_set and is_option(call, at, b"get"):
            options.returns_old = True
        else:
            raise SyntaxFault
        if at == call.argc:
            raise SyntaxFault
        at += 1
    return 0


cdef Lifetime lifetime_named(Call call, Py_ssize_t at, bint is_set) noexcept:
    if is_option(call, at, b"ex"):
        return EX
    if is_option(call, at, b"px"):
        return PX
    if is_option(call, at, b"exat"):
        return EXAT
    if is_option(call, at, b"pxat"):
        return PXAT
    if is_set:
        return KEEPTTL if is_option(call, at, b"keepttl") else NO_LIFETIME
    return PERSIST if is_option(call, at, b"persist") else NO_LIFETIME


cdef Condition condition_named(Call call, Py_ssize_t at) noexcept:
    if is_option(call, at, b"nx"):
        return NX
    if is_option(call, at, b"xx"):
        return XX
    if is_option(call, at, b"ifeq"):
        return IFEQ
    if is_option(call, at, b"ifne"):
        return IFNE
    if is_option(call, at, b"ifdeq"):
        return IFDEQ
    return IFDNE if is_option(call, at, b"ifdne") else ALWAYS


cdef int64_t deadline_in(Call call, Py_ssize_t time_at, Lifetime lifetime, str name) except -1:
    """Return the deadline in ms that the time in a word means, or 0 if `time_at` is 0."""
    if time_at == 0:
        return 0
    cdef int64_t time = integer_at(call, time_at)
    cdef int64_t unit_ms = 1000 if lifetime in (EX, EXAT) else 1
    cdef int64_t base_ms = unix_now(call.keyspace.shared.clock) if lifetime in (EX, PX) else 0
    if time <= 0 or (unit_ms > 1 and time > INT64_MAX // 1000) or time * unit_ms > INT64_MAX - base_ms:
        raise invalid_expire_time(name)
    return stored_deadline(call.keyspace.shared.clock, base_ms + time * unit_ms)


cdef inline int store(Call call, Py_ssize_t value_at, int64_t deadline_ms) except -1:
    call.keyspace.blind(call.argv[1].text, call.argv[1].size, call.argv[value_at].text,
                        call.argv[value_at].size, deadline_ms)
    return DONE


cdef inline int store_and_confirm(Call call, Py_ssize_t value_at, int64_t deadline_ms) except -1:
    store(call, value_at, deadline_ms)
    call.reply.ok()
    return DONE


cdef inline int reply_with(Call call, int answer, const Unwrapped* string) except -1:
    if answer == FOUND:
        call.reply.bulk(string.value, string.value_bytes)
    else:
        call.reply.null()
    return DONE


cdef int find_string(Call call, Py_ssize_t index, Unwrapped* string) except -1:
    """Return FOUND, ABSENT or PENDING for the key in a word. An absent key is given as an empty string
    without a deadline. Raises WrongType."""
    cdef int answer = call.keyspace.find(call.argv[index].text, call.argv[index].size, string)
    if answer != FOUND:
        string.value, string.value_bytes, string.expiry.word = b"", 0, 0
    return answer


cdef int read_string(Call call, Unwrapped* string) except -1:
    """`find_string` of the first key, for a command that counts a hit or a miss."""
    cdef int answer = find_in_any_type(call, 1, string)
    if answer != PENDING:
        count_lookups(call, answer != ABSENT, 1)
    if answer == COLLECTION:
        raise WrongType
    return answer


cdef bint is_too_long(Call call, int64_t value_bytes) except -1:
    """Return whether a string would be longer than proto-max-bulk-len."""
    return value_bytes > LEAST_BULK_BYTES_MAX and value_bytes > call.node.config.get("proto-max-bulk-len")


cdef bint clamp_range(int64_t* start, int64_t* end, int64_t length) noexcept:
    """Bring an inclusive range, whose negative numbers count from the end, within `length` units. Return
    whether anything is left of it."""
    if end[0] < start[0] < 0:
        return False
    start[0] = max(start[0] + length, 0) if start[0] < 0 else start[0]
    end[0] = min(max(end[0] + length, 0) if end[0] < 0 else end[0], length - 1)
    return start[0] <= end[0]


GET = compiled(get, True)
STRLEN = compiled(strlen, True)
GETRANGE = compiled(getrange, True)
MGET = compiled(mget, True)
SET = compiled(set_)
SETEX = compiled(setex)
PSETEX = compiled(psetex)
SETNX = compiled(setnx)
MSET = compiled(mset)
MSETEX = compiled(msetex)
GETSET = compiled(getset)
GETDEL = compiled(getdel)
GETEX = compiled(getex)
APPEND = compiled(append)
INCR = compiled(incr)
DECR = compiled(decr)
INCRBY = compiled(incrby)
DECRBY = compiled(decrby)
INCRBYFLOAT = compiled(incrbyfloat)
