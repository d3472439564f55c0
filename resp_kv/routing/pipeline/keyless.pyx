"""Commands without keys that stand between the writes of a pipeline, and do not hold up those behind them.

A command that runs at its client's node usually waits until replicas have answered the earlier ones, and the
connection waits with it. Pairs of LPUSH and PUBLISH would so take a round trip and a sync for each pair. The
commands of BETWEEN_WRITES change nothing that later ones depend on, so the connection goes on:

    PING, ECHO                  run at once, and their replies wait in the queue
    PUBLISH, SPUBLISH, TIME     stand in the queue, and run when all earlier replies have been written

So a subscriber that gets a message finds what was written before it. A later write may take effect before
the message leaves, which nobody can tell from a message that is slow to arrive. Only another message could
show it, so a script or transaction that may publish waits while a message stands in the queue. In a whole
database, a message that follows one of those, or a write with a keyspace event, joins its batch instead.
The leader then publishes all of them in order. In a spread database, events keep their order only for each
key.
"""

cimport cython
from cluster.placement.keys cimport WHOLE
from libc.stdint cimport uint64_t
from resp_kv.commands.row cimport BY_SHA, EXEC, SCRIPT
from resp_kv.node.traffic cimport monotonic_ns
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.routing.pipeline.batches cimport enqueue_message
from resp_kv.routing.pipeline.reply_queue cimport Reply

from resp_kv.commands.routes import BETWEEN_WRITES, CONSTANT, PUBLISHING
from resp_kv.commands.scripts.scripts import scripts_of
from resp_kv.errors import CommandError
from resp_kv.routing.pipeline.reply_queue import HERE, STARTED, WAIT

cdef enum:
    COMMAND_BYTES_MAX = 64 << 10       # a longer one waits in its connection's input


@cython.final
@cython.no_gc              # the queue lets go of its replies when they are written or forgotten
cdef class DelayedCommand(Reply):
    """A command that runs when its reply is due. It was counted when it started, and adds its time."""

    cdef Pipeline pipeline
    cdef Command row
    cdef list args

    cdef int write(self, ReplyBuffer out) except -1:
        cdef uint64_t began_ns = monotonic_ns(), nsec
        client = self.pipeline.owner
        self.pipeline.delayed_messages -= self.row.name in PUBLISHING
        if client is None:
            return 0
        out.encode(self.row.handler(client, self.args))
        nsec = monotonic_ns() - began_ns
        self.row.nsec += nsec
        if 0 < self.pipeline.traffic.slow_usec <= <Py_ssize_t>(nsec // 1000):
            client.node.note_slow(self.row, nsec // 1000, self.args, client)
        return 0


cdef object start_behind(Pipeline pipeline, Command row, list args, Py_ssize_t size):
    """Start a command of so many bytes that runs at this node, while earlier replies are owed. Return HERE,
    STARTED or WAIT, as `Router.start` does."""
    if row.name not in BETWEEN_WRITES or size > COMMAND_BYTES_MAX or (
            pipeline.alone and pipeline.exclusive is None):
        return WAIT
    if row.name in CONSTANT:
        return HERE
    client = pipeline.owner
    cdef bint is_message = row.name in PUBLISHING
    pipeline.expect(size)
    if pipeline.replies.count >= pipeline.window or client.node.observers.monitors.clients or (
            is_message and client.subscriptions):
        return WAIT                        # a monitor would see the order, and so would its own subscriber
    if is_message and not pipeline.delayed_messages and enqueue_message(pipeline, args):
        return STARTED
    if is_message and pipeline.traffic.observed and client.keyspace.database >= WHOLE:
        return WAIT
    cdef DelayedCommand delayed = DelayedCommand.__new__(DelayedCommand)
    delayed.pipeline, delayed.row, delayed.args, delayed.done_with = pipeline, row, args, True
    pipeline.delayed_messages += is_message
    pipeline.replies.add(delayed)
    return STARTED


cdef bint may_publish(client, Command row) except -1:
    """Return whether the command that a client starts may publish a message at a leader."""
    cdef Command one
    cdef list commands = []
    if row.route == SCRIPT:
        commands = [(row, client.current_arguments())]
    elif row.route == EXEC and client.transaction is not None:
        commands = client.transaction.queued
    for one, args in commands:
        if one.name in PUBLISHING or (one.route == SCRIPT and may_script_publish(client, one, args)):
            return True
    return False


cdef bint may_script_publish(client, Command row, list args) except -1:
    """A spread database lets scripts overtake each other anyway, and takes the text of one at its word. A
    script that builds the name of the command can so overtake a message there."""
    if client.keyspace.database >= WHOLE or not row.name.startswith("eval"):
        return True
    try:
        text = scripts_of(client.node).find(args[1]).text if row.traits & BY_SHA else b""
    except CommandError:
        return True
    return any([b"publish" in word.lower() for word in (text, *args)])
