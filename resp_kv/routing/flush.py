"""FLUSHDB and FLUSHALL on a cluster. Each database is flushed by itself, in one of two ways:

    whole, in one data centre, at QUORUM or above   its leader logs the flush (cluster/commits/flushes.pyx)
    otherwise                                       all nodes are swept (cluster/requests/sweeps.pyx)
"""

from collections.abc import Callable
from typing import Any

from cluster.errors import StoreError
from cluster.placement.keys import stored_key
from resp_kv.resp.encoding import encoded_reply
from resp_kv.resp.values import OK
from resp_kv.routing.execute.forwarding import ReplySink
from resp_kv.routing.pipeline.reply_queue import LOCAL, STARTED, WAIT
from resp_kv.routing.scatter import ScatterGather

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
    """Flush logical databases for a client."""
    def ended(replies: list[bytes | None], error: Any) -> None:
        then(encoded_reply(OK, False) if error is None else None, error)
        if error is None and databases:
            router.node.observers.flush_ended(databases)

    if not databases:
        ended([], None)
    gathered = ScatterGather(len(databases), ended)
    for number, db in enumerate(databases):
        done = gathered.slot(number)
        try:
            router.coordinator.sweep(router.node.keyspaces[db].database, ReplySink(done),
                                     client.pipeline.write_timeout_ms)
        except StoreError as error:
            done(None, error.text)


def key_of_database(router: Any, db: int) -> bytes:
    """Return the stored key that stands for all keys of a logical database."""
    key: bytes = stored_key(router.node.keyspaces[db].database, b"")
    return key


def is_logged(router: Any, key: bytes, levels: Any) -> bool:
    """Return whether a flush of a stored key's database can be an entry of the log of all its replicas."""
    return False
