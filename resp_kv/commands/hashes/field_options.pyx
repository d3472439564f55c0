"""The arguments of the commands on field deadlines: `FIELDS numfields field ...`, and the options around it.

Redis words the same mistake differently from one of these commands to the next. Clients' tests look for its
texts, so they are kept, in the order in which Redis 8 checks.
"""

from cluster.versions.unix_time cimport stored_deadline, unix_now
from libc.stdint cimport INT32_MAX, INT64_MAX
from resp_kv.commands.call cimport integer_at, is_option, word
from resp_kv.resp.numbers cimport parse_integer

from resp_kv.commands.parsing import invalid_expire_time
from resp_kv.errors import CommandError

cdef int64_t LAST_MS = (<int64_t>1 << 46) - 1

DEADLINE_MS_MAX = LAST_MS
FIELDS_TWICE = "ERR FIELDS keyword specified multiple times"
WRONG_COUNT = "ERR wrong number of arguments"


cdef int take_trailing_fields(Call call, Options* options) except -1:
    """Parse a command without options: HTTL, HPERSIST, HGETDEL and the like."""
    if not is_option(call, 2, b"FIELDS"):
        raise CommandError("ERR Mandatory argument FIELDS is missing or not at the right position")
    if count_at(call, 3, "ERR Number of fields must be a positive integer", INT64_MAX) != call.argc - 4:
        raise CommandError("ERR The `numfields` parameter must match the number of arguments")
    options[0] = Options(4, call.argc, ALWAYS, NO_OPTION, 0)
    return 0


cdef int take_expire_options(Call call, str name, Unit unit, Options* options) except -1:
    """Parse HEXPIRE, HPEXPIRE, HEXPIREAT or HPEXPIREAT."""
    cdef Py_ssize_t at = 3
    cdef Condition condition
    cdef bint has_several = False
    options[0] = Options(0, 0, ALWAYS, TIMED, deadline_at(call, 2, unit, name))
    while at < call.argc:
        if is_option(call, at, b"FIELDS"):
            if not options.first and at + 2 >= call.argc:
                raise CommandError("ERR FIELDS requires at least numfields and one field argument")
            at = take_fields(call, at, 1, "ERR Parameter `numFields` should be greater than 0", options)
            continue
        condition = condition_at(call, at)
        has_several |= options.condition not in (ALWAYS, condition)
        options.condition = condition
        at += 1
    check_fields(options)
    if has_several:
        raise CommandError("ERR Multiple condition flags specified")
    return 0


cdef int take_access_options(Call call, bint sets, Options* options) except -1:
    """Parse HSETEX if it `sets`, and otherwise HGETEX."""
    cdef str name = "hsetex" if sets else "hgetex"
    cdef Py_ssize_t at = 2
    options[0] = Options(0, 0, ALWAYS, NO_OPTION, 0)
    while at < call.argc:
        if is_option(call, at, b"FIELDS"):
            if not options.first and at + 2 > call.argc:
                raise CommandError(f"{WRONG_COUNT} for '{name}' command")
            at = take_fields(call, at, 1 + sets, "ERR invalid number of fields", options)
        elif sets and (is_option(call, at, b"FNX") or is_option(call, at, b"FXX")):
            if options.condition != ALWAYS:
                raise CommandError("ERR Only one of FXX or FNX arguments can be specified")
            options.condition = IF_NO_FIELD if is_option(call, at, b"FNX") else IF_ALL_FIELDS
            at += 1
        else:
            at = take_timing(call, at, b"KEEPTTL" if sets else b"PERSIST", name, options)
    return check_fields(options)


cdef Py_ssize_t take_timing(Call call, Py_ssize_t at, bytes timeless, str name, Options* options) except -1:
    """Take the option about deadlines that begins at `at`, and return where it ends."""
    cdef Unit unit = unit_at(call, at)
    if not unit.ms and not is_option(call, at, timeless):
        raise unknown(call, at)
    if options.timing != NO_OPTION:
        raise CommandError(
            f"ERR Only one of EX, PX, EXAT, PXAT or {timeless.decode()} arguments can be specified")
    if not unit.ms:
        options.timing = TIMELESS
        return at + 1
    if at + 1 == call.argc:
        raise CommandError("ERR missing expire time")
    options.timing, options.deadline_ms = TIMED, deadline_at(call, at + 1, unit, name)
    return at + 2


cdef Py_ssize_t take_fields(Call call, Py_ssize_t at, int words_each, str bad_count,
                            Options* options) except -1:
    """Take the block that begins with FIELDS at `at`, and return where it ends."""
    if options.first:
        raise CommandError(FIELDS_TWICE)
    options.first = at + 2
    options.end = options.first + words_each * count_at(call, at + 1, bad_count, INT32_MAX)
    if options.end > call.argc:
        raise CommandError(WRONG_COUNT)
    return options.end


cdef int check_fields(const Options* options) except -1:
    if not options.first:
        raise CommandError("ERR missing FIELDS argument")
    return 0


cdef Condition condition_at(Call call, Py_ssize_t at) except *:
    if is_option(call, at, b"NX"):
        return IF_UNTIMED
    if is_option(call, at, b"XX"):
        return IF_TIMED
    if is_option(call, at, b"GT"):
        return IF_LATER
    if is_option(call, at, b"LT"):
        return IF_EARLIER
    raise unknown(call, at)


cdef Unit unit_at(Call call, Py_ssize_t at) noexcept:
    """Return what EX, PX, EXAT or PXAT means. Any other word has 0 ms."""
    cdef bint is_absolute = is_option(call, at, b"EXAT") or is_option(call, at, b"PXAT")
    if is_option(call, at, b"EX") or is_option(call, at, b"EXAT"):
        return Unit(1000, is_absolute)
    return Unit(is_absolute or is_option(call, at, b"PX"), is_absolute)


cdef int64_t count_at(Call call, Py_ssize_t at, str error, int64_t count_max) except -1:
    cdef int64_t count = 0
    if not parse_integer(call.argv[at].text, call.argv[at].size, &count) or not 1 <= count <= count_max:
        raise CommandError(error)
    return count


cdef int64_t deadline_at(Call call, Py_ssize_t at, Unit unit, str name) except -1:
    cdef int64_t number = integer_at(call, at)
    cdef int64_t since_ms = 0 if unit.is_absolute else unix_now(call.keyspace.shared.clock)
    if number < 0:
        raise CommandError("ERR invalid expire time, must be >= 0")
    if number > LAST_MS or number * unit.ms + since_ms > LAST_MS:
        raise invalid_expire_time(name)
    return min(stored_deadline(call.keyspace.shared.clock, number * unit.ms + since_ms), LAST_MS)


cdef object unknown(Call call, Py_ssize_t at):
    return CommandError(f"ERR unknown argument: {word(call, at)[:128].decode(errors='surrogateescape')}")
