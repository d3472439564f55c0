"""The three stores that are compared, each with three copies, and what is done to them between the loads."""

import contextlib
import os
import threading
from collections.abc import Iterator
from pathlib import Path

from benchmarks.cluster.stores import NODES, Cluster, Store, kvrocks, wait_until
from benchmarks.levels.nodes import check_free
from benchmarks.server.revisions import check_origin
from benchmarks.sustained.setups import KVROCKS, SPREAD, Settings, kvrocks_options, started_nodes

BASELINE, CURRENT = "baseline", "current"
STORES = (KVROCKS, BASELINE, CURRENT)
DROP_PERIOD_S = 0.2


@contextlib.contextmanager
def started(name: str, settings: Settings) -> Iterator[Store]:
    """Run a store in new temporary folders. Raise RuntimeError if it does not start."""
    check_free(range(settings.port, settings.port + NODES))
    if name == KVROCKS:
        with kvrocks(settings.kvrocks, settings.port, kvrocks_options(settings.memory_mb)) as peer:
            yield peer
            peer.check()
    else:
        with started_nodes(SPREAD, settings) as nodes:
            check_origin(nodes[0], settings.tree)
            cluster = Cluster(name, nodes)
            yield cluster
            cluster.check()


def finish_first_repair(store: Store) -> None:
    """A node's first round of anti-entropy scans all its data, up to 70 s after its start. Have it now."""
    if store.name == KVROCKS:
        return
    for node in store.servers:
        if (reply := node.ask("KV.REPAIR ALL")).startswith(b"-"):
            raise RuntimeError(f"{node.name} answers KV.REPAIR with {reply!r}")
    wait_until("the first repair has ended", lambda: all(
        fields["repair_partitions_waiting"] == fields["repair_partitions_comparing"] == "0"
        for fields in (node.info("cluster") for node in store.servers)))


def cache_tables(store: Store) -> None:
    """Read the store's tables into the page cache. Some virtual machines drop pages that lie idle."""
    with open(os.devnull, "wb") as nowhere:
        for table in open_tables(store):
            os.sendfile(nowhere.fileno(), table, 0, os.fstat(table).st_size)


@contextlib.contextmanager
def kept_cold(store: Store) -> Iterator[None]:
    """Drop the store's tables from the page cache, again and again, since reads bring them back."""
    def keep_dropping() -> None:
        while not has_ended.wait(DROP_PERIOD_S):
            drop_tables(store)

    has_ended = threading.Event()
    drop_tables(store)
    thread = threading.Thread(target=keep_dropping)
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()


def drop_tables(store: Store) -> None:
    for table in open_tables(store):
        os.posix_fadvise(table, 0, 0, os.POSIX_FADV_DONTNEED)


def open_tables(store: Store) -> Iterator[int]:
    """Yield a descriptor for each table, which is open until the next is asked for."""
    for server in store.servers:
        for table in Path(server.directory).rglob("*.sst"):
            with contextlib.suppress(FileNotFoundError), table.open("rb") as file:
                yield file.fileno()
