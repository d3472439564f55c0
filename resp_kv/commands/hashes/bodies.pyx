"""The compiled commands on hashes. Their rows are in hashes.py, and call.pyx has the rules for a body.

A NamedHandle hides how a hash is stored: in its head, in records of its own, or with field deadlines.
"""

from cluster.collections.fields cimport NAMES, PAIRS, VALUES
from cluster.storage.handles cimport Element
from cluster.storage.named_handle cimport NamedHandle
from cluster.versions.fields cimport Input
from libc.stdint cimport INT64_MAX, INT64_MIN, int64_t
from resp_kv.commands.call cimport DONE, Call, ReplyBudget, charge, compiled, integer_at, new_budget, word
from resp_kv.commands.named cimport end_read, find_named, open_for_reading, open_key, remove_named
from resp_kv.commands.ordered cimport write_text
from resp_kv.resp.numbers cimport parse_integer, write_number

from resp_kv.errors import CommandError

cdef enum:
    HASH = 104                     # b"h", the tag of the type
    DIGITS_MAX = 24


cdef int hset(Call call) except -1:
    cdef Py_ssize_t added = set_pairs(call, "hset")
    call.reply.integer(added)
    return DONE


cdef int hmset(Call call) except -1:
    set_pairs(call, "hmset")
    call.reply.ok()
    return DONE


cdef Py_ssize_t set_pairs(Call call, str name) except -1:
    """Return how many of the fields are new."""
    cdef Py_ssize_t i, added = 0
    if call.argc % 2:
        raise CommandError(f"ERR wrong number of arguments for '{name}' command")
    cdef NamedHandle fields = open_key(call, HASH, 2)
    for i in range(2, call.argc, 2):
        added += fields.put(word(call, i), word(call, i + 1))
    fields.keep()
    return added


cdef int hsetnx(Call call) except -1:
    cdef NamedHandle fields = open_key(call, HASH, 0)
    cdef bint is_new = not fields.has(call.argv[2].text, call.argv[2].size)
    if is_new:
        fields.put(word(call, 2), word(call, 3))
        fields.keep()
    call.reply.integer(is_new)
    return DONE


cdef int hincrby(Call call) except -1:
    cdef int64_t number = 0, step = integer_at(call, 3)
    cdef NamedHandle fields = open_key(call, HASH, 0)
    cdef char[DIGITS_MAX] digits
    cdef Input old
    if fields.get(call.argv[2].text, call.argv[2].size, &old) and (
            not parse_integer(<const char*>old.at, old.end - old.at, &number)):
        raise CommandError("ERR hash value is not an integer")
    if (step > 0 and number > INT64_MAX - step) or (step < 0 and number < INT64_MIN - step):
        raise CommandError("ERR increment or decrement would overflow")
    fields.put_sum(word(call, 2), digits[:write_number(digits, number + step)])
    fields.keep()
    call.reply.integer(number + step)
    return DONE


cdef int hdel(Call call) except -1:
    return remove_named(call, HASH)


cdef int hget(Call call) except -1:
    cdef Input value
    owner = find_named(call, HASH, &value)
    if owner is None:
        call.reply.null()
    else:
        write_text(call.reply, value)
    return DONE


cdef int hmget(Call call) except -1:
    cdef NamedHandle fields = open_for_reading(call, HASH, 1)
    cdef ReplyBudget budget = new_budget()
    cdef Input value
    cdef Py_ssize_t i
    call.reply.header(c"*", call.argc - 2)
    for i in range(2, call.argc):
        if fields.get(call.argv[i].text, call.argv[i].size, &value):
            charge(call, &budget, value.end - value.at)
            write_text(call.reply, value)
        else:
            charge(call, &budget, 0)
            call.reply.null()
    return end_read(call, fields)


cdef int hexists(Call call) except -1:
    cdef Input value
    call.reply.integer(find_named(call, HASH, &value) is not None)
    return DONE


cdef int hstrlen(Call call) except -1:
    cdef Input value
    call.reply.integer(0 if find_named(call, HASH, &value) is None else value.end - value.at)
    return DONE


cdef int hlen(Call call) except -1:
    cdef NamedHandle fields = open_for_reading(call, HASH, 0)
    call.reply.integer(fields.length())
    return end_read(call, fields)


cdef int hgetall(Call call) except -1:
    return reply_with_all(call, PAIRS)


cdef int hkeys(Call call) except -1:
    return reply_with_all(call, NAMES)


cdef int hvals(Call call) except -1:
    return reply_with_all(call, VALUES)


cdef int reply_with_all(Call call, int part) except -1:
    cdef NamedHandle fields = open_for_reading(call, HASH, 0)
    cdef Py_ssize_t i, count = fields.list_items(part)
    cdef ReplyBudget budget = new_budget()
    cdef Element field
    if part == PAIRS and call.reply.resp3:
        call.reply.header(c"%", count)
    else:
        call.reply.header(c"*", 2 * count if part == PAIRS else count)
    for i in range(count):
        field = fields.item(i)
        if part != VALUES:
            charge(call, &budget, field.name.end - field.name.at)
            write_text(call.reply, field.name)
        if part != NAMES:
            charge(call, &budget, field.value.end - field.value.at)
            write_text(call.reply, field.value)
    return end_read(call, fields)


HSET = compiled(hset)
HMSET = compiled(hmset)
HSETNX = compiled(hsetnx)
HINCRBY = compiled(hincrby)
HDEL = compiled(hdel)
HGET = compiled(hget, True)
HMGET = compiled(hmget, True)
HEXISTS = compiled(hexists, True)
HSTRLEN = compiled(hstrlen, True)
HLEN = compiled(hlen, True)
HGETALL = compiled(hgetall)
HKEYS = compiled(hkeys)
HVALS = compiled(hvals)
