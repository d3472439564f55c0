"""Three nodes with `appendfsync everysec`, which talk to each other directly or through a delaying relay.

They use ten ports in a row: three for clients, three for the bus, three at which the relay stands in
front of the bus, and one at which it stands in front of a client port, to measure its round trip.
"""

import contextlib
import socket
import time
from collections.abc import Iterator
from typing import Any

import redis

from benchmarks.cluster.stores import NODES, Cluster, is_in_cluster, wait_until
from benchmarks.levels.relay import Relay, running_relay
from benchmarks.server.servers import Server, resp_kv

BUS_OFFSET, RELAY_OFFSET, PING_OFFSET, PORTS = NODES, 2 * NODES, 3 * NODES, 3 * NODES + 1
QUIET_S, AFTER_TURN_S_MAX, AFTER_FILL_S_MAX = 0.05, 0.25, 3
BUSY_CORES = 0.2               # all nodes together use less when they have nothing to do


@contextlib.contextmanager
def running_cluster(port: int, is_relayed: bool = False) -> Iterator[Cluster]:
    """Found a cluster. If it is relayed, its nodes reach each other only through `bus_relay(port, ...)`."""
    check_free(range(port, port + RELAY_OFFSET))
    announced = [port + (RELAY_OFFSET if is_relayed else BUS_OFFSET) + place for place in range(NODES)]
    seeds = " ".join(f"127.0.0.1:{each}" for each in announced)
    with contextlib.ExitStack() as running:
        servers = []
        for place in range(NODES):
            name = f"node-{place + 1}"
            command = resp_kv(
                "--bind", "127.0.0.1", "--cluster-enabled", "yes", "--cluster-seeds", seeds,
                "--node-server", name, "--node-rack", name, "--cluster-port", str(port + BUS_OFFSET + place),
                "--cluster-announce-bus-port", str(announced[place]))
            servers.append(running.enter_context(Server(name, command, port + place)))
        wait_until("the cluster is founded", lambda: all(map(is_in_cluster, servers)))
        yield Cluster("resp-kv", servers)


def bus_relay(port: int, round_trip_ms: float) -> contextlib.AbstractContextManager[Relay]:
    """Run the relay for the cluster whose first port this is."""
    targets = {port + RELAY_OFFSET + place: port + BUS_OFFSET + place for place in range(NODES)}
    return running_relay({**targets, port + PING_OFFSET: port}, round_trip_ms)


def drain(cluster: Cluster, seconds_max: float = AFTER_TURN_S_MAX) -> None:
    """Wait for the work that follows the last reply, such as the copies of a write at ONE.

    A repair or a compaction may take seconds, so the wait has a limit.
    """
    deadline = time.monotonic() + seconds_max
    while time.monotonic() < deadline:
        before = sum(cluster.cpu_seconds())
        time.sleep(QUIET_S)
        if sum(cluster.cpu_seconds()) - before < QUIET_S * BUSY_CORES:
            return


def query(port: int, *words: str, database: int = 0) -> Any:
    """Return the reply to a command, with its maps as dicts and its strings as text."""
    with redis.Redis("127.0.0.1", port, database, protocol=3, decode_responses=True) as client:
        return client.execute_command(*words)


def check_free(ports: range) -> None:
    """Raise RuntimeError if a port is taken, since another server there would get our commands."""
    for port in ports:
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError as error:
            raise RuntimeError(f"port {port} is not free; choose others with --port") from error
