"""Writes to small collections: what a command names is looked for and put in the bytes of the record, and no
object is made for the rest. Each function takes the plain form of its command."""

from cluster.storage.store cimport ABSENT, PENDING
from cluster.versions.fields cimport Input
from cluster.versions.head cimport is_head
from cluster.versions.packed cimport Packed, find_item, open_nothing, open_packed, packed_items
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport INT64_MAX, INT64_MIN, int64_t, uint8_t
from resp_kv.commands.call cimport DONE
from resp_kv.resp.numbers cimport parse_integer, write_number

cdef enum:
    NUMBER_BYTES_MAX = 24


cdef int look(Connection c, uint8_t tag, Row* row, Packed* packed) except -1:
    """1: there is a small collection of this type; 0: there is no key; OTHER."""
    cdef int answer = c.keyspace.find_of_any_type(c.argv[1].text, c.argv[1].size, row)
    if answer == ABSENT:
        open_nothing(packed)
        return 0
    if answer == PENDING or not is_head(row) or row.value[2] != tag or not open_packed(
            row, c.keyspace.shared.clock.now_ms, packed):
        return OTHER
    return 1


cdef int set_fields(Connection c) except -1:
    """HSET."""
    cdef Row row
    cdef Input item
    cdef Packed packed
    cdef dict changes = {}
    cdef int there = look(c, b"h", &row, &packed), found, added = 0
    cdef Py_ssize_t i
    if there == OTHER:
        return OTHER
    for i in range(2, c.argc, 2):
        field = word(c, i)
        if field not in changes:
            found = find_item(&packed, c.argv[i].text, c.argv[i].size, &item)
            if found == 2:
                return OTHER
            added += not found
        changes[field] = word(c, i + 1)
    if not c.keyspace.keep_packed(word(c, 1), b"h", &row if there else NULL, changes):
        return OTHER
    c.reply.integer(added)
    return DONE


cdef int add_to_field(Connection c, int64_t change) except -1:
    """HINCRBY."""
    cdef Row row
    cdef Input item
    cdef Packed packed
    cdef char[NUMBER_BYTES_MAX] digits
    cdef int64_t number = 0
    cdef int there = look(c, b"h", &row, &packed), found
    if there == OTHER:
        return OTHER
    found = find_item(&packed, c.argv[2].text, c.argv[2].size, &item)
    if found == 2 or (found and not parse_integer(<const char*>item.at, (item.end - item.at), &number)):
        return OTHER
    if (change > 0 and number > INT64_MAX - change) or (change < 0 and number < INT64_MIN - change):
        return OTHER
    number += change
    changes = {word(c, 2): PyBytes_FromStringAndSize(digits, write_number(digits, number))}
    if not c.keyspace.keep_packed(word(c, 1), b"h", &row if there else NULL, changes):
        return OTHER
    c.reply.integer(number)
    return DONE


cdef int all_fields(Connection c) except -1:
    """HGETALL."""
    cdef Row row
    cdef Packed packed
    cdef bytes field, value
    cdef int there = look(c, b"h", &row, &packed)
    if there == OTHER:
        return OTHER
    items = packed_items(&packed)
    if items is None:
        return OTHER
    count_lookups(c, there, 1)
    c.reply.header(b"%" if c.reply.resp3 else b"*", len(items) * (1 if c.reply.resp3 else 2))
    for field, value in items:
        c.reply.bulk(PyBytes_AS_STRING(field), PyBytes_GET_SIZE(field))
        c.reply.bulk(PyBytes_AS_STRING(value), PyBytes_GET_SIZE(value))
    return DONE


cdef int add_members(Connection c) except -1:
    """SADD."""
    cdef Row row
    cdef Input item
    cdef Packed packed
    cdef dict changes = {}
    cdef int there = look(c, b"s", &row, &packed), found
    cdef Py_ssize_t i
    if there == OTHER:
        return OTHER
    for i in range(2, c.argc):
        found = find_item(&packed, c.argv[i].text, c.argv[i].size, &item)
        if found == 2:
            return OTHER
        if not found:
            changes[word(c, i)] = b""
    if changes and not c.keyspace.keep_packed(word(c, 1), b"s", &row if there else NULL, changes):
        return OTHER
    c.reply.integer(len(changes))
    return DONE
