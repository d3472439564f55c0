"""FLUSHDB and FLUSHALL on a cluster. Each database is flushed by itself, in one of two ways:

    whole, at QUORUM or above   its leader logs the flush (cluster/commits/leader.pyx)
    otherwise                   all nodes are swept (cluster/requests/sweeps.pyx)

Only a sweep holds the commands of a data centre's own log. So a whole database with local writers is swept,
too, even if this node hears of them while the flush is being logged.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from cluster.errors import StoreError
from cluster.placement.keys import DATABASE_AT, stored_key
from cluster.quorum.failure import Failure, partly_done
from cluster.quorum.levels import BadLevel
from resp_kv.resp.encoding import encoded_reply
from resp_kv.resp.values import OK
from resp_kv.routing.execute.forwarding import ReplySink
from resp_kv.routing.pipeline.reply_queue import LOCAL, STARTED, WAIT
from resp_kv.routing.route import is_flush_logged
from resp_kv.routing.scatter import ScatterGather, failure_in

Then = Callable[[bytes | None, Any], None]     # takes an encoded reply or a Failure, and None


def start_flush(router: Any, client: Any, row: Any, args: list[bytes]) -> Any:
    """Start a flush, and return what its connection has to do: see Router.start."""
    if not has_valid_options(args):
        return LOCAL           # its handler has the words for it
    pending = client.pipeline.reserve_exclusive(client.reply_mode != "on")
    if pending is None:
        return WAIT
    client.pipeline.note_flush()
    databases = [client.db] if row.name == "flushdb" else list(range(len(router.node.keyspaces)))
    flush_databases(router, client, databases, pending.resolve)
    return STARTED


def has_valid_options(args: list[bytes]) -> bool:
    return len(args) == 1 or (len(args) == 2 and args[1].upper() in (b"ASYNC", b"SYNC"))


def flush_databases(router: Any, client: Any, databases: list[int], then: Then) -> None:
    """Flush logical databases for a client, all at once."""
    flushed = []

    def one_ended(number: int, reply: bytes | None, error: Any) -> None:
        if error is None and failure_in(reply or b"") is None:
            flushed.append(databases[number])
        gathered.slot(number)(reply, error)

    def all_ended(replies: list[bytes | None], error: Any) -> None:
        if error is None:
            then(encoded_reply(OK, False), None)
        else:
            then(None, partly_done(error, "other databases were flushed") if flushed else error)
        if flushed:
            router.node.observers.flush_ended(sorted(flushed))

    if not databases:
        all_ended([], None)
    gathered = ScatterGather(len(databases), all_ended)
    for number, db in enumerate(databases):
        flush_database(router, client, db, partial(one_ended, number))


def flush_database(router: Any, client: Any, db: int, then: Then) -> None:
    job = router.job_of(client, router.node.commands[b"flushdb"], [b"flushdb"])
    job.db, job.is_transaction = db, True      # as for a transaction, fallbacks may not serve it
    run_flush(router, job, then)


def run_flush(router: Any, job: Any, then: Then) -> None:
    def logged(reply: bytes | None, error: Any) -> None:
        if error is None and roster.has_local_writers(key[DATABASE_AT]):
            run_flush(router, job, lambda reply, error: then(
                reply, error and partly_done(error, "older keys were flushed")))
        else:
            then(reply, error)

    key, roster = key_of_database(router, job.db), router.coordinator.roster
    try:
        if is_flush_logged(roster, key, job.levels.write) and not roster.has_local_writers(key[DATABASE_AT]):
            router.run(job, logged)
        else:
            roster.plan_for(key).need_of(job.levels.write, True)        # raises BadLevel
            router.coordinator.sweep(key[DATABASE_AT], ReplySink(then), job.levels.write_timeout_ms,
                                     job.levels.write)
    except StoreError as error:
        then(None, error.text)
    except BadLevel as error:
        then(None, Failure(f"ERR {error}", definite=True))


def key_of_database(router: Any, db: int) -> bytes:
    """Return the stored key that stands for all keys of a logical database."""
    key: bytes = stored_key(router.node.keyspaces[db].database, b"")
    return key
