"""A transaction that only reads, which the client's node answers alone.

Where read leases cover all its keys, each command could be answered here without MULTI, and would be
linearizable. Nothing is stored while they run, so they could be repeated in any order with the same replies.
All of them therefore take effect at one instant, whatever the slots of their keys are.

If any key is not covered, or is held, unsettled or not in memory, the transaction takes its usual route.
So does one that might be refused there, or that anybody observes.
"""

from cluster.bus.roster cimport Roster
from cluster.placement.keys cimport SLOTS, WHOLE, key_slot
from cluster.storage.database cimport Database
from cluster.storage.shared cimport Lookups
from cluster.storage.store cimport PREFETCH_MAX
from libc.stdint cimport uint8_t, uint64_t
from resp_kv.commands.call cimport DONE, SHORT_REPLY_BYTES
from resp_kv.commands.connections.queue cimport Transaction
from resp_kv.commands.messages.report cimport TIMED_NS_MIN
from resp_kv.commands.row cimport ONE_KEY, SCATTER, Command
from resp_kv.dispatch.lookahead cimport prefetch_keys
from resp_kv.node.traffic cimport WRITES_OBSERVED, monotonic_ns
from resp_kv.resp.parser cimport Arg, Parser
from resp_kv.routing.execute.job cimport may_have_effects
from resp_kv.routing.pipeline.pipeline cimport Pipeline, check_slot
from resp_kv.routing.transactions cimport check_rights, count_queued

from cluster.branches import reached
from cluster.quorum import levels
from resp_kv.commands.connections.transactions import WATCH_REFUSED, end
from resp_kv.commands.messages import report
from resp_kv.dispatch.resolving import EXPECTED_ERRORS
from resp_kv.errors import CommandError
from resp_kv.resp.sizes import is_short

cdef int QUORUM = levels.QUORUM, LOCAL_QUORUM = levels.LOCAL_QUORUM
cdef Py_ssize_t QUEUED_BYTES_MAX = 256 << 10       # below every limit of a transaction across slots
cdef int SEVERAL_SLOTS = SLOTS
cdef Parser words = Parser()


cdef bint exec_under_leases(Connection c, router) except -1:
    """Return whether this node has written the reply of an EXEC, and ended its transaction. Otherwise nothing
    is done. Raises CommandError if the client may no longer run the commands, or is redirected."""
    cdef Transaction transaction = c.current_transaction
    cdef int slot
    if transaction is None or c.keyspace.database >= WHOLE or not (
            only_reads_keys(transaction) and may_read_alone(c)):
        return False
    try:
        if c.restricted:
            check_rights(c, transaction.commands)
        if not run_all(c, transaction.commands):
            return False
        if (slot := only_slot(transaction.commands)) == SEVERAL_SLOTS:
            reached("a transaction across slots is read under leases")
            router.across.counts["transactions"] += 1
        elif c.keyspace.database == 0:
            check_slot(<Pipeline>c.pipeline, slot, True)
    except CommandError:
        end(c)
        raise
    count_queued(c, transaction.commands)
    end(c)
    return True


cdef bint only_reads_keys(Transaction transaction) except -1:
    """Return whether each command reads one key, or divides by key, so that no slot can refuse it."""
    cdef Command row
    if transaction.writes or transaction.broken or not transaction.has_only_keys or (
            transaction.spool is not None or not 0 < transaction.bytes <= QUEUED_BYTES_MAX):
        return False
    for row, _ in transaction.commands:
        if row.route not in (ONE_KEY, SCATTER) or row.handler is None or (
                row.at_coordinator or row.is_generator or may_have_effects(row)):
            return False
    return True


cdef bint may_read_alone(Connection c) except -1:
    """Return whether a connection's reads of a spread database are linearizable without a leader. A node that
    lacks some partitions would mostly ask for leases in vain."""
    cdef Pipeline pipeline = <Pipeline>c.pipeline
    cdef Roster roster = pipeline.coordinator.roster
    cdef int level = pipeline.read_level
    if c.replies.count or c.watched or c.watched is WATCH_REFUSED or c.tracked or (
            c.traffic.observed > <int>WRITES_OBSERVED or c.on_cluster_port):
        return False
    if pipeline.checked_slots and pipeline.redirection.order is not None:      # it might overtake a MOVED one
        return False
    return (roster.reads_all and level == pipeline.write_level and level in (QUORUM, LOCAL_QUORUM)
            and roster.has_one_log(roster.plans[0], level))


cdef bint run_all(Connection c, list queued) except -1:
    """Write the replies, and return whether all are there. If not, they leave no trace.

    The commands behind one that has failed run, too, since their reads make the node ask for leases."""
    cdef Pipeline pipeline = <Pipeline>c.pipeline
    cdef Database own = c.keyspace
    cdef Arg* argv = c.argv
    cdef Py_ssize_t argc = c.argc, start = c.reply.size, answered = 0, at
    cdef Lookups lookups = own.shared.lookups, cache_lookups = own.shared.cache_lookups
    pipeline.leased.open(own.database, QUORUM, c.traffic.steady_ms)
    c.keyspace = pipeline.leased
    c.reply.header(c"*", len(queued))
    try:
        for at, (row, args) in enumerate(queued):
            if at % PREFETCH_MAX == 0:
                prefetch(c, queued, at)
            is_answered = run_timed(c, row, args)
            if c.reply.size - start > SHORT_REPLY_BYTES:
                break
            answered += is_answered
    finally:
        c.keyspace, c.argv, c.argc = own, argv, argc
        words.restart()
        words.release()
        if answered < len(queued):
            c.reply.truncate(start)
            own.shared.lookups, own.shared.cache_lookups = lookups, cache_lookups
    if answered < len(queued):
        return False
    for _ in range(answered):
        pipeline.count_lease_read()
    return True


cdef bint run_timed(Connection c, Command row, list args) except -1:
    """As in a job, only a long time counts for the statistics and the slow log."""
    cdef uint64_t began_ns = monotonic_ns()
    cdef bint is_answered = run_one(c, row, args)
    cdef uint64_t nsec = monotonic_ns() - began_ns
    if is_answered and nsec >= TIMED_NS_MIN and report.REPORTS_TIMES:
        c.node.note_time_at_leader(row, nsec, args, c)
        c.node.note_slow_at_leader(row, nsec // 1000, args, c)
    return is_answered


cdef bint run_one(Connection c, Command row, list args) except -1:
    """Return whether a command has written its reply. Errors are left to the usual route."""
    cdef bytes word
    try:
        if row.body == NULL:
            reply = row.handler(c, args)
            if not is_short(reply):
                return False
            c.reply.encode(reply)
            return True
        words.restart()
        for word in args:
            words.add(word, len(word))
        c.argv, c.argc = words.argv, words.argc
        return row.body(c) == DONE
    except EXPECTED_ERRORS:
        return False


cdef int prefetch(Connection c, list queued, Py_ssize_t first) except -1:
    cdef Arg[PREFETCH_MAX] keys
    cdef Py_ssize_t count = min(len(queued) - first, <Py_ssize_t>PREFETCH_MAX), at
    cdef bytes key
    for at in range(count):
        key = queued[first + at][1][1]
        keys[at].text, keys[at].size = key, len(key)
    prefetch_keys(c, keys, count)
    return 0


cdef int only_slot(list queued) except -1:
    cdef Command row
    cdef bytes key = queued[0][1][1]
    cdef int slot = key_slot(<const uint8_t*><char*>key, len(key))
    for row, args in queued:
        for key in args[1:2] if row.route == ONE_KEY else row.keys_of(args):
            if key_slot(<const uint8_t*><char*>key, len(key)) != slot:
                return SEVERAL_SLOTS
    return slot
