"""SYNC, PSYNC and REPLCONF: `redis-cli --rdb` gets a dump, and a replica is refused.

    redis-cli --rdb              REPLCONF capa eof (since 6.0), REPLCONF rdb-only 1 (since 6.2), SYNC
    redis-cli --functions-rdb    the same, with REPLCONF rdb-filter-only functions before the SYNC
    a replica                    REPLCONF listening-port, REPLCONF capa psync2, PSYNC, and SYNC if that fails

A replica ignores errors of REPLCONF, so its connection is marked, and its SYNC is refused as well. As in
Redis, the right to run SYNC is the right to read all keys. shell/dumps makes and sends the file.
"""

from collections.abc import Generator
from typing import Any

from resp_kv.commands.parsing import integer
from resp_kv.commands.scripts.functions import functions_of
from resp_kv.commands.server.server import value_of
from resp_kv.commands.table import arg, command
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.node.dump_request import DumpRequest
from resp_kv.resp.values import NO_REPLY, OK

CATEGORIES = ("@admin", "@slow", "@dangerous")
FLAGS = "admin noscript no_async_loading no_multi"
OPTIONS_OF_REPLICAS = (b"listening-port", b"ip-address", b"ack", b"getack")
POLL_MS = 20


@command(  # type: ignore[untyped-decorator]
    "sync", arity=1, flags=FLAGS, group="server", acl_categories=CATEGORIES,
    complexity="O(N), N the size of all data",
    summary="Sends the RDB file for redis-cli --rdb, and closes the connection; refuses a replica.")
def sync(client: Any, args: list[bytes]) -> Generator[int, None, object]:
    node, request = client.node, request_of(client)
    if request.wants_stream:
        raise no_stream("SYNC of a replica")
    if node.observers.may_tell(client):
        raise CommandError("ERR SYNC is not allowed on a connection that gets messages")
    if node.cluster_enabled and node.cluster is None:
        raise CommandError("CLUSTERDOWN this node has not joined a cluster yet")
    libraries = list(functions_of(client).codes().values())
    yield from value_of(node.host.send_dump(client, request, libraries), "no dump was made: ", POLL_MS)
    client.close_after_reply()
    return NO_REPLY


@command(  # type: ignore[untyped-decorator]
    "psync", arity=-3, flags=FLAGS, group="server", acl_categories=CATEGORIES, since="2.8.0",
    args=[arg("replicationid", "string"), arg("offset", "integer")],
    summary="Refused: no server can follow this one.")
def psync(client: Any, args: list[bytes]) -> None:
    request_of(client).acts_as_replica = True
    raise no_stream("PSYNC")


@command(  # type: ignore[untyped-decorator]
    "replconf", arity=-1, flags="admin noscript loading stale allow_busy", group="server",
    acl_categories=CATEGORIES, since="3.0.0", doc_flags=("syscmd",),
    summary="Takes the options that redis-cli sends before SYNC, and refuses those of a replica.")
def replconf(client: Any, args: list[bytes]) -> object:
    if len(args) % 2 == 0:
        raise SyntaxFault()
    for option, value in zip(args[1::2], args[2::2], strict=True):
        take_option(request_of(client), option, value)
    return OK


def take_option(request: DumpRequest, option: bytes, value: bytes) -> None:
    name = option.lower()
    if name == b"capa":
        request.takes_mark |= value.lower() == b"eof"
        request.acts_as_replica |= value.lower() == b"psync2"
    elif name == b"rdb-only":
        if integer(value) not in (0, 1):
            raise CommandError("ERR value is out of range, value must between 0 and 1")
        request.is_rdb_only = value == b"1"
        request.acts_as_replica |= value == b"0"
    elif name == b"rdb-filter-only":
        for word in value.split():
            if word.lower() != b"functions":
                raise CommandError(f"ERR Unsupported rdb-filter-only option: {word.decode(errors='replace')}")
        request.wants_keys, request.wants_functions = False, bool(value.split())
    elif name in OPTIONS_OF_REPLICAS:
        request.acts_as_replica = True
        raise no_stream(f"REPLCONF {name.decode()}")
    else:
        raise CommandError(f"ERR Unrecognized REPLCONF option: {option.decode(errors='replace')}")


def request_of(client: Any) -> DumpRequest:
    request: DumpRequest = client.node.dump_requests.setdefault(client.id, DumpRequest())
    return request


def no_stream(what: str) -> CommandError:
    return CommandError(f"ERR {what} is not supported by resp-kv: there is no replication stream; "
                        "`redis-cli --rdb` and `resp-kv export` write an RDB file")
