"""The compiled commands on one set. Their rows are in sets.py, and call.pyx has the rules for a body.

A NamedHandle hides whether a set is stored in its head or in records of its own.
"""

from cluster.collections.fields cimport NAMES
from cluster.storage.named_handle cimport NamedHandle
from cluster.versions.fields cimport Input
from libc.stdint cimport int64_t
from resp_kv.commands.call cimport DONE, Call, ReplyBudget, charge, compiled, new_budget, word
from resp_kv.commands.named cimport end_read, find_named, open_for_reading, open_key, remove_named
from resp_kv.commands.ordered cimport count_at, write_bytes, write_text

from random import random

from resp_kv.commands.elements import draw, draw_count, repeat_draws
from resp_kv.errors import SyntaxFault

cdef enum:
    SET = 115                      # b"s", the tag of the type


cdef int sadd(Call call) except -1:
    cdef NamedHandle members = open_key(call, SET, 1)
    cdef Py_ssize_t i, added = 0
    for i in range(2, call.argc):
        added += members.add(word(call, i))
    if added:
        members.keep()
    call.reply.integer(added)
    return DONE


cdef int srem(Call call) except -1:
    return remove_named(call, SET)


cdef int sismember(Call call) except -1:
    cdef Input value
    call.reply.integer(find_named(call, SET, &value) is not None)
    return DONE


cdef int smismember(Call call) except -1:
    cdef NamedHandle members = open_for_reading(call, SET, 1)
    cdef Py_ssize_t i
    call.reply.header(c"*", call.argc - 2)
    for i in range(2, call.argc):
        call.reply.integer(members.has(call.argv[i].text, call.argv[i].size))
    return end_read(call, members)


cdef int scard(Call call) except -1:
    cdef NamedHandle members = open_for_reading(call, SET, 0)
    call.reply.integer(members.length())
    return end_read(call, members)


cdef int smembers(Call call) except -1:
    cdef NamedHandle members = open_for_reading(call, SET, 0)
    cdef Py_ssize_t i, count = members.list_items(NAMES)
    cdef ReplyBudget budget = new_budget()
    cdef Input member
    write_set_header(call, count)
    for i in range(count):
        member = members.item(i).name
        charge(call, &budget, member.end - member.at)
        write_text(call.reply, member)
    return end_read(call, members)


cdef int spop(Call call) except -1:
    cdef bytes member
    if call.argc > 3:
        raise SyntaxFault()
    if call.argc == 3:
        return pop_several(call, count_at(call, 2))
    cdef NamedHandle members = open_key(call, SET, 0)
    member = draw_one(members)
    if member is not None:
        members.remove(member)
        members.keep()
    write_bytes(call.reply, member)
    return DONE


cdef int pop_several(Call call, int64_t count) except -1:
    cdef NamedHandle members = open_key(call, SET, 0)
    cdef bytes member
    if members.length():
        repeat_draws(call, count)
    cdef list popped = draw(members, count)
    for member in popped:
        members.remove(member)
    if popped:
        members.keep()
    write_set_header(call, len(popped))
    for member in popped:
        write_bytes(call.reply, member)
    return DONE


cdef int srandmember(Call call) except -1:
    cdef ReplyBudget budget = new_budget()
    cdef bytes member
    if call.argc > 3:
        raise SyntaxFault()
    count = draw_count(word(call, 2)) if call.argc == 3 else None
    cdef NamedHandle members = open_for_reading(call, SET, 0)
    if count is None:
        write_bytes(call.reply, draw_one(members))
        return end_read(call, members)
    cdef list drawn = draw(members, count)
    call.reply.header(c"*", len(drawn))
    for member in drawn:
        charge(call, &budget, len(member))
        write_bytes(call.reply, member)
    return end_read(call, members)


cdef bytes draw_one(NamedHandle members):
    """Return a random member, or None if there is none."""
    cdef Py_ssize_t size = members.length()
    return members.at(<Py_ssize_t>(<double>random() * size)) if size else None


cdef inline int write_set_header(Call call, Py_ssize_t count) except -1:
    return call.reply.header(c"~" if call.reply.resp3 else c"*", count)


SADD = compiled(sadd)
SREM = compiled(srem)
SISMEMBER = compiled(sismember, True)
SMISMEMBER = compiled(smismember, True)
SCARD = compiled(scard, True)
SMEMBERS = compiled(smembers)
SPOP = compiled(spop)
SRANDMEMBER = compiled(srandmember)
