"""HGET, HMGET and HGETALL of a small hash on a cluster, answered from the bytes of its record.

The record is this node's own where it answers reads alone, else that of a quorum. Any other record, such as
that of a large hash, of one with field deadlines or of another type, is left to the general handlers.
"""

from cluster.bus.results cimport SUCCESS
from cluster.placement.keys cimport KEY_BYTES_MAX
from cluster.requests.request cimport Request, Sink, lend
from cluster.storage.store cimport ABSENT, FOUND, PENDING
from cluster.versions.fields cimport Input, same_text
from cluster.versions.head cimport is_head, is_spread
from cluster.versions.opened cimport Item, Opened, covers, open_head, take_item
from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint64_t
from resp_kv.commands.call cimport DONE
from resp_kv.dispatch.connection cimport USE_HANDLER
from resp_kv.resp.parser cimport Arg
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.routing.execute.job cimport Job, make_job
from resp_kv.routing.pipeline.pipeline cimport PendingReply, Pipeline, stored_bytes

from cluster.errors import StoreError
from cluster.versions.fields import Malformed

cdef enum:
    ITEMS_MAX = 256                # the removed ones included
    FIELDS_MAX = 16                # that a command names
    RECORD_BYTES_MAX = 32 << 10    # so no reply comes near the least max-reply-bytes

cdef enum Form:
    HGET, HMGET, HGETALL

cdef struct Fields:
    Py_ssize_t count
    Input[ITEMS_MAX] names, values


cdef int read_hash(Connection c, Command row) except -1:
    """Return DONE if the command has its reply or a PendingReply, else USE_HANDLER."""
    cdef Pipeline pipeline = c.pipeline
    cdef Row record
    if c.argv[1].size > KEY_BYTES_MAX or c.argc > 2 + FIELDS_MAX or pipeline.is_serial(True):
        return USE_HANDLER
    cdef int found = pipeline.look(c.keyspace, c.argv[1].text, c.argv[1].size, c.reads_one_replica, &record)
    if found == PENDING:
        return USE_HANDLER if pipeline.gathering or pipeline.is_serial(False) else ask_quorum(c, row)
    if not write_reply(pipeline, c.reply, form_of(row), c.argv + 2, c.argc - 2,
                       &record if found == FOUND else NULL):
        return USE_HANDLER
    pipeline.count_lease_read()
    return DONE


cdef int ask_quorum(Connection c, Command row) except -1:
    """Only a key that looks like a small hash here is read this way, since any other is read twice."""
    cdef Pipeline pipeline = c.pipeline
    cdef bytes stored = stored_bytes(c.keyspace.database, c.argv[1].text, c.argv[1].size)
    cdef Row own
    cdef int found = PENDING
    try:
        if pipeline.coordinator.roster.plan_of(stored).mine >= 0:
            found = pipeline.coordinator.replica.read(stored, len(stored), &own)
    except StoreError:
        return USE_HANDLER
    if found != ABSENT and not (found == FOUND and is_head(&own) and not is_spread(&own)):
        return USE_HANDLER
    cdef QuorumRead read = QuorumRead.__new__(QuorumRead)
    read.pending = pipeline.reserve_read(stored)
    if read.pending is None:
        return USE_HANDLER
    cdef Job job = make_job(row, c.arguments(), c.db, 3 if c.out.resp3 else 2, c,
                            pipeline.levels(c.reads_one_replica))
    read.job = job
    pipeline.coordinator.read(stored, job.levels.read, job.levels.read_timeout_ms, read, job.levels.flags)
    return DONE


cdef class QuorumRead(Sink):
    """A read that waits for its replicas. Its `job` runs only if their record is not that of a small hash."""

    cdef PendingReply pending
    cdef Job job

    cdef int done(self, Request request) except -1:
        cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
        cdef Py_ssize_t count = len(self.job.args) - 2, i
        cdef Arg[FIELDS_MAX] names
        cdef Row record
        if request.result != SUCCESS:
            self.pending.resolve(None, request.text)
            return 0
        for i in range(count):
            names[i] = Arg(<bytes>self.job.args[2 + i], len(self.job.args[2 + i]))
        if request.found:
            lend(request, &record)
        out.resp3 = self.job.resp == 3
        if write_reply(self.pending.pipeline, out, form_of(self.job.row), names, count,
                       &record if request.found else NULL):
            self.pending.resolve(out.start[:out.size])
        else:
            self.job.home.node.router.run(self.job, (<object>self.pending).resolve)
        return 0


cdef Form form_of(Command row) except *:
    return HGETALL if row.arity == 2 else HGET if row.arity == 3 else HMGET


cdef bint write_reply(Pipeline pipeline, ReplyBuffer out, Form form, const Arg* names, Py_ssize_t count,
                      const Row* record) except -1:
    """Write the reply from a key's record, NULL if it has none. Return False instead if the record is not
    that of a small hash."""
    cdef Fields fields
    cdef Py_ssize_t i
    fields.count = 0
    if record != NULL and not record.tombstone and not take_fields(
            record, pipeline.coordinator.clock.now_ms, &fields):
        return False
    pipeline.count_read(fields.count != 0)
    if form == HGETALL:
        out.header(c"%" if out.resp3 else c"*", fields.count if out.resp3 else 2 * fields.count)
        for i in range(fields.count):
            write_text(out, fields.names[i])
            write_text(out, fields.values[i])
    elif form == HMGET:
        out.header(c"*", count)
    for i in range(count):
        write_field(out, &fields, &names[i])
    return True


cdef bint take_fields(const Row* record, uint64_t now_ms, Fields* out) except -1:
    """Find the fields of a hash that has not expired and has them all in its head, or return False."""
    cdef Opened head
    cdef Item item
    try:
        if (not is_head(record) or record.value_bytes > RECORD_BYTES_MAX or not open_head(record, &head)
                or head.tag != c"h" or head.level or head.size > ITEMS_MAX or 0 < head.deadline_ms <= now_ms):
            return False
        while head.size:
            take_item(&head, &item)
            if not item.gone and not covers(&head.cover, item.dot):
                out.names[out.count], out.values[out.count] = item.subkey, item.value
                out.count += 1
    except Malformed:
        return False
    return head.items.at == head.items.end


cdef int write_field(ReplyBuffer out, const Fields* fields, const Arg* name) except -1:
    cdef Input wanted = Input(<const uint8_t*>name.text, <const uint8_t*>name.text + name.size)
    cdef Py_ssize_t i
    for i in range(fields.count):
        if same_text(fields.names[i], wanted):
            return write_text(out, fields.values[i])
    return out.null()


cdef inline int write_text(ReplyBuffer out, Input text) except -1:
    return out.bulk(<const char*>text.at, text.end - text.at)
