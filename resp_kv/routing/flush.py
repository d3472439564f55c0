"""FLUSHDB and FLUSHALL on a cluster."""

from typing import Any

from cluster.errors import StoreError
from resp_kv.resp.encoding import encoded_reply
from resp_kv.resp.values import OK
from resp_kv.routing.execute.forwarding import ReplySink
from resp_kv.routing.pipeline.reply_queue import LOCAL, STARTED, WAIT
from resp_kv.routing.scatter import ScatterGather


def start_flush(router: Any, client: Any, row: Any, args: list[bytes]) -> Any:
    """Start a flush, and return what its connection has to do: see Router.start."""
    if len(args) > 2 or (len(args) == 2 and args[1].upper() not in (b"ASYNC", b"SYNC")):
        return LOCAL           # its handler has the words for it
    pending = client.pipeline.reserve_exclusive(client.reply_mode != "on")
    if pending is None:
        return WAIT
    client.pipeline.note_flush()
    keyspaces = [client.keyspace] if row.name == "flushdb" else router.node.keyspaces
    gathered = ScatterGather(len(keyspaces), lambda replies, error: pending.resolve(
        None if error is not None else encoded_reply(OK, False), error))
    for number, keyspace in enumerate(keyspaces):
        then = gathered.slot(number)
        try:
            router.coordinator.sweep(keyspace.database, ReplySink(then),
                                   client.pipeline.write_timeout_ms)
        except StoreError as error:
            then(None, error.text)
    return STARTED
