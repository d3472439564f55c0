"""The bodies of DEL, EXISTS, TYPE and the commands on deadlines. Their rows are in generic.py and expiry.py.

A delete is a tombstone. A deadline is an absolute time in milliseconds. Setting one annotates the version
that was read (cluster/storage/keyspace.pyx), so it never brings back a value that has been overwritten
meanwhile. A deadline that is already past deletes the key.

On a cluster, a command that shows a key's type or deadline marks the key as inspected, and one that changes a
string's deadline marks it as seen (cluster/storage/database.pyx). EXISTS and DEL depend on no version, so
they mark nothing, and a DEL replaces concurrent writes as well.
"""

from cluster.storage.store cimport ABSENT, FOUND, PENDING
from cluster.versions.expiry cimport deadline_or_never
from cluster.versions.head cimport is_head, read_head
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport take_shown, unwrap
from cluster.versions.summary cimport is_summarized
from cluster.versions.unix_time cimport stored_deadline, unix_deadline, unix_now
from libc.stdint cimport INT64_MAX
from resp_kv.commands.call cimport DONE, MUST_WAIT, Call, compiled, count_lookups, integer_at, is_option, word
from resp_kv.resp.parser cimport Arg

from cluster.versions.head import key_deadline_ms
from cluster.versions.value_types import TYPES, UnknownType
from resp_kv.commands.parsing import invalid_expire_time
from resp_kv.errors import CommandError

cdef enum Condition:                       # bits
    NX = 1
    XX = 2
    GT = 4
    LT = 8

cdef dict TYPE_REPLIES = {each.tag[0]: b"+%b\r\n" % each.name.encode() for each in TYPES}


cdef int delete(Call call) except -1:
    """A key whose newest sibling is dead does not count, but the siblings behind that one are deleted."""
    cdef Arg* argv = call.argv
    cdef Row row
    cdef Unwrapped string
    cdef Py_ssize_t i, existed = 0
    cdef int answer
    if call.argc > 2 and count_existing(call) < 0:
        return MUST_WAIT
    for i in range(1, call.argc):
        answer = call.keyspace.find_any(argv[i].text, argv[i].size, &row)
        if answer == PENDING:
            return MUST_WAIT
        if answer == FOUND and call.keyspace.lives(&row):
            existed += is_head(&row) or take_shown(&row, call.keyspace.shared.clock.now_ms, &string)
            call.keyspace.bury(argv[i].text, argv[i].size)
    call.reply.integer(existed)
    return DONE


cdef int exists(Call call) except -1:
    cdef Py_ssize_t found = count_existing(call)
    if found < 0:
        return MUST_WAIT
    count_lookups(call, found, call.argc - 1)
    call.reply.integer(found)
    return DONE


cdef Py_ssize_t count_existing(Call call) except -2:
    """Return how many of the arguments are live keys, or -1 once all that are not at hand are asked for."""
    cdef Row row
    cdef Py_ssize_t i, found = 0
    cdef bint is_pending = False
    cdef int answer
    for i in range(1, call.argc):
        answer = call.keyspace.find_of_any_type(call.argv[i].text, call.argv[i].size, &row)
        is_pending |= answer == PENDING
        found += answer == FOUND
    return -1 if is_pending else found


cdef int type_(Call call) except -1:
    cdef Row row
    cdef bytes reply = b"+none\r\n"
    cdef int answer = inspect_key(call, &row)
    if answer == PENDING:
        return MUST_WAIT
    if answer == FOUND:
        reply = TYPE_REPLIES.get(row.value[2]) if is_head(&row) else b"+string\r\n"
        if reply is None:
            raise UnknownType(<unsigned char>row.value[2])
    call.reply.raw(reply, len(reply))
    return DONE


cdef int ttl(Call call) except -1:
    return reply_deadline(call, 1000, unix_now(call.keyspace.shared.clock))


cdef int pttl(Call call) except -1:
    return reply_deadline(call, 1, unix_now(call.keyspace.shared.clock))


cdef int expiretime(Call call) except -1:
    return reply_deadline(call, 1000, 0)


cdef int pexpiretime(Call call) except -1:
    return reply_deadline(call, 1, 0)


cdef int reply_deadline(Call call, int64_t unit_ms, int64_t base_ms) except -1:
    """Reply with the time from `base_ms` to the deadline, rounded to the nearest unit; -1 for a key without
    a deadline, and -2 for an absent one."""
    cdef Row row
    cdef int answer = inspect_key(call, &row)
    if answer == PENDING:
        return MUST_WAIT
    cdef int64_t deadline_ms = deadline_of(&row) if answer == FOUND else 0
    cdef int64_t left_ms = max(unix_deadline(call.keyspace.shared.clock, deadline_ms) - base_ms, 0)
    if deadline_ms == 0:
        call.reply.integer(-1 if answer == FOUND else -2)
    else:
        call.reply.integer(left_ms // unit_ms + (2 * (left_ms % unit_ms) >= unit_ms))
    return DONE


cdef int expire(Call call) except -1:
    return expire_at(call, 1000, unix_now(call.keyspace.shared.clock), "expire")


cdef int pexpire(Call call) except -1:
    return expire_at(call, 1, unix_now(call.keyspace.shared.clock), "pexpire")


cdef int expireat(Call call) except -1:
    return expire_at(call, 1000, 0, "expireat")


cdef int pexpireat(Call call) except -1:
    return expire_at(call, 1, 0, "pexpireat")


cdef int expire_at(Call call, int64_t unit_ms, int64_t base_ms, str name) except -1:
    cdef Arg* key = &call.argv[1]
    cdef Row row
    cdef int conditions = parse_conditions(call)
    cdef int64_t time = integer_at(call, 2)
    if (unit_ms > 1 and not -(INT64_MAX // 1000) <= time <= INT64_MAX // 1000) or (
            time * unit_ms > INT64_MAX - base_ms):
        raise invalid_expire_time(name)
    cdef int64_t deadline_ms = stored_deadline(call.keyspace.shared.clock, base_ms + time * unit_ms)
    cdef bint is_past = deadline_ms <= <int64_t>call.keyspace.shared.clock.now_ms
    cdef int answer = find_to_change(call, &row) if conditions or is_past else FOUND
    if answer == FOUND and conditions and not is_allowed(conditions, deadline_of(&row), deadline_ms):
        answer = ABSENT
    if answer == FOUND and is_past:
        call.keyspace.bury(key.text, key.size)
    elif answer == FOUND:
        answer = call.keyspace.set_deadline(key.text, key.size, deadline_ms)
    if answer == PENDING:
        return MUST_WAIT
    call.reply.integer(answer == FOUND)
    return DONE


cdef int parse_conditions(Call call) except -1:
    cdef Py_ssize_t at
    cdef int given = 0
    for at in range(3, call.argc):
        if is_option(call, at, b"nx"):
            given |= NX
        elif is_option(call, at, b"xx"):
            given |= XX
        elif is_option(call, at, b"gt"):
            given |= GT
        elif is_option(call, at, b"lt"):
            given |= LT
        else:
            shown = word(call, at).partition(b"\0")[0].decode("utf-8", "surrogateescape")
            raise CommandError(f"ERR Unsupported option {shown}")
    if given & NX and given != NX:
        raise CommandError("ERR NX and XX, GT or LT options at the same time are not compatible")
    if given & GT and given & LT:
        raise CommandError("ERR GT and LT options at the same time are not compatible")
    return given


cdef bint is_allowed(int conditions, int64_t current_ms, int64_t wanted_ms) noexcept:
    """No deadline, which is a `current_ms` of 0, counts as the latest of all."""
    if current_ms == 0:
        return not conditions & (XX | GT)
    return not (conditions & NX or (conditions & GT and wanted_ms <= current_ms)
                or (conditions & LT and wanted_ms >= current_ms))


cdef int persist(Call call) except -1:
    cdef Row row
    cdef int answer = find_to_change(call, &row)
    if answer == PENDING:
        return MUST_WAIT
    cdef bint has_deadline = answer == FOUND and deadline_of(&row) != 0
    if has_deadline:
        call.keyspace.set_deadline(call.argv[1].text, call.argv[1].size, 0)
    call.reply.integer(has_deadline)
    return DONE


cdef int inspect_key(Call call, Row* row) except -1:
    """Find the first key for a command that shows its type or deadline, and count the hit or miss."""
    cdef int answer = call.keyspace.find_of_any_type(call.argv[1].text, call.argv[1].size, row)
    if answer != PENDING:
        call.keyspace.mark_inspected(call.argv[1].text, call.argv[1].size)
        count_lookups(call, answer == FOUND, 1)
    return answer


cdef int find_to_change(Call call, Row* row) except -1:
    """Find the first key for a command that changes its deadline."""
    cdef int answer = call.keyspace.find_of_any_type(call.argv[1].text, call.argv[1].size, row)
    if answer == ABSENT or (answer == FOUND and not is_head(row)):
        call.keyspace.mark_seen(call.argv[1].text, call.argv[1].size)
    return answer


cdef int64_t deadline_of(const Row* row) except -1:
    """Return the deadline of a live key as TTL shows it, 0 for none."""
    cdef Unwrapped string
    if is_head(row):
        return key_deadline_ms(read_head(row)) if is_summarized(row) else deadline_or_never(row.expiry)
    unwrap(row, &string)
    return deadline_or_never(string.expiry)


DEL = compiled(delete)
EXISTS = compiled(exists, True)
TYPE = compiled(type_, True)
TTL = compiled(ttl, True)
PTTL = compiled(pttl, True)
EXPIRETIME = compiled(expiretime, True)
PEXPIRETIME = compiled(pexpiretime, True)
EXPIRE = compiled(expire)
PEXPIRE = compiled(pexpire)
EXPIREAT = compiled(expireat)
PEXPIREAT = compiled(pexpireat)
PERSIST = compiled(persist)
