"""Where a command starts, once its connection has parsed it and let it pass.

A Dispatcher holds all that a connection does differently on a single node and on a cluster. This class is the
form for a single node, which runs each command at once on its own keyspace. replicated.pyx has the form for a
cluster. All connections of a node share one, so it keeps no state of theirs.
"""

cimport cython
from resp_kv.commands.call cimport MUST_WAIT
from resp_kv.commands.hot_keys.counter cimport KeyCounter
from resp_kv.dispatch.session cimport WAIT_ROOM
from resp_kv.node.meter cimport NO_LEVEL
from resp_kv.routing.execute.command_keys cimport names_one_key

cdef object NEEDS_WORDS, NO_REPLY, WAIT    # the imports fill them, so that no command has to look them up

from cluster.errors import WriteRefused
from resp_kv.dispatch.resolving import aborted
from resp_kv.resp.values import NO_REPLY
from resp_kv.routing.pipeline.reply_queue import NEEDS_WORDS, WAIT

cdef enum:
    DIRECT_BYTES_MAX = 20 << 20        # a longer command always writes through the overlay, which can spill
    RAISED = -1

# Entering a `try` costs 1 % of a GET. Through this type an exception stays pending until it is asked for.
ctypedef int (*Unchecked)(Connection c, Command row, Py_ssize_t before) noexcept


cdef class Dispatcher:
    @cython.nonecheck(False)           # a connection has all its parts, and every command comes here
    cdef object start(self, Connection c, Command row, list args):
        """Start a command, and return its reply value or one of these:

        NO_REPLY      its reply is written already
        STARTED       the same, or its place in the queue of replies is reserved
        WAIT          it has to be run again; for the disk, unless the connection is waiting already
        NEEDS_WORDS   nothing is done, and it has to be started with `args`

        Without `args`, its words are those in the parser, no objects are made for them, and an error becomes
        its reply. With them, the store has room for it, and errors are raised."""
        if args is not None:
            return run_whole(c, row, args) if must_run_whole(c, row) else c.run_here(row, args)
        if row.body == NULL:
            return NEEDS_WORDS
        cdef Py_ssize_t before = c.reply.size
        cdef int outcome = (<Unchecked><void*>run_compiled)(c, row, before)
        if outcome == RAISED:
            return outcome_of_exception(c, row, before)
        return NO_REPLY if outcome == DONE else WAIT

    cdef int check_queued(self, Connection c, Command row, list args) except -1:
        """Raise CommandError if MULTI must not queue a command at this node."""
        return 0

    # -- a connection and its input -----------------------------------------------------------

    def new_pipeline(self, client):
        """Return what keeps track of a connection's commands at replicas, or None if there are none."""
        return None

    cdef int begin_run(self, Connection c, bint is_new_input) except -1:
        """A connection begins to run commands: those that it has just read, or those that have waited."""
        return 0

    cdef bint wants_prefetch(self, Connection c) noexcept:
        """Return whether this node is likely to read the keys of the connection's next commands."""
        return True

    cdef void prefetch(self, Connection c, const Span* keys, int count) noexcept:
        c.keyspace.shared.store.prefetch(keys, count)

    # -- counting a command that has started --------------------------------------------------

    cdef int count_keys(self, Connection c, Command row, list args, Py_ssize_t request_bytes,
                        Py_ssize_t before) except -1:
        """Hand it to the node's KeyCounter. What there is of its reply stands from `before` on."""
        return (<KeyCounter>c.traffic.key_counter).note_answered(
            c, row, args, request_bytes, c.reply.start + before, max(0, c.reply.size - before))

    cdef int measure(self, Connection c, Command row, uint64_t nsec) except -1:
        """Hand it to the node's Meter."""
        return c.meter.of(row, row.number).at(NO_LEVEL).note(nsec, c.error)

    cdef int pass_on_timing(self, Connection c, Command row, list args, uint64_t usec) except -2:
        """Return TIMED_BY_REPLY if its reply is still owed, and goes on timing it for the slow log. Otherwise
        return its consistency level, or 0."""
        return 0


@cython.nonecheck(False)
cdef inline int run_compiled(Connection c, Command row, Py_ssize_t before) except -1:
    if not row.is_write:
        return call_body(c, row, before)
    if not c.traffic.has_room(c.keyspace.shared.store, c.keyspace.database, c.parser.used):
        c.wait(WAIT_ROOM)
        return MUST_WAIT
    c.wrote = True
    return call_whole(c, row, before) if needs_overlay(c, row) else call_body(c, row, before)


cdef object outcome_of_exception(Connection c, Command row, Py_ssize_t before):
    try:
        raise_pending()
    except Exception as error:
        c.reply.truncate(before)
        return c.outcome_of(row, error)


cdef inline int raise_pending() except -1:
    return RAISED


cdef inline bint needs_overlay(Connection c, Command row) except -1:
    """Return whether a write could be refused halfway. A compiled body that names one key writes one record,
    or reserves room for all; so does MSET."""
    if row.body == NULL or c.parser.used > DIRECT_BYTES_MAX:
        return True
    return not (names_one_key(row) or row.name == "mset" or (c.argc == 2 and row.first_key == 1))


cdef inline bint must_run_whole(Connection c, Command row) except -1:
    """The same for any command. A generator pauses, so it stores its steps one by one."""
    if row.is_generator or c.atomicity.is_open():
        return False
    return needs_overlay(c, row) if row.is_write else row.name == "exec"


cdef int call_whole(Connection c, Command row, Py_ssize_t before) except -1:
    """`call_body`, of which all writes are stored or none: see node/atomicity.pyx."""
    c.atomicity.begin()
    try:
        return call_body(c, row, before)
    finally:
        c.atomicity.commit()


cdef object run_whole(Connection c, Command row, list args):
    """The same for `Connection.run_here`."""
    cdef int db = c.db
    c.atomicity.begin()
    try:
        return c.run_here(row, args)
    finally:
        try:
            c.atomicity.commit()
        except WriteRefused as refusal:
            c.select(db)
            raise WriteRefused(aborted(refusal.text)) if row.name == "exec" else refusal from None
