"""Compiled handlers for deadlines, which locks and rate limiters set and read with every request.

They follow the rules of hot.pyx, and commands/keys/expiry.py has the complete commands.
"""

from cluster.storage.store cimport ABSENT, PENDING
from cluster.versions.head cimport is_head
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport unwrap
from cluster.versions.summary cimport is_summarized
from libc.stdint cimport int64_t
from resp_kv.dispatch.partial cimport attach
from resp_kv.commands.call cimport DONE, MUST_WAIT
from resp_kv.dispatch.connection cimport USE_HANDLER, Connection
from resp_kv.dispatch.small cimport count_lookups
from resp_kv.resp.numbers cimport relative_deadline


cdef int answer_time_left(Connection c, int64_t unit_ms) except -1:
    cdef Row row
    cdef Unwrapped string
    cdef int64_t left_ms, deadline_ms = 0
    cdef int answer = c.keyspace.find_of_any_type(c.argv[1].text, c.argv[1].size, &row)
    if answer == PENDING:
        return MUST_WAIT
    if answer != ABSENT and is_head(&row):
        if is_summarized(&row):
            return USE_HANDLER
        deadline_ms = <int64_t>row.deadline_ms
    elif answer != ABSENT:
        unwrap(&row, &string)
        deadline_ms = <int64_t>string.deadline_ms
    count_lookups(c, answer != ABSENT, 1)
    if deadline_ms == 0:
        c.reply.integer(-2 if answer == ABSENT else -1)
        return DONE
    left_ms = max(deadline_ms - <int64_t>c.keyspace.shared.clock.now_ms, 0)
    c.reply.integer((left_ms + unit_ms // 2) // unit_ms)
    return DONE


cdef int fast_ttl(object connection) except -1:
    return answer_time_left(<Connection>connection, 1000)


cdef int fast_pttl(object connection) except -1:
    return answer_time_left(<Connection>connection, 1)


cdef int expire_in(Connection c, const char* unit) except -1:
    """Give a string with a single version a deadline in the future. `unit` is EX or PX."""
    cdef Row row
    cdef int answer
    cdef int64_t deadline_ms = relative_deadline(
        unit, 2, c.argv[2].text, c.argv[2].size, <int64_t>c.keyspace.shared.clock.now_ms)
    if c.argc != 3 or deadline_ms == 0:
        return USE_HANDLER
    answer = c.keyspace.find_of_any_type(c.argv[1].text, c.argv[1].size, &row)
    if answer == PENDING:
        return MUST_WAIT
    if answer == ABSENT:
        c.reply.integer(0)
        return DONE
    c.keyspace.set_deadline(c.argv[1].text, c.argv[1].size, deadline_ms)
    c.reply.integer(1)
    return DONE


cdef int fast_expire(object connection) except -1:
    return expire_in(<Connection>connection, b"EX")


cdef int fast_pexpire(object connection) except -1:
    return expire_in(<Connection>connection, b"PX")


def install(dict rows):
    attach(rows, b"ttl", fast_ttl)
    attach(rows, b"pttl", fast_pttl)
    attach(rows, b"expire", fast_expire)
    attach(rows, b"pexpire", fast_pexpire)
