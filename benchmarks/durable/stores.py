"""The stores that make the same promise: a reply leaves when the write is on the disks of a majority."""

import contextlib
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from benchmarks.cluster.stores import (
    BUS_OFFSET,
    FOR_REPLICATION,
    NODES,
    Cluster,
    Store,
    founded,
    kvrocks_command,
    replicated,
)
from benchmarks.levels.nodes import check_free
from benchmarks.server.revisions import REPOSITORY, check_origin, served_from
from benchmarks.server.servers import Server, redis

OURS, BASELINE, REDIS, KVROCKS = PROGRAMS = "resp-kv", "baseline", "Redis", "Kvrocks"
PEERS = (REDIS, KVROCKS)
VERSION_FIELDS = {REDIS: "redis_version", KVROCKS: "kvrocks_version"}


class Settings(NamedTuple):
    port: int                  # the first of three for each program
    appendfsync: str
    redis: str                 # the programs of the peers
    kvrocks: str
    baseline: Path | None      # a built clone
    directives: Sequence[str]  # for this tree's nodes alone


@contextlib.contextmanager
def started(program: str, nodes: int, settings: Settings) -> Iterator[Store]:
    """Run a store in new temporary folders. Raise RuntimeError if it does not start or falls apart."""
    port = settings.port + NODES * PROGRAMS.index(program)
    check_free(range(port, port + nodes))
    start = started_peer if program in PEERS else started_nodes
    with start(program, nodes, port, settings) as store:
        store.name = program
        yield store
        if nodes > 1:
            store.check()  # type: ignore[attr-defined]


@contextlib.contextmanager
def started_peer(program: str, nodes: int, port: int, settings: Settings) -> Iterator[Store]:
    synced = ("--bind", "127.0.0.1", "--appendfsync", "always")
    if nodes > 1:
        with replicated(port, settings.redis, synced) as store:
            yield store
        return
    if program == REDIS:
        command = redis(*FOR_REPLICATION, *synced, program=settings.redis)
    else:
        command = kvrocks_command(settings.kvrocks, "--rocksdb.write_options.sync", "yes")
    with Server(program, command, port) as server:
        yield Store(program, [server])


@contextlib.contextmanager
def started_nodes(program: str, nodes: int, port: int, settings: Settings) -> Iterator[Store]:
    tree = settings.baseline if program == BASELINE and settings.baseline else REPOSITORY
    directives = ("--appendfsync", settings.appendfsync, *(settings.directives if program == OURS else ()))
    if nodes > 1:
        check_free(range(port + BUS_OFFSET, port + BUS_OFFSET + nodes))
        with founded(port, partial(served_from, tree), directives) as servers:
            check_origin(servers[0], tree)
            yield Cluster(program, servers)
    else:
        with Server(program, served_from(tree, "--bind", "127.0.0.1", *directives), port) as server:
            check_origin(server, tree)
            yield Store(program, [server])


def describe(store: Store) -> str:
    field = VERSION_FIELDS.get(store.name, "resp_kv_version")
    return f"{store.name} {store.servers[0].info('server')[field]}"
