"""The most frequent commands on collections, compiled: see hot.pyx. Each takes the plain form of its command
and leaves all others to the general handler. A large collection may raise NeedsDisk at any point before its
changes are kept; the command is then run again."""

from random import random

from cluster.errors import NeedsDisk
from cluster.collections.fields cimport Fields
from cluster.collections.hash cimport Hash
from cluster.collections.set cimport Set
from cluster.storage.store cimport ABSENT
from cluster.versions.fields cimport Input
from cluster.versions.packed cimport Packed, find_item
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport int64_t, uint8_t
from resp_kv.dispatch.partial cimport attach
from resp_kv.dispatch cimport small
from resp_kv.commands.call cimport DONE, MUST_WAIT
from resp_kv.dispatch.connection cimport USE_HANDLER, Connection
from resp_kv.dispatch.small cimport count_lookups, word
from resp_kv.resp.numbers cimport parse_integer


cdef bint is_missing(Connection c) except -1:
    """Whether its key is known not to exist: who polls an empty queue needs no value made."""
    cdef Row row
    return c.keyspace.find_of_any_type(c.argv[1].text, c.argv[1].size, &row) == ABSENT


cdef int reply_text(Connection c, bytes text) except -1:
    if text is None:
        return c.reply.null()
    return c.reply.bulk(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))


cdef int item_of_small(Connection c, uint8_t tag, Row* item) except -1:
    """The item that the second word names: 1 and its value; 0, there is none; 2, it is no small collection of
    this type, or not in memory. The lookup is counted unless it is 2."""
    cdef Row row
    cdef Packed packed
    cdef int exists = small.look(c, tag, &row, &packed)
    if exists == small.OTHER:
        return 2
    cdef Input value = Input(NULL, NULL)
    cdef int there = find_item(&packed, c.argv[2].text, c.argv[2].size, &value)
    item.value, item.value_bytes = <const char*>value.at, value.end - value.at
    count_lookups(c, exists, 1)
    return there


cdef int fast_hget(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef Row item
    cdef int there = item_of_small(c, b"h", &item)
    if there < 2:
        c.reply.bulk(item.value, item.value_bytes) if there else c.reply.null()
        return DONE
    try:
        value = (<Hash>c.keyspace.collection(word(c, 1), Hash)).get(word(c, 2))
    except NeedsDisk:          # later commands may go on meanwhile
        return MUST_WAIT
    count_lookups(c, value is not None or not is_missing(c), 1)
    reply_text(c, value)
    return DONE


cdef int fast_hset(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef bytes key = word(c, 1)
    cdef Py_ssize_t i
    cdef int added = 0
    if c.argc % 2:
        return USE_HANDLER
    cdef int outcome = small.set_fields(c)
    if outcome != small.OTHER:
        return outcome
    names = [word(c, i) for i in range(2, c.argc, 2)] if c.argc > 4 else None
    cdef Hash found = c.keyspace.collection(key, Hash, names)
    if type(found) is not Hash:            # it has field deadlines, and may read while it is written
        return USE_HANDLER
    for i in range(2, c.argc, 2):
        c.keyspace.check_pair(c.argv[1].size, c.argv[i].size + c.argv[i + 1].size)
    for i in range(2, c.argc, 2):
        added += found.set(word(c, i), word(c, i + 1))
    c.keyspace.keep(key, found)
    c.reply.integer(added)
    return DONE


cdef int fast_hincrby(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef int64_t change
    if not parse_integer(c.argv[3].text, c.argv[3].size, &change):
        return USE_HANDLER
    cdef int outcome = small.add_to_field(c, change)
    return USE_HANDLER if outcome == small.OTHER else outcome


cdef int fast_hgetall(object connection) except -1:
    cdef int outcome = small.all_fields(<Connection>connection)
    return USE_HANDLER if outcome == small.OTHER else outcome


cdef int tell_whether_there(Connection c, uint8_t tag) except -1:
    cdef Row item
    cdef int there = item_of_small(c, tag, &item)
    if there == 2:
        return USE_HANDLER
    c.reply.integer(there)
    return DONE


cdef int fast_hexists(object connection) except -1:
    return tell_whether_there(<Connection>connection, b"h")


cdef int fast_sismember(object connection) except -1:
    return tell_whether_there(<Connection>connection, b"s")


cdef int fast_sadd(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef bytes key = word(c, 1), member = word(c, 2)
    cdef bint added
    cdef int outcome = small.add_members(c)
    if outcome != small.OTHER:
        return outcome
    if c.argc != 3:
        return USE_HANDLER
    cdef Set found = c.keyspace.collection(key, Set)
    c.keyspace.check_pair(c.argv[1].size, c.argv[2].size)
    added = found.add(member)
    if added:
        c.keyspace.keep(key, found)
    c.reply.integer(added)
    return DONE


cdef int fast_spop(object connection) except -1:
    cdef Connection c = <Connection>connection
    cdef bytes key = word(c, 1), member = None
    if c.argc != 2:
        return USE_HANDLER
    if is_missing(c):
        c.reply.null()
        return DONE
    cdef Set found = c.keyspace.collection(key, Set)
    if found.fields.size():
        member = (<Fields>found.fields).at(<Py_ssize_t>(<double>random() * found.fields.size()))[0]
        found.remove(member)
        c.keyspace.keep(key, found)
    reply_text(c, member)
    return DONE


def install(dict rows):
    """Give the rows of the command table `rows` their compiled handlers."""
    attach(rows, b"hget", fast_hget, True)
    attach(rows, b"hexists", fast_hexists)
    attach(rows, b"sismember", fast_sismember)
    attach(rows, b"hset", fast_hset)
    attach(rows, b"hincrby", fast_hincrby)
    attach(rows, b"hgetall", fast_hgetall)
    attach(rows, b"sadd", fast_sadd)
    attach(rows, b"spop", fast_spop)
