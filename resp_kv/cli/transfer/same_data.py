"""Refusing an import whose source and target are the same data, under whatever names.

An import reads a key and writes it a moment later. Into the place that it came from, that would undo what
clients have written in between, and `--delete` would remove keys that they have just created.
"""

from contextlib import suppress

from redis import ResponseError

from resp_kv.cli.connecting.links import fields
from resp_kv.cli.failure import Failure
from resp_kv.cli.transfer.servers import Server


def check_distinct(source: Server, target: Server) -> None:
    """Raise Failure for one server or cluster on both sides, unless two different databases are named."""
    databases = {source.database, target.database}
    if (None in databases or len(databases) == 1) and marks_of(source) & marks_of(target):
        raise Failure(f"{source.name} and {target.name} are the same server or cluster, or one is a replica "
                      "of the other. Nothing was changed. To copy one database into another, name both, as "
                      "in redis://HOST:PORT/0 --to redis://HOST:PORT/1")


def marks_of(server: Server) -> set[object]:
    """Return values that a server shares only with its replicas and the other nodes of its cluster.

    A cluster that was restored elsewhere has the ids of the original, so addresses are part of a mark."""
    marks: set[object] = {server.description.get("run_id")}
    with suppress(ResponseError):
        marks.add(server.client.info("replication").get("master_replid"))
    with suppress(ResponseError):
        if server.is_resp_kv:
            rows = map(fields, server.client.execute_command("KV.NODES"))
            marks |= {(row[b"id"], row[b"address"], row[b"generation"])
                      for row in rows if b"generation" in row}
        elif server.is_cluster:
            lines = server.client.execute_command("CLUSTER", "NODES").splitlines()
            marks |= {tuple(line.split()[:2]) for line in lines}
    return marks - {None}
