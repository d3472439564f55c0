"""Hands a connection's command to the node's KeyCounter (commands/hot_keys/counter.pyx)."""

from resp_kv.commands.hot_keys.counter cimport KeyCounter
from resp_kv.commands.row cimport Command
from resp_kv.dispatch.session cimport Session
from resp_kv.routing.pipeline.counted_replies cimport end_key_use
from resp_kv.routing.pipeline.pipeline cimport PendingReply


cdef inline int count_keys(Session c, Command row, list args, Py_ssize_t request_bytes,
                           Py_ssize_t before) except -1:
    """Count a command that has just written its reply from `before` on, or has reserved a PendingReply."""
    cdef KeyCounter counter = <KeyCounter>c.traffic.key_counter
    cdef Py_ssize_t reply_bytes = max(0, c.reply.size - before)
    cdef PendingReply pending = <PendingReply>c.replies.last if type(c.replies.last) is PendingReply else None
    if reply_bytes or pending is None or pending.key_use is not None:
        return counter.note_answered(c, row, args, request_bytes, c.reply.start + before, reply_bytes)
    pending.key_use = counter.note_started(c, row, args, request_bytes)
    return end_key_use(pending) if pending.done_with else 0
