"""EXEC and WATCH on a cluster. A transaction with keys is one Job, which the leader of those keys runs."""

from functools import partial

from resp_kv.commands.row cimport FLUSH, Command
from resp_kv.routing.admission cimport check_map, job_of, note_writes, silent, touches_others
from resp_kv.routing.execute.command_keys cimport are_together
from resp_kv.routing.execute.job cimport Job
from resp_kv.routing.pipeline.batches cimport enqueue
from resp_kv.routing.pipeline.pipeline cimport Pipeline

from resp_kv.commands.connections.transactions import WATCH_REFUSED, end
from resp_kv.commands.permission import check_again
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import elements_of, encoded_reply
from resp_kv.resp.values import OK
from resp_kv.routing.execute.command_keys import KEY_TOO_LONG
from resp_kv.routing.execute.decoding import may_go_without_keys
from resp_kv.routing.execute.job import dot_of
from resp_kv.routing.pipeline.batches import BATCH_COMMANDS_MAX
from resp_kv.routing.pipeline.reply_queue import LOCAL, STARTED, WAIT


cdef object start_transaction(router, client):
    """Start an EXEC, and return what its connection has to do: see Router.start."""
    cdef Pipeline pipeline = client.pipeline
    transaction = client.transaction
    if transaction is None or transaction.broken or client.watched is WATCH_REFUSED:
        return LOCAL
    client.reads_one_replica = False
    cdef Job job = job_of(client, pipeline, None, None)
    job.queued, job.watched, job.is_transaction = list(transaction.queued), dict(client.watched), True
    try:
        db = check_transaction(router, client, job)
        check_map(pipeline, job.stored, True)
    except CommandError:
        end(client)
        raise
    if not job.stored:
        return LOCAL
    if transaction.writes:
        note_writes(pipeline, job.stored, job.levels.write)
    others = any([touches_others(row, args, job.stored) for row, args in job.queued])
    if not (job.watched or job.is_serial() or db != client.db or len(job.queued) > BATCH_COMMANDS_MAX):
        if not enqueue(pipeline, job, others, silent(client)):
            return WAIT
        count_queued(client, job)
        end(client)
        return STARTED
    pending = (pipeline.reserve_exclusive(silent(client)) if others or db != client.db
               else pipeline.reserve(job.stored, silent(client)))
    if pending is None:
        return WAIT
    count_queued(client, job)
    end(client)
    client.select(db)
    resolve = (<object>pending).resolve
    router.run(job, resolve if db == job.db else partial(undo_select, job, resolve))
    return STARTED


cdef int check_transaction(router, client, Job job) except -1:
    """Find the stored keys of a transaction, and return the database that it selects last. Raises
    CommandError unless one leader can run all of it. That knows none of this node's users."""
    cdef Command row
    try:
        job.stored, db, named = job.named(router.node.keyspaces)
    except ValueError:
        raise CommandError(KEY_TOO_LONG) from None
    for (row, _), own in zip(job.queued, named, strict=True):
        if row.route == FLUSH or (job.stored and not own and not may_go_without_keys(row)):
            raise CommandError(f"EXECABORT '{row.name}' is not possible inside a transaction on a "
                               "cluster: it runs at the coordinator of its keys")
    try:
        for row, args in job.queued if job.stored and client.restricted else []:
            check_again(client, row, args)
    except CommandError as error:
        raise CommandError(f"EXECABORT Transaction discarded because of: {error.text}") from None
    if job.stored and not are_together(job.stored):
        raise router.cross_slot(client)
    return db


cdef int count_queued(client, Job job) except -1:
    """Count the commands of a transaction like all others: at the node of their client."""
    cdef Command row
    for row, _ in job.queued:
        row.calls += 1
    client.node.traffic.commands += len(job.queued)
    return 0


def undo_select(Job job, then, reply, error):
    """Return to the database in which a transaction began if it has not run, and tell its client."""
    if error is not None or reply.startswith((b"*-1", b"_", b"-")):
        job.home.select(job.db)
    then(reply, error)


def note_watched(Job job, then, reply, error):
    """Keep the dots that a WATCH has found, or that it has failed, and tell its client."""
    if error is None and reply.startswith(b"*"):
        seen = {(job.db, key): dot_of(element.split()[1:])
                for key, element in zip(job.args[1:], elements_of(reply))}
        if job.home.watched is not WATCH_REFUSED:
            job.home.watched = seen | job.home.watched
        reply = encoded_reply(OK, False)
    else:
        job.home.watched = WATCH_REFUSED
    then(reply, error)
