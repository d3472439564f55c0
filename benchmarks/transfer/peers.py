"""The full syncs of Redis and Kvrocks: a primary that stays and grows, and a new replica for each run.

Redis makes no snapshots of its own, and never cuts the replica off. With its other defaults it waits five
seconds for more replicas, and the replica stores the snapshot before it loads it. *Tuned*, it syncs at once
and straight into memory. Kvrocks keeps no old log, so that it copies its files instead of replaying it.
"""

import shutil
import sys
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from benchmarks.scale.filling import NAME, PAIR_BYTES
from benchmarks.server.servers import Server, free_port
from benchmarks.transfer.measuring import Measured, measure, wait_until
from benchmarks.transfer.writing import write_keys

REDIS_BYTES_PER_PAIR = 2 * 1.3 * PAIR_BYTES        # in the primary and in the replica
REDIS_DELAY_S = 5                                  # its default
INSTALLED_KVROCKS = Path(__file__).parents[2] / "build/servers/kvrocks/bin/kvrocks"

Command = Callable[[int, str], list[str]]


def redis_command(program: str, *options: str) -> Command:
    return lambda port, directory: [
        program, "--bind", "127.0.0.1", "--port", str(port), "--dir", directory, "--save", "",
        "--client-output-buffer-limit", "replica 0 0 0", *options]


def find_kvrocks() -> str | None:
    """Return the program on the PATH, or the one that the README of the benchmarks installs."""
    return shutil.which("kvrocks") or shutil.which(INSTALLED_KVROCKS)


def kvrocks_command(program: str, *options: str) -> Command:
    return lambda port, directory: [
        program, "--bind", "127.0.0.1", "--port", str(port), "--dir", directory,
        "--rocksdb.wal_ttl_seconds", "0", "--rocksdb.wal_size_limit_mb", "0", *options]


class Peer:
    """`command(*options)` starts one of its servers. Use it as a context manager."""

    def __init__(self, name: str, command: Callable[..., Command]) -> None:
        self.name, self.command, self.keys = name, command, 0
        self.primary = Server(name, command(), free_port())

    def __enter__(self) -> "Peer":
        return self

    def __exit__(self, *_: object) -> None:
        self.primary.stop(kill=True)

    def grow_to(self, keys: int) -> None:
        write_keys(self.primary.port, self.keys, keys)
        self.keys = keys
        self.primary.settle()

    def sync_tuned(self) -> Measured:
        """Only for Redis."""
        self.primary.ask("CONFIG SET repl-diskless-sync-delay 0")
        measured = self.sync("--repl-diskless-load", "swapdb")
        self.primary.ask(f"CONFIG SET repl-diskless-sync-delay {REDIS_DELAY_S}")
        return measured

    def sync(self, *options: str) -> Measured:
        """The time runs from the replica's start until it has the last key and follows the primary."""
        def start_replica() -> None:
            servers.append(replica := Server(
                self.name, self.command("--slaveof", f"127.0.0.1 {self.primary.port}", *options),
                free_port()))
            stopping.callback(replica.stop, kill=True)
            wait_until(lambda: has_all(replica, self.keys))

        servers, syncs = [self.primary], self.full_syncs()
        with ExitStack() as stopping:
            measured = measure([self.primary.port], lambda: [server.process.pid for server in servers],
                               lambda: None, start_replica)
        if self.full_syncs() != syncs + 1:
            print(f"  {self.name} has not made exactly one full sync", file=sys.stderr)
        return measured

    def full_syncs(self) -> int:
        return int(self.primary.info("stats")["sync_full"])


def has_all(replica: Any, keys: int) -> bool:
    return bool(replica.info("replication").get("master_link_status") == "up"
                and replica.ask(f"EXISTS {(NAME % (keys - 1)).decode()}") == b":1\r\n")
