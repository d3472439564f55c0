"""The commands that make up most traffic, compiled: no Python object is made on their plain paths.

Each takes the connection with its words in argv and answers DONE (the reply is written),
MUST_WAIT (nothing is written or changed; a row has to come from disk first) or USE_HANDLER (an
option or a case of its general handler, which does the whole command). Their general handlers
stay complete, so this file is a shortcut and never the only home of a behaviour.
"""

from cluster.errors import StoreError
from cluster.storage.store cimport ABSENT, FOUND, PENDING, PREFETCH_MAX
from cluster.versions.head cimport is_head
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport take_shown, unwrap
from libc.stdint cimport INT64_MAX, INT64_MIN, int64_t, uint64_t
from resp_kv.commands.row cimport PLAIN_GET, PLAIN_SET, Command
from resp_kv.dispatch.partial cimport attach
from resp_kv.commands.call cimport DONE, MUST_WAIT
from resp_kv.dispatch.connection cimport USE_HANDLER, Connection
from resp_kv.dispatch.lookahead cimport prefetch_keys
from resp_kv.dispatch.plain cimport plain_value
from resp_kv.dispatch.small cimport count_lookups
from resp_kv.resp.numbers cimport parse_integer, write_number
from resp_kv.resp.parser cimport Arg

from resp_kv.commands.reply_limit import ReplyTooLarge
from resp_kv.commands.scripts import eval as scripts
from resp_kv.dispatch import hot_collections, hot_expiry, hot_scripts
from resp_kv.dispatch.called import Called
from resp_kv.errors import CommandError, NotAnInteger
from resp_kv.resp import sizes

cdef Py_ssize_t ELEMENT_BYTES = sizes.ELEMENT_BYTES, SHORT_BYTES = sizes.SHORT_BYTES


cdef int fast_ping(object connection) except -1:
    cdef Connection c = <Connection>connection
    if c.argc != 1:
        return USE_HANDLER
    c.reply.raw(b"+PONG\r\n", 7)
    return DONE


cdef int fast_get(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef Unwrapped string
    cdef int answer = c.keyspace.find(c.argv[1].text, c.argv[1].size, &string)
    if answer == FOUND:
        c.keyspace.shared.hits += 1
        c.reply.bulk(string.value, string.value_bytes)
    elif answer == ABSENT:
        c.keyspace.shared.misses += 1
        c.reply.null()
    else:
        return MUST_WAIT
    return DONE


cdef int fast_set(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef int64_t deadline_ms
    cdef Arg* value = plain_value(c.argv, c.argc, <int64_t>c.keyspace.shared.clock.now_ms, &deadline_ms)
    if value == NULL:
        return USE_HANDLER
    c.keyspace.blind(c.argv[1].text, c.argv[1].size, value.text, value.size, <uint64_t>deadline_ms)
    c.reply.ok()
    return DONE


cdef int fast_mget(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef Row row
    cdef Unwrapped string
    cdef Py_ssize_t i, found = 0, before = c.reply.size
    cdef int answer
    cdef bint pending = False, measured = False
    c.reply.header(b'*', c.argc - 1)
    for i in range(1, c.argc):
        if i % PREFETCH_MAX == 1:
            prefetch_keys(c.keyspace, c.pipeline, &c.argv[i], c.argc - i)
        answer = c.keyspace.find_of_any_type(c.argv[i].text, c.argv[i].size, &row)
        found += answer == FOUND
        if answer == FOUND and not is_head(&row):
            if pending:
                continue
            unwrap(&row, &string)
            c.reply.bulk(string.value, string.value_bytes)
            if not measured and c.reply.size - before > SHORT_BYTES:
                measured, pending = True, check_rest_of_mget(c, i + 1, before)
        elif answer != PENDING:
            c.reply.null()
        else:
            pending = True
    if pending:
        c.reply.truncate(before)
        return MUST_WAIT
    count_lookups(c, found, c.argc - 1)
    return DONE


cdef bint check_rest_of_mget(Connection c, Py_ssize_t first, Py_ssize_t before) except -1:
    """Refuse a reply over max-reply-bytes before the keys from `first` on are copied. Returns whether one of
    them has to come from disk."""
    cdef Row row
    cdef Unwrapped string
    cdef Py_ssize_t i, size = c.reply.size - before, bytes_max = c.node.config.get("max-reply-bytes")
    cdef int answer
    cdef bint pending = False
    for i in range(first, c.argc):
        answer = c.keyspace.find_of_any_type(c.argv[i].text, c.argv[i].size, &row)
        pending |= answer == PENDING
        size += ELEMENT_BYTES
        if answer == FOUND and not is_head(&row):
            unwrap(&row, &string)
            size += string.value_bytes
        if size > bytes_max:
            break
    if size > bytes_max:
        c.reply.truncate(before)
        raise StoreError(ReplyTooLarge(bytes_max).text)        # the error that a cold read may end in
    return pending


cdef int fast_mset(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef Py_ssize_t i, text_bytes = 0
    if c.argc % 2 == 0:
        return USE_HANDLER
    for i in range(1, c.argc, 2):
        c.keyspace.check_pair(c.argv[i].size, c.argv[i + 1].size)
        text_bytes += c.argv[i].size + c.argv[i + 1].size
    c.keyspace.shared.set_aside(c.argc // 2, text_bytes)
    for i in range(1, c.argc, 2):
        c.keyspace.blind(c.argv[i].text, c.argv[i].size,
                         c.argv[i + 1].text, c.argv[i + 1].size, 0)
    c.reply.ok()
    return DONE


cdef int add(Connection c, int64_t amount) except -1:
    cdef Unwrapped string
    cdef int64_t number = 0
    cdef uint64_t deadline_ms = 0
    cdef char[24] text
    cdef int answer = c.keyspace.find(c.argv[1].text, c.argv[1].size, &string)
    if answer == PENDING:
        return MUST_WAIT
    if answer == FOUND:
        if not parse_integer(string.value, string.value_bytes, &number):
            raise NotAnInteger
        deadline_ms = string.deadline_ms
    if (amount > 0 and number > INT64_MAX - amount) or (amount < 0 and number < INT64_MIN - amount):
        raise CommandError("ERR increment or decrement would overflow")
    number += amount
    c.keyspace.blind(c.argv[1].text, c.argv[1].size, text, write_number(text, number),
                     deadline_ms)
    c.reply.integer(number)
    return DONE


cdef int fast_incr(object connection) except -1:
    return add(<Connection>connection, 1)


cdef int fast_decr(object connection) except -1:
    return add(<Connection>connection, -1)


cdef int fast_incrby(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef int64_t amount
    if not parse_integer(c.argv[2].text, c.argv[2].size, &amount):
        return USE_HANDLER
    return add(c, amount)


cdef int fast_decrby(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef int64_t amount
    if not parse_integer(c.argv[2].text, c.argv[2].size, &amount) or amount == INT64_MIN:
        return USE_HANDLER
    return add(c, -amount)


cdef Py_ssize_t count_live(Connection c) except -2:
    """How many of the words from 1 on are live keys; -1: must wait."""
    cdef Row row
    cdef Py_ssize_t i, found = 0
    cdef int answer
    cdef bint pending = False
    for i in range(1, c.argc):
        answer = c.keyspace.find_of_any_type(c.argv[i].text, c.argv[i].size, &row)
        pending |= answer == PENDING
        found += answer == FOUND
    return -1 if pending else found


cdef Py_ssize_t delete_all(Connection c) except -2:
    """Delete the keys from word 1 on with all their siblings. Return how many existed, or -1: must wait."""
    cdef Row row
    cdef Unwrapped string
    cdef Py_ssize_t i, existed = 0
    cdef int answer
    cdef bint pending = False, has_value = False
    for i in range(1, c.argc):
        answer = c.keyspace.find_any(c.argv[i].text, c.argv[i].size, &row)
        pending |= answer == PENDING
        has_value |= answer == FOUND and c.keyspace.lives(&row)
    if pending:
        return -1
    for i in range(1, c.argc if has_value else 0):
        if c.keyspace.find_any(c.argv[i].text, c.argv[i].size, &row) == FOUND and c.keyspace.lives(&row):
            existed += is_head(&row) or take_shown(&row, c.keyspace.shared.clock.now_ms, &string)
            c.keyspace.bury(c.argv[i].text, c.argv[i].size)
    return existed


cdef int fast_del(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef Py_ssize_t found = delete_all(c)
    if found < 0:
        return MUST_WAIT
    c.reply.integer(found)
    return DONE


cdef int fast_exists(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef Py_ssize_t found = count_live(c)
    if found < 0:
        return MUST_WAIT
    count_lookups(c, found, c.argc - 1)
    c.reply.integer(found)
    return DONE


def install(dict rows):
    """The command table `rows`, whose most frequent rows now have their compiled handlers."""
    attach(rows, b"ping", fast_ping)
    attach(rows, b"get", fast_get, True)
    attach(rows, b"mget", fast_mget, True)
    attach(rows, b"mset", fast_mset)
    attach(rows, b"incr", fast_incr)
    attach(rows, b"decr", fast_decr)
    attach(rows, b"incrby", fast_incrby)
    attach(rows, b"decrby", fast_decrby)
    attach(rows, b"del", fast_del)
    attach(rows, b"unlink", fast_del)
    attach(rows, b"exists", fast_exists, True)
    attach(rows, b"touch", fast_exists, True)
    hot_collections.install(rows)
    hot_expiry.install(rows)
    hot_scripts.install(rows)
    scripts.new_shortcut = Called
    (<Command>rows[b"get"]).plain = PLAIN_GET
    for name in (b"set", b"setex", b"psetex"):
        attach(rows, name, fast_set)
        (<Command>rows[name]).plain = PLAIN_SET
    return rows
