"""The compiled commands on lists. Their rows are in lists.py and moving.py.

`pop_values` and `move_value` also serve LMPOP and the blocking commands.
"""

from cluster.storage.database cimport Database
from cluster.storage.handles cimport Element, ListHandle, open_list
from libc.stdint cimport int64_t
from resp_kv.commands.call cimport (
    DONE, Call, ReplyBudget, charge, compiled, count_lookups, integer_at, is_option, new_budget, word)
from resp_kv.commands.ordered cimport clamp_range, count_at, write_bytes, write_text

from cluster.errors import WrongType
from cluster.storage.limits import check_collection_key
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import NULL_ARRAY


cdef inline ListHandle list_at(Call call, Py_ssize_t index):
    return open_list(call.keyspace, call.argv[index].text, call.argv[index].size)


cdef ListHandle list_to_read(Call call):
    """A key of another type counts as a hit."""
    try:
        return list_at(call, 1)
    except WrongType:
        count_lookups(call, 1, 1)
        raise


# -- pushing and popping -----------------------------------------------------------------------------

cdef int push(Call call, bint left, bint only_if_there) except -1:
    cdef ListHandle handle = list_at(call, 1)
    cdef Py_ssize_t i, length = handle.length()
    if length or not only_if_there:
        for i in range(2, call.argc):
            call.keyspace.check_pair(call.argv[1].size, call.argv[i].size)
        for i in range(2, call.argc):
            handle.push(word(call, i), left)
        handle.keep()
        length += call.argc - 2
    call.reply.integer(length)
    return DONE


cdef int lpush(Call call) except -1:
    return push(call, True, False)


cdef int rpush(Call call) except -1:
    return push(call, False, False)


cdef int lpushx(Call call) except -1:
    return push(call, True, True)


cdef int rpushx(Call call) except -1:
    return push(call, False, True)


cdef int pop(Call call, bint left) except -1:
    if call.argc > 3:
        raise CommandError(f"ERR wrong number of arguments for '{'lpop' if left else 'rpop'}' command")
    cdef int64_t count = count_at(call, 2) if call.argc == 3 else 1
    cdef ListHandle handle = list_at(call, 1)
    if call.argc == 3:
        call.reply.encode(take(handle, count, left) if handle.length() else NULL_ARRAY)
        return DONE
    cdef bytes value = handle.pop(left)
    handle.keep()
    write_bytes(call.reply, value)
    return DONE


cdef list take(ListHandle handle, int64_t count, bint left):
    cdef list values = []
    while len(values) < count and (value := handle.pop(left)) is not None:
        values.append(value)
    handle.keep()
    return values


def pop_values(Database keyspace not None, bytes key not None, int64_t count, bint left):
    """Remove up to `count` values at an end of a list, and return them in that order."""
    return take(open_list(keyspace, key, len(key)), count, left)


cdef int lpop(Call call) except -1:
    return pop(call, True)


cdef int rpop(Call call) except -1:
    return pop(call, False)


cpdef bytes move_value(Database keyspace, bytes source, bytes target, bint from_left, bint to_left):
    """Move a value from one list to another, or round a single one. Return it, or None if there is none."""
    keyspace.need((source, target))
    cdef ListHandle giving = open_list(keyspace, source, len(source)), taking = giving
    giving.detach()
    cdef Py_ssize_t length = giving.length()
    if not length:
        return None
    if source != target:
        taking = open_list(keyspace, target, len(target))
        taking.detach()
    cdef Element element = giving.at(0 if from_left else length - 1)
    check_collection_key(len(target))
    keyspace.check_pair(len(target), element.value.end - element.value.at)
    cdef bytes value = giving.pop(from_left)
    taking.push(value, to_left)
    if taking is not giving:
        taking.keep()
    giving.keep()
    return value


cdef bint is_left_at(Call call, Py_ssize_t index) except -1:
    if not is_option(call, index, b"left") and not is_option(call, index, b"right"):
        raise SyntaxFault()
    return is_option(call, index, b"left")


cdef int lmove(Call call) except -1:
    write_bytes(call.reply, move_value(call.keyspace, word(call, 1), word(call, 2), is_left_at(call, 3),
                                       is_left_at(call, 4)))
    return DONE


cdef int rpoplpush(Call call) except -1:
    write_bytes(call.reply, move_value(call.keyspace, word(call, 1), word(call, 2), False, True))
    return DONE


# -- by index ----------------------------------------------------------------------------------------

cdef int llen(Call call) except -1:
    cdef ListHandle handle = list_to_read(call)
    call.reply.integer(handle.length())
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int lindex(Call call) except -1:
    cdef ListHandle handle = list_to_read(call)
    cdef Py_ssize_t length = handle.length()
    cdef int64_t index = integer_at(call, 2) if length else 0
    if index < 0:
        index += length
    if 0 <= index < length:
        write_text(call.reply, handle.at(index).value)
    else:
        call.reply.null()
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int lrange(Call call) except -1:
    cdef int64_t start = integer_at(call, 2), stop = integer_at(call, 3), index
    cdef ListHandle handle = list_to_read(call)
    cdef ReplyBudget budget = new_budget()
    cdef Element element
    cdef Py_ssize_t count = clamp_range(&start, stop, handle.length())
    handle.expect(count)
    call.reply.header(c"*", count)
    for index in range(start, start + count):
        element = handle.at(index)
        charge(call, &budget, element.value.end - element.value.at)
        write_text(call.reply, element.value)
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int ltrim(Call call) except -1:
    cdef int64_t start = integer_at(call, 2), stop = integer_at(call, 3)
    cdef ListHandle handle = list_at(call, 1)
    cdef Py_ssize_t length = handle.length()
    cdef Py_ssize_t kept = clamp_range(&start, stop, length)
    handle.cut(length - start - kept, False)
    handle.cut(start, True)
    handle.keep()
    call.reply.ok()
    return DONE


LPUSH = compiled(lpush)
RPUSH = compiled(rpush)
LPUSHX = compiled(lpushx)
RPUSHX = compiled(rpushx)
LPOP = compiled(lpop)
RPOP = compiled(rpop)
LMOVE = compiled(lmove)
RPOPLPUSH = compiled(rpoplpush)
LLEN = compiled(llen, True)
LINDEX = compiled(lindex, True)
LRANGE = compiled(lrange, True)
LTRIM = compiled(ltrim)
