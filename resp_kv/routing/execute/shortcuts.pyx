"""Compiled forms of the commands that counters, locks, sessions and job queues send to a leader.

They are to a cluster what dispatch/hot.pyx is to a single node. Each takes the plain form of its command, and
returns NotImplemented, before it has written anything, for every other form and for every error of syntax.
The general handlers stay complete.
"""

from cluster.atomic.view cimport View
from cluster.storage.keyspace cimport Keyspace
from cluster.storage.shared cimport Shared
from cluster.versions.head cimport Item, cover_at, is_covered, items_in, live_items
from cluster.versions.joining cimport change
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State, live
from cluster.versions.summary cimport may_have_summary
from libc.stdint cimport INT64_MAX, INT64_MIN, int64_t, uint8_t
from resp_kv.resp.numbers cimport parse_integer, write_number
from resp_kv.routing.execute cimport item_shortcuts

from resp_kv.commands import load
from resp_kv.resp.values import OK

cdef enum Shortcut:
    NONE, HSET, HMSET, HINCRBY, HGET, HMGET, HGETALL, COUNT, REMOVE

cdef dict by_handler = {load()[name].handler: shortcut for name, shortcut in {
    b"hset": HSET, b"hmset": HMSET,
    b"hincrby": HINCRBY, b"hget": HGET, b"hmget": HMGET, b"hgetall": HGETALL,
    # Only for a key that is not there:
    b"hlen": COUNT, b"scard": COUNT, b"hdel": REMOVE, b"srem": REMOVE}.items()}


cpdef object run_shortcut(KeyspaceView keyspace, Command row, list args, node):
    """Return the reply of a command whose arity fits, or NotImplemented. Raises NeedsDisk, StoreError."""
    cdef int shortcut = by_handler.get(row.handler, NONE)
    if shortcut == NONE:
        return NotImplemented
    cdef Py_ssize_t looked_at = len(keyspace.view.valued)
    reply = reply_of(keyspace, shortcut, args, node)
    if reply is NotImplemented and len(keyspace.view.valued) > looked_at:
        keyspace.view.valued.popitem()     # the handler may refuse the command without a look at its key
    return reply


cdef object reply_of(KeyspaceView keyspace, int shortcut, list args, node):
    if shortcut == HSET or shortcut == HMSET:
        reply = set_fields(keyspace, args)
        return reply if shortcut == HSET or reply is NotImplemented else OK
    if shortcut == HINCRBY:
        return add_to_field(keyspace, args)
    return read(keyspace, shortcut, args)


cdef object read(KeyspaceView keyspace, int shortcut, list args):
    """Hits and misses are counted as commands/lookups.pyx does for the general handlers."""
    cdef Shared shared = (<Keyspace?>keyspace.local).shared
    cdef bytes stored = keyspace.stored(args[1])
    cdef State state = keyspace.view.state(stored)
    cdef Sibling shown = live(state, keyspace.view.clock.now_ms)
    reply = reply_from(keyspace.view, stored, state, shown, shortcut, args)
    if reply is not NotImplemented and shortcut != REMOVE:
        shared.misses += shown is None
        shared.hits += shown is not None
    return reply


cdef object reply_from(View view, bytes stored, State state, Sibling shown, int shortcut, list args):
    if shortcut == COUNT or shortcut == REMOVE:
        return 0 if shown is None else NotImplemented
    if not is_small(state, view, c"h"):
        return NotImplemented
    if shortcut == HGETALL:
        return {} if shown is None else live_items(state.head, view.clock.now_ms)
    if shortcut == HGET:
        return field_in(state, view, args[2])
    return [field_in(state, view, field) for field in args[2:]]


cdef object set_fields(KeyspaceView keyspace, list args):
    cdef View view = keyspace.view
    cdef bytes key = args[1], stored = keyspace.stored(key), field, value
    cdef State state = view.state(stored)
    cdef dict changes = {}
    cdef Py_ssize_t at, added = 0
    if len(args) % 2:
        return NotImplemented
    if not is_small(state, view, c"h"):
        return item_shortcuts.set_fields(keyspace, args)
    for at in range(2, len(args), 2):
        field, value = args[at], args[at + 1]
        if len(key) + len(field) + len(value) > view.pair_bytes_max:
            return NotImplemented
        added += field not in changes and field_in(state, view, field) is None
        changes[field] = value
    view.write_head(stored, state, change(state.head, c"h", changes, view.clock.now_ms,
                                          view.stamp_above(state), view.actor))
    return added


cdef object add_to_field(KeyspaceView keyspace, list args):
    cdef View view = keyspace.view
    cdef bytes key = args[1], field = args[2], stored = keyspace.stored(key)
    cdef int64_t step, number = 0
    cdef char[24] digits
    if not parse_integer(args[3], len(args[3]), &step):
        return NotImplemented
    cdef State state = view.state(stored)
    if not is_small(state, view, c"h"):
        return NotImplemented
    cdef bytes value = field_in(state, view, field)
    if (value is not None and not parse_integer(value, len(value), &number)) or overflows(number, step):
        return NotImplemented
    value = digits[:write_number(digits, number + step)]
    if len(key) + len(field) + len(value) > view.pair_bytes_max:
        return NotImplemented
    view.write_head(stored, state, change(state.head, c"h", {field: value}, view.clock.now_ms,
                                          view.stamp_above(state), view.actor, (field,)))
    return number + step


cdef bint is_small(State state, View view, uint8_t tag) except -1:
    """Return whether a key is missing, or a small collection of this type without field deadlines."""
    if state.head is not None and (state.head.spread or may_have_summary(state.head)):
        return False
    return live(state, view.clock.now_ms) is None or (state.head is not None and state.head.tag == tag)


cdef bytes field_in(State state, View view, bytes field):
    """Return the value of a field or member of a key that `is_small`, or None."""
    if live(state, view.clock.now_ms) is None:
        return None
    cdef Item item = items_in(state.head).get(field)
    if item is None or item.gone or is_covered(cover_at(state.head, view.clock.now_ms), item.hlc, item.actor):
        return None
    return item.value


cdef inline bint overflows(int64_t number, int64_t step) noexcept:
    return (step > 0 and number > INT64_MAX - step) or (step < 0 and number < INT64_MIN - step)
