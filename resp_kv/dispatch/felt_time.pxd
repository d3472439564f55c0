"""A connection's part in timing its commands as their client feels them, for the slow log.

A command's time begins when it is its turn in its connection. It does not count the wait for the client's
earlier commands, which have their own entries, nor a wait that the client has asked for, as with BLPOP.
"""

from cluster.bus.deadline cimport WAITS_KEPT, Waits
from cluster.bus.waits cimport (
    FOR_DISK_READ, FOR_EVICTION, FOR_FLUSH, FOR_PAUSE, FOR_REPLICA, FOR_THROTTLE, THIS_NODE, add_wait,
    awaited_in, ending_waits, inherit, ms_in, subject_of)
from libc.stdint cimport int64_t, uint8_t, uint64_t
from libc.string cimport memset
from resp_kv.commands.connections.queue cimport Transaction
from resp_kv.commands.row cimport BLOCKING, EXEC, Command
from resp_kv.dispatch.connection cimport Connection
from resp_kv.dispatch.dispatcher cimport TIMED_BY_REPLY
from resp_kv.dispatch.session cimport WAIT_DISK, WAIT_LARGE, WAIT_PAUSE, WAIT_REPLICAS, WAIT_ROOM
from resp_kv.dispatch.unsent cimport UnsentCommands, wants
from resp_kv.node.slow_calls cimport SlowCalls, is_slow, name_of, waited_usec


cdef inline int end_command(Connection c, Command row, list args, uint64_t run_usec) except -1:
    """A command has run, or has left for its replicas. Without `args`, its words are in the parser."""
    cdef uint64_t usec = run_usec + waited_usec(&c.waits) if c.waits.longest[0] else run_usec
    cdef int64_t entry_id = -1
    cdef int level = 0
    if c.pipeline is not None:
        level = c.dispatcher.pass_on_timing(c, row, args, usec)
        if level == TIMED_BY_REPLY:
            return forget_waits(c)
    if is_slow(c.traffic, usec):
        entry_id = note_slow_here(c, row, args, run_usec, level)
        if row.route == EXEC:              # its commands may have the entries
            run_usec = 0
            forget_waits(c)
    if (<SlowCalls>c.slow_calls).unsent is not None and (
            (entry_id >= 0 or row.route == BLOCKING) if c.traffic.replicated
            else wants(<UnsentCommands>(<SlowCalls>c.slow_calls).unsent, c, c.wrote, c.may_show_unsynced)):
        (<UnsentCommands>(<SlowCalls>c.slow_calls).unsent).keep(
            c, row, args, run_usec, &c.waits, level, entry_id)
    return forget_waits(c)


cdef inline int64_t note_slow_here(Connection c, Command row, list args, uint64_t run_usec,
                                   int level) except -2:
    """Return the id of the command's entry, or -1 if it gets none."""
    cdef SlowCalls calls = <SlowCalls>c.slow_calls
    if not is_slow(c.traffic, run_usec) and not calls.admits(
            name_of(row), &c.waits, run_usec + waited_usec(&c.waits), c.node.monotonic_ms):
        return -1
    cdef int64_t entry_id = c.node.slowlog.next_id
    if not (row.first_key or row.movable_keys or row.route == EXEC):
        level = 0
    calls.note_local(c, row, c.arguments() if args is None else args, run_usec, c.waits, level)
    return entry_id if c.node.slowlog.next_id != entry_id else -1


cdef inline list first_key_of(Transaction transaction):
    """Return a list of the first key among the commands that a transaction has in memory, or an empty one."""
    cdef Command row
    cdef list keys
    for row, args in transaction.commands:
        keys = row.keys_of(args)
        if keys:
            return keys[:1]
    return []


# -- its waits ------------------------------------------------------------------------------------

cdef inline int begin_timed_wait(Connection c) except -1:
    """The connection has begun to wait. Cold reads keep their own time."""
    if c.waiting == WAIT_DISK and not c.cold:
        await_cause(c, FOR_DISK_READ)
    elif c.waiting == WAIT_ROOM and lacks_quota(c):
        await_cause(c, FOR_EVICTION)
    elif c.waiting == WAIT_ROOM:
        await_cause(c, FOR_THROTTLE if c.traffic.slow_links else FOR_FLUSH)
    elif c.waiting == WAIT_LARGE:
        await_cause(c, FOR_THROTTLE)
    elif c.waiting == WAIT_PAUSE:
        await_cause(c, FOR_PAUSE)
    elif c.waiting == WAIT_REPLICAS and c.generator is not None:
        await_cause(c, FOR_REPLICA)
    return 0


cdef inline bint lacks_quota(Connection c) noexcept:
    return c.traffic.quota is not None and c.traffic.quota.has_waiters and (
        c.traffic.quota.is_cache[<uint8_t>c.keyspace.database])


cdef inline int await_cause(Connection c, int awaited) except -1:
    c.waits.awaited = subject_of(awaited, THIS_NODE)
    c.waits.noted_ms = c.node.monotonic_ms
    return 0


cdef inline int end_timed_wait(Connection c, bint inherits) except -1:
    cdef uint64_t gap_ms
    if c.waits.awaited:
        gap_ms = max(<uint64_t>c.node.monotonic_ms, c.waits.noted_ms) - c.waits.noted_ms
        if inherits and ending_waits() != NULL:
            gap_ms = inherit(&c.waits, ending_waits(), gap_ms)
        add_wait(&c.waits, c.waits.awaited, gap_ms)
        c.waits.awaited = 0
    return 0


cdef inline void discount_attempts(Connection c, uint64_t asked_ms) noexcept:
    """Take so much out of the account of a blocking command, or all for 0. What held up its start stays."""
    cdef Waits before = c.waits
    cdef uint64_t ms, left_ms = asked_ms or waited_usec(&before) // 1000
    cdef int at
    forget_waits(c)
    for at in range(WAITS_KEPT):
        ms = 0
        if awaited_in(before.longest[at]) not in (FOR_PAUSE, FOR_THROTTLE, FOR_FLUSH, FOR_EVICTION):
            ms = min(left_ms, ms_in(before.longest[at]))
        add_wait(&c.waits, before.longest[at], ms_in(before.longest[at]) - ms)
        left_ms -= ms


cdef inline int note_cold_wait(Connection c, uint64_t began_ms) except -1:
    c.waits.awaited, c.waits.noted_ms = subject_of(FOR_DISK_READ, THIS_NODE), began_ms
    return end_timed_wait(c, False)


cdef inline int forget_waits(Connection c) noexcept:
    memset(&c.waits, 0, sizeof(c.waits))
    return 0
