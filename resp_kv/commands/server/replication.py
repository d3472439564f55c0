"""What Redis says of its replicas, said by a node that follows nobody: WAIT, WAITAOF, ROLE, REPLICAOF.

There is no master and no replication stream to attach to: the cluster itself keeps the copies, and how many
must have a write before its OK is chosen per request. WAIT and WAITAOF count those copies.
"""

from functools import partial

from resp_kv.commands.connections.client_control import timeout_ms
from resp_kv.commands.parsing import integer
from resp_kv.commands.read_port import is_on_read_port, role_reply
from resp_kv.commands.table import arg, command
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import OK

SYNC_POLL_MS = 1

wait_command = partial(command, group="generic", flags="blocking",
                       acl_categories=("@slow", "@blocking", "@connection"))
admin_command = partial(command, group="server", acl_categories=("@admin", "@slow", "@dangerous"))
NO_STREAM = (
    "ERR {} is not supported by resp-kv: a node follows no other one; to copy data, run the other "
    "server and move the keys with DUMP and RESTORE"
)
TARGET = [arg("args", "oneof", args=[
    arg("host-port", "block", args=[arg("host", "string"), arg("port", "integer")]),
    arg("no-one", "block", args=[arg("no", "pure-token", "NO"), arg("one", "pure-token", "ONE")]),
])]


@wait_command(
    "wait", arity=3, since="3.0.0",
    tips=("request_policy:all_shards", "response_policy:agg_min"),
    args=[arg("numreplicas", "integer"), arg("timeout", "integer")],
    summary="Waits until so many other replicas have this connection's writes, or all have them.",
)
def wait(client, args):
    wanted, wait_ms = integer(args[1]), timeout_ms(client, args[2])
    others = client.node.others
    if client.keyspace.synchronous:                     # inside EXEC nothing waits
        return others.certain_copies(client)
    give_up_ms = client.node.monotonic_ms + wait_ms if wait_ms else None
    return max(0, (yield from others.count_copies(client, wanted, give_up_ms, synced=False)) - 1)


@wait_command(
    "waitaof", arity=4, since="7.2.0",
    tips=("request_policy:all_shards", "response_policy:agg_min"),
    args=[arg("numlocal", "integer"), arg("numreplicas", "integer"), arg("timeout", "integer")],
    summary="Waits until this connection's writes are fsynced here, and on so many other replicas.",
)
def waitaof(client, args):
    local = integer(args[1])
    if not 0 <= local <= 1:
        raise CommandError("ERR value is out of range, value must between 0 and 1")
    wanted = integer(args[2])
    if wanted < 0:
        raise CommandError("ERR value is out of range, must be positive")
    wait_ms = timeout_ms(client, args[3])
    if client.keyspace.synchronous:                     # inside EXEC nothing waits
        return [0, 0]
    give_up_ms = client.node.monotonic_ms + wait_ms if wait_ms else None
    copies = 0
    if wanted or (local and client.node.others.has_unsynced_writes(client)):
        copies = yield from client.node.others.count_copies(client, wanted, give_up_ms, synced=True)
    replicas = max(0, copies - 1)
    if local == 0:
        return [0, replicas]
    token = client.node.host.sync()
    while not token.done and (give_up_ms is None or client.node.monotonic_ms < give_up_ms):
        yield SYNC_POLL_MS
    if token.error:
        raise CommandError(f"ERR the log could not be fsynced: {token.error}")
    return [int(token.done or copies > 0), replicas]     # the replicas may have used up the time


@command("role", arity=1, flags="noscript loading stale fast", group="server", since="2.8.12",
         acl_categories=("@admin", "@fast", "@dangerous"),
         summary="The role in Redis's replication: a master, or a replica on sentinel-read-port.")
def role(client, args):
    return role_reply(client) if is_on_read_port(client) else ["master", 0, []]


def follow(name, since, **documentation):
    @admin_command(name, arity=3, flags="admin noscript stale no_async_loading", since=since,
                   args=TARGET, summary="Only NO ONE is accepted, which changes nothing.",
                   **documentation)
    def replicaof(client, args):
        if (args[1].upper(), args[2].upper()) != (b"NO", b"ONE"):
            raise CommandError(NO_STREAM.format(name.upper()))
        return OK


follow("replicaof", "5.0.0")
follow("slaveof", "1.0.0", deprecated_since="5.0.0", replaced_by="`REPLICAOF`",
       doc_flags=("deprecated",))


@admin_command(
    "failover", arity=-1, flags="admin noscript stale", since="6.2.0",
    args=[
        arg("target", "block", "TO", flags=["optional"], args=[
            arg("host", "string"), arg("port", "integer"),
            arg("force", "pure-token", "FORCE", flags=["optional"])]),
        arg("abort", "pure-token", "ABORT", flags=["optional"]),
        arg("milliseconds", "integer", "TIMEOUT", flags=["optional"]),
    ],
    summary="Hands over to a replica; there are none.",
)
def failover(client, args):
    words = [word.upper() for word in args[1:]]
    if words == [b"ABORT"]:
        raise CommandError("ERR No failover in progress.")
    if words and words[0] not in (b"TO", b"TIMEOUT", b"FORCE"):
        raise SyntaxFault()
    raise CommandError("ERR FAILOVER requires connected replicas.")
