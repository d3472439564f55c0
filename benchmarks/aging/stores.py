"""Real nodes in one of the set-ups, and what they use."""

import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import hiredis

from benchmarks.aging.rows import Command
from benchmarks.cluster.stores import Store, founded, wait_until
from benchmarks.server.servers import Server, resp_kv
from cluster.atomic.receipts import RECEIPT_MS
from resp_kv.resp.encoding import encoded_commands
from tests.e2e.shifted_clock import Clock

# So small that their filling is not taken for growth.
BUDGETS = ("--memtable-bytes", "4mb", "--block-cache-bytes", "2mb")
# The old store's greater load would earn it these sooner, which would hide up to twice the cost.
EQUAL_TERMS = ("--leader-affinity-rate", "0", "--lease-reads", "no")
PARTITIONS = 16
PROOF_MS = 10_000                  # a round of repair proves what is so old
MARKER_DELAY_S = 2                 # from a deadline until its value may shrink
EXPIRY_DELAY_S = 0.5               # from a deadline until its key is counted, and may go
TIMEOUT_S = 60


class Client:
    def __init__(self, port: int, database: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
        self.reader = hiredis.Reader()
        self.send([[b"SELECT", b"%d" % database]])

    def send(self, commands: list[Command]) -> Any:
        """Return the last reply. Raises RuntimeError if any is an error."""
        reply = None
        self.socket.sendall(encoded_commands(commands))
        for command in commands:
            while (reply := self.reader.gets()) is False:
                if not (received := self.socket.recv(1 << 16)):
                    raise RuntimeError(f"the node has closed the connection at {command[0].decode()}")
                self.reader.feed(received)
            if isinstance(reply, Exception):
                raise RuntimeError(f"{command[0].decode()} has failed: {reply}")
        return reply


def visit(port: int, database: int, commands: list[Command]) -> Any:
    """Send commands on a connection of their own."""
    client = Client(port, database)
    with client.socket:
        return client.send(commands)


def ask_map(port: int, *words: bytes) -> Any:
    return visit(port, 0, [[b"HELLO", b"3"], list(words)])


class AgingStore(Store):
    """Its `servers` are those that run."""

    def __init__(self, setup: str, servers: list[Server], clock: Clock, running: ExitStack) -> None:
        super().__init__(setup, servers)  # type: ignore[no-untyped-call]
        self.clock, self.running = clock, running

    def entry_port(self, database: int) -> int:
        """Return the port of a node that does not lead the key `k`, so that all stores forward alike."""
        if len(self.servers) == 1:
            return int(self.port)
        where = visit(self.port, database, [[b"HELLO", b"3"], [b"KV.WHERE", b"k"]])
        ports = [int(replica[b"address"].rpartition(b":")[2]) for replica in where[b"replicas"]]
        return [port for port in ports if port in self.ports][1]

    def reclaim(self) -> None:
        """Free all dead data that can go. Call it only once."""
        if self.name == "one":
            time.sleep(EXPIRY_DELAY_S)
        elif self.name.endswith("down"):
            time.sleep(MARKER_DELAY_S)
        else:
            self.outlive_receipts()
        for port in self.ports:
            ask_map(port, b"KV.RECLAIM", b"START")
        wait_until("dead data is reclaimed",
                   lambda: not any(ask_map(port, b"KV.RECLAIM")[b"running"] for port in self.ports))

    def outlive_receipts(self) -> None:
        """Start again with later clocks, since running nodes would undo a jump."""
        def restart(old: Server) -> Server:
            server = Server(old.name, lambda *_: old.process.args, old.port, directory=old.directory)
            self.running.callback(server.stop, kill=True)
            return server

        for server in self.servers:
            server.process.kill()
            server.process.wait()
        self.clock.shift(RECEIPT_MS + PROOF_MS)
        with ThreadPoolExecutor() as pool:
            self.servers: list[Server] = list(pool.map(restart, self.servers))
        await_connections(self.servers)

    def memory_bytes(self) -> float:
        """Return the resident memory of a node, on average."""
        return float(sum(server.rss_bytes() for server in self.servers)) / len(self.servers)

    def disk_bytes(self) -> float:
        """Return the size of a node's tables, on average. After `reclaim` they hold all its records."""
        return sum(path.stat().st_size for server in self.servers
                   for path in Path(server.directory).glob("*.sst")) / len(self.servers)


@contextmanager
def started(setup: str, port: int, directives: list[str]) -> Iterator[AgingStore]:
    """Run a store from `port` on, in which all databases are of the set-up's kind."""
    with TemporaryDirectory(prefix="bench-aging-") as folder, ExitStack() as running:
        clock = Clock(Path(folder))
        variables = [f"{name}={clock.environment[name]}" for name in ("LD_PRELOAD", "CLOCK_SHIFT")]

        def command(*more: str) -> Any:
            return lambda *place: ["env", *variables, *resp_kv(*BUDGETS, *more, *directives)(*place)]

        if setup == "one":
            servers = [running.enter_context(Server("one", command("--bind", "127.0.0.1"), port))]
        else:
            servers = running.enter_context(founded(port, command, (
                "--cluster-partitions", str(PARTITIONS), *EQUAL_TERMS,
                "--cluster-whole-databases", "0-15" if setup.startswith("whole") else "")))
        for server in servers:
            running.callback(server.stop, kill=True)
        if setup.endswith("down"):
            await_connections(servers)
            servers.pop().stop(kill=True)
            await_connections(servers)
        yield AgingStore(setup, servers, clock, running)


def await_connections(servers: list[Server]) -> None:
    """Wait until these nodes reach each other, and no other."""
    def connected_counts() -> set[int]:
        return {sum(row[b"connected"] == b"yes" for row in ask_map(server.port, b"KV.NODES"))
                for server in servers}

    wait_until("all nodes are connected", lambda: connected_counts() == {len(servers)})
