"""EXEC and WATCH on a cluster. A transaction with keys is one Job, which the leader of those keys runs.

One that also has commands for other places, such as the client's node, is split (split_transaction.py). One
with keys of several slots takes several steps at each of their leaders (across/), and is recorded first if it
has a script, or a command that does not divide by key (recording/).
"""

from functools import partial

from cluster.placement.keys cimport KEY_BYTES_MAX, WHOLE, stored_key
from cluster.storage.database cimport Database
from resp_kv.commands.connections.queue cimport Transaction
from resp_kv.commands.row cimport FLUSH, ONE_KEY, SCAN, SCATTER, SCRIPT, Command
from resp_kv.routing.admission cimport check_map, job_of, note_writes, silent, touches_others
from resp_kv.routing.execute.command_keys cimport are_together, is_in_whole
from resp_kv.routing.execute.job cimport Job
from resp_kv.routing.pipeline.batches cimport enqueue, may_join
from resp_kv.routing.pipeline.pipeline cimport Pipeline

from resp_kv.commands.connections.transactions import WATCH_REFUSED, end
from resp_kv.commands.permission import check_again
from resp_kv.errors import CommandError
from resp_kv.messages.reports import ABORTED
from resp_kv.resp.encoding import encoded_reply
from resp_kv.resp.values import OK
from resp_kv.routing.across.admission import check_commands, check_keys, check_size
from resp_kv.routing.across.division import Divided
from resp_kv.routing.across.reading import watch
from resp_kv.routing.across.rounds import Driver
from resp_kv.routing.execute.command_keys import KEY_TOO_LONG, may_go_without_keys
from resp_kv.routing.execute.watching import seen_in
from resp_kv.routing.pipeline.failures import count_in_transaction
from resp_kv.routing.pipeline.reply_queue import LOCAL, STARTED, WAIT
from resp_kv.routing.split_transaction import SplitTransaction

cdef enum:
    STEPS = 3              # for which each key of a transaction across slots needs its leader (affinity.py)
    MANY_KEYS = 1000       # from which on a transaction across slots counts among the large commands
    KEY_BYTES = 1024       # with so much for each key


cdef object start_transaction(router, client):
    """Start an EXEC, and return what its connection has to do: see Router.start."""
    cdef Pipeline pipeline = client.pipeline
    cdef Transaction transaction = client.transaction
    if transaction is None or transaction.broken or client.watched is WATCH_REFUSED:
        return LOCAL
    client.reads_one_replica = False
    cdef Job job = job_of(client, pipeline, None, None)
    job.queued, job.watched, job.is_transaction = transaction.queued, dict(client.watched), True
    if transaction.has_only_keys and is_for_whole_database(client, job):
        return join_batch(client, job, transaction, True)
    try:
        db, named = keys_of_transaction(router, job)
        is_recorded = is_to_be_recorded(router, job, named)
        is_split = must_split(router, job, named, transaction.selects, is_recorded)
        if client.restricted and (job.stored or is_split or is_recorded):
            check_rights(client, job.queued)
        if is_split:
            return start_split(router, client, job, named)
        if is_recorded:
            return start_recorded(router, client, job, named, db)
        if job.stored and not are_together(job.stored):
            return start_across(router, client, job, named, db)
        check_map(pipeline, job.stored, True)
    except CommandError:
        end(client)
        raise
    if not job.stored:
        return LOCAL
    others = any([touches_others(row, args) for row, args in job.queued])
    job.may_leave_slot = others and not is_in_whole(job.stored[0]) and router.recorder.serves(job)
    if not job.watched and db == client.db and may_join(job):
        return join_batch(client, job, transaction, others)
    if transaction.writes:
        note_writes(pipeline, job.stored, job.levels.write)
    pending = (pipeline.reserve_exclusive(silent(client)) if others or db != client.db
               else pipeline.reserve(job.stored, silent(client)))
    if pending is None:
        return WAIT
    end(client)
    client.select(db)
    resolve = partial(count_outcome, job, (<object>pending).resolve)
    router.run(job, resolve if db == job.db else partial(undo_select, job, resolve))
    return STARTED


cdef object start_across(router, client, Job job, list named, int db):
    """Start a transaction with keys of several slots, after which `db` is selected. Raises CommandError."""
    cdef Pipeline pipeline = client.pipeline
    check_keys(router, job, job.stored)
    check_commands(router, job, job.queued, named)
    check_map(pipeline, job.stored, True)
    check_size(job, named)
    if client.transaction.writes:
        note_writes(pipeline, job.stored, job.levels.write)
    if db != client.db:
        pending = pipeline.reserve_exclusive(silent(client))
    elif client.transaction.writes and not job.watched:
        pending = pipeline.reserve_ordered(tuple(dict.fromkeys(job.stored)), silent(client))
    else:
        pending = pipeline.reserve(job.stored, silent(client))
    if pending is None:
        return WAIT
    end(client)
    client.select(db)
    resolve = partial(count_outcome, job, (<object>pending).resolve)
    divided = Divided(job, named)
    pipeline.coordinator.roster.count_steps(STEPS * len(divided.keys))
    if len(divided.keys) > MANY_KEYS:
        pipeline.note_large(KEY_BYTES * len(divided.keys))
    if job.watched:
        resolve = partial(show_outcome, client, resolve)
    router.across.submit(job, divided, resolve if db == job.db else partial(undo_select, job, resolve))
    return STARTED


cdef object start_recorded(router, client, Job job, list named, int db):
    """The same for one whose commands cannot all be divided by key."""
    cdef Pipeline pipeline = client.pipeline
    check_keys(router, job, job.stored)
    check_map(pipeline, job.stored, True)
    check_size(job, named)
    if client.transaction.writes:
        note_writes(pipeline, job.stored, job.levels.write)
    pending = (pipeline.reserve_exclusive(silent(client)) if db != client.db or job.watched
               else pipeline.reserve_recorded(silent(client)))
    if pending is None:
        return WAIT
    end(client)
    client.select(db)
    resolve = partial(count_outcome, job, (<object>pending).resolve)
    router.recorder.submit(job, resolve if db == job.db else partial(undo_select, job, resolve))
    return STARTED


def start_watch_across(router, client, Job job, list stored):
    """Start a WATCH with keys of several slots. Raises CommandError."""
    try:
        check_keys(router, job, stored)
    except CommandError:
        client.watched = WATCH_REFUSED
        raise
    pending = client.pipeline.reserve_exclusive(silent(client))
    if pending is None:
        return WAIT
    Driver(watch(router, job, stored, partial(note_watched, job, pending.resolve))).go_on()
    return STARTED


cdef bint is_for_whole_database(client, Job job) except -1:
    """Return whether a transaction of commands with keys may join the batch of a whole database. Its first
    key then stands for all, since they lie together."""
    cdef int database = (<Database>client.keyspace).database
    if database < WHOLE or not job.queued or job.watched or client.restricted:
        return False
    cdef bytes key = job.queued[0][1][1]
    if len(key) > KEY_BYTES_MAX:
        return False
    job.stored = [stored_key(database, key)]
    return may_join(job)


cdef object join_batch(client, Job job, Transaction transaction, bint others):
    cdef Pipeline pipeline = client.pipeline
    if transaction.writes:
        note_writes(pipeline, job.stored, job.levels.write)
    if not enqueue(pipeline, job, others, silent(client)):
        return WAIT
    count_queued(client, job.queued)
    end(client)
    return STARTED


cdef tuple keys_of_transaction(router, Job job):
    """Give a transaction its stored keys. Return the database that it selects last, and the stored keys of
    each command. Raises CommandError."""
    try:
        job.stored, db, named = job.named(router.node.keyspaces)
    except ValueError:
        raise CommandError(KEY_TOO_LONG) from None
    return db, named


cdef bint is_to_be_recorded(router, Job job, list named) except -1:
    cdef Command row
    for row, _ in job.queued:
        if row.route != ONE_KEY and row.route != SCATTER:
            return router.recorder.is_needed(job, job.queued, named)
    return False


cdef bint must_split(router, Job job, list named, bint selects, bint is_recorded) except -1:
    """Return whether a transaction may have commands that the leader of its keys cannot run."""
    cdef Command row
    cdef bint has_keys = job.stored or is_recorded
    for (row, args), own in zip(job.queued, named):
        if row.route == FLUSH:
            return True
        if row.route == SCAN and not own and not router.scans.gets_share(job.home):
            return True
        if has_keys and not own and not may_go_without_keys(row):
            return True
        if has_keys and selects and (row.route == SCAN or row.route == SCRIPT) and not row.keys_of(args):
            return True
    return False


cdef int check_rights(client, list queued) except -1:
    """Raise CommandError unless the client may still run all commands. A leader knows none of its users."""
    try:
        for row, args in queued:
            check_again(client, row, args)
    except CommandError as error:
        raise CommandError(f"EXECABORT Transaction discarded because of: {error.text}") from None
    return 0


cdef object start_split(router, client, Job job, list named):
    """Return the generator of a transaction that runs in several places, or WAIT. Raises CommandError."""
    cdef Pipeline pipeline = client.pipeline
    if pipeline.replies.count:
        return WAIT
    split = SplitTransaction(router, client, job, named)
    check_map(pipeline, split.stored, True)
    if client.transaction.writes:
        note_writes(pipeline, job.stored, job.levels.write)
    return split.generator


cdef int count_queued(client, list queued) except -1:
    """Count the commands of a transaction like all others: at the node of their client."""
    cdef Command row
    cdef bint logs_all = client.node.traffic.slow_usec == 0        # the leader reports only longer times
    for row, args in queued:
        row.calls += 1
        if logs_all:
            client.node.note_slow(row, 0, args, client)
    client.node.traffic.commands += len(queued)
    return 0


def count_outcome(Job job, then, reply, error):
    """Count the commands of a transaction and their errors, unless it was aborted."""
    if error is None and reply.startswith(b"*") and not reply.startswith(b"*-1"):
        count_queued(job.home, job.queued)
        count_in_transaction(job.home.node, [row for row, _ in job.queued], reply)
    then(reply, error)


def show_outcome(client, then, reply, error):
    """Show MONITOR a transaction across slots that was postponed, since it watches keys."""
    client.node.observers.monitors.show_postponed(client, [], reply in ABORTED)
    then(reply, error)


def undo_select(Job job, then, reply, error):
    """Return to the database in which a transaction began if it has not run, and tell its client."""
    if error is not None or reply.startswith((b"*-1", b"_", b"-")):
        job.home.select(job.db)
    then(reply, error)


def note_watched(Job job, then, reply, error):
    """Keep the dots that a WATCH has found, or that it has failed, and tell its client."""
    if error is None and reply.startswith(b"*"):
        if job.home.watched is not WATCH_REFUSED:
            job.home.node.watches.add(job.home, seen_in(reply, job.db, job.args[1:]))
        reply = encoded_reply(OK, False)
    else:
        job.home.watched = WATCH_REFUSED
    then(reply, error)
