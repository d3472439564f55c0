"""The commands that a connection on a cluster starts straight from its parser, without the router.

    plain GET, SET, SETEX       go to the replicas (routing/pipeline/pipeline.pyx); in a whole database
                                those that write join a batch
    HGET, HMGET, HGETALL        of a small hash are read like a GET (hash_reads.pyx)
    one key, and not blind      join a batch for their leader (routing/pipeline/batches.pyx); reads only if
                                the connection has a batch open
    scripts with keys           the same

They follow the rules of hot.pyx. Whatever is unusual about a command or its client is left to the router.
"""

from cluster.placement.keys cimport KEY_BYTES_MAX, WHOLE, key_slot
from libc.stdint cimport int64_t, uint8_t, uint64_t
from posix.strings cimport strncasecmp
from resp_kv.commands.row cimport BLIND, ONE_KEY, PLAIN_GET, PLAIN_SET, READS_FIELDS, SCRIPT
from resp_kv.commands.call cimport DONE, MUST_WAIT
from resp_kv.dispatch.connection cimport USE_HANDLER, Connection
from resp_kv.dispatch.hash_reads cimport read_hash
from resp_kv.dispatch.plain cimport plain_value
from resp_kv.dispatch.session cimport WAIT_REPLICAS, WAIT_ROOM
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.resp.parser cimport Arg
from resp_kv.routing.execute.command_keys cimport are_together
from resp_kv.routing.pipeline.batches cimport Words, enqueue_words
from resp_kv.routing.pipeline.pipeline cimport BEGUN, HELD_BACK, check_slot, first_of, slot_in, stored_bytes


cdef int start_at_replicas(object connection, Command row) except -1:
    """Return DONE if the command has its reply or a PendingReply, MUST_WAIT if the connection now waits, or
    USE_HANDLER. Raises CommandError, StoreError, BadLevel, but only if it has no PendingReply."""
    cdef Connection c = <Connection>connection
    cdef Py_ssize_t owed = c.replies.count
    try:
        return start(c, row)
    except Exception as error:
        if c.replies.count == owed:
            raise
        c.pipeline.fail_newest(error)
        return DONE


cdef inline int start(Connection c, Command row) except -1:
    cdef Arg* v = c.argv
    cdef Arg* value
    cdef int64_t deadline_ms
    cdef int outcome
    if c.pipeline is None or (c.watched and not row.is_write):
        return USE_HANDLER
    if row.route == ONE_KEY:
        if c.pipeline.checked_slots and c.keyspace.database == 0:
            check_slot(c.pipeline, key_slot(<const uint8_t*>v[1].text, v[1].size), row.is_write)
        c.reads_one_replica = c.readonly and may_read_one_replica(c)
    if row.traits & READS_FIELDS and read_hash(c, row) == DONE:
        return DONE
    if not row.plain:
        return USE_HANDLER if row.traits & BLIND else join_batch(c, row)
    if c.pipeline.is_serial(row.plain == PLAIN_GET):
        return USE_HANDLER
    if row.plain == PLAIN_GET:
        if c.argc != 2 or v[1].size > KEY_BYTES_MAX:
            return USE_HANDLER
        outcome = c.pipeline.get(c.keyspace, v[1].text, v[1].size, c.reads_one_replica, c.reply)
    else:
        value = plain_value(v, c.argc, <int64_t>c.keyspace.shared.clock.now_ms, &deadline_ms)
        if value == NULL:
            return join_batch(c, row) if row.plain == PLAIN_SET and has_nx(v, c.argc) else USE_HANDLER
        if c.keyspace.database >= WHOLE and goes_through_log(c):
            return join_batch(c, row)
        if not c.traffic.has_room(c.keyspace.shared.store):
            return wait(c, WAIT_ROOM)
        outcome = c.pipeline.set(c.keyspace.database, v[1].text, v[1].size, value.text, value.size,
                                 <uint64_t>deadline_ms)
    if outcome == HELD_BACK:
        return wait(c, WAIT_REPLICAS)
    return DONE if outcome == BEGUN else USE_HANDLER


cdef bint may_read_one_replica(Connection c) except -1:
    """Return whether READONLY applies to the first key of a command. It does not at the key's master."""
    if c.on_cluster_port or c.argv[1].size > KEY_BYTES_MAX:
        return False
    stored = stored_bytes(c.keyspace.database, c.argv[1].text, c.argv[1].size)
    return not c.pipeline.own_slots[slot_in(stored)]


cdef bint goes_through_log(Connection c) except -1:
    """Return whether a plain SET of the connection's whole database is an entry of the commit log."""
    cdef bytes stored = stored_bytes(c.keyspace.database, b"", 0)
    return c.pipeline.coordinator.roster.orders_plain_writes(stored, c.pipeline.write_level)


cdef int join_batch(Connection c, Command row) except -1:
    if (not (row.is_write or c.pipeline.gathering) or c.gated or c.cold or c.pipeline.is_serial(True)
            or c.pipeline.is_serial(False) or row.handler is None):
        return USE_HANDLER
    keys = stored_keys(c, row)
    if keys is None or (not row.is_write and c.pipeline.open_batch(first_of(keys)) is None):
        return USE_HANDLER
    if row.route != ONE_KEY:
        if c.keyspace.database == 0:
            check_slot(c.pipeline, slot_in(first_of(keys)), row.is_write)
        c.reads_one_replica = (c.readonly and not c.on_cluster_port
                               and not c.pipeline.own_slots[slot_in(first_of(keys))])
    if row.is_write:
        if not c.traffic.has_room(c.keyspace.shared.store):
            return wait(c, WAIT_ROOM)
        c.pipeline.note_write(first_of(keys), c.pipeline.write_level)
    cdef Words words = Words(c.argv, c.argc, c.db, 3 if c.out.resp3 else 2, c.reads_one_replica)
    return DONE if enqueue_words(c.pipeline, row, &words, keys) else wait(c, WAIT_REPLICAS)


cdef object stored_keys(Connection c, Command row):
    """Return the stored key of a command, or a list of several that lie together, or else None. A script
    in a whole database reserves all of that, so its first key is enough."""
    cdef int64_t count = 1, first = 1 if row.route == ONE_KEY else 3, i
    if row.route != ONE_KEY and not (row.route == SCRIPT and parse_integer(
            c.argv[2].text, c.argv[2].size, &count) and 0 < count <= c.argc - first):
        return None
    for i in range(first, first + count):
        if c.argv[i].size > KEY_BYTES_MAX:
            return None
    if count == 1 or c.keyspace.database >= WHOLE:
        return stored_bytes(c.keyspace.database, c.argv[first].text, c.argv[first].size)
    keys = [stored_bytes(c.keyspace.database, c.argv[i].text, c.argv[i].size)
            for i in range(first, first + count)]
    return keys if are_together(keys) else None


cdef bint has_nx(const Arg* v, Py_ssize_t count) noexcept:
    """Return whether the first or the last option of a SET is NX, so that it is certainly not blind."""
    return v[0].size == 3 and count > 3 and (is_nx(&v[3]) or (count == 6 and is_nx(&v[5])))


cdef inline bint is_nx(const Arg* word) noexcept:
    return word.size == 2 and strncasecmp(word.text, b"nx", 2) == 0


cdef inline int wait(Connection c, int reason) except -1:
    c.wait(reason)
    return MUST_WAIT
