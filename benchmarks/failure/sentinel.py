"""The case sentinel: how long Sentinel clients pause when their master fails, beside Redis with Sentinels.

Both stores have three machines, and the master's machine fails together with its Sentinel, which is the first
in the clients' list. Redis's Sentinels wait one second before they suspect a master, not the default of 30:
that is about what our nodes wait. The clients are those of the end-to-end tests, with the same time-outs.
Beside them, 8 connections of redis-py increment counters, which shows the commands that ran twice.
"""

import contextlib
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, NamedTuple

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from benchmarks.failure.failover import (
    HEADING,
    Failover,
    Round,
    line,
    longest_pause,
    round_of,
    summed,
)
from benchmarks.server.servers import EVERYSEC
from tests.e2e.counters import Counters
from tests.e2e.sentinel.rig import (
    DATABASE,
    NAME,
    Client,
    SentinelCluster,
    installed_clients,
    master_at,
)
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port

CLIENTS = ("redis-py", "ioredis", "node-redis")
FAULTS = {"kill": (signal.SIGKILL, 1.5), "pause": (signal.SIGSTOP, 4.0)}       # the signal, and the goal in s
DOWN_AFTER_MS, FAILOVER_TIMEOUT_MS = 1000, 5000
GIVE_UP_S, WRITES = 30, 50
HOST = "127.0.0.1"
COUNTING, CONNECTIONS, INTERVAL_S = "INCR", 8, 0.005


class Store(NamedTuple):
    sentinels: list[tuple[str, int]]               # that of the master first
    victims: list["subprocess.Popen[bytes]"]       # the master and its Sentinel


def compare(rounds: int) -> list[Failover]:
    print(f"\nSentinel clients while their master fails\n{HEADING}", flush=True)
    names, rows = [name for name in CLIENTS if name in installed_clients()], []
    stores: dict[str, Callable[[Path], AbstractContextManager[Store]]] = {"resp-kv": resp_kv}
    if shutil.which("redis-server"):
        stores["Redis Sentinel"] = redis_with_sentinels
    else:
        print("Redis Sentinel: skipped, since redis-server is not installed", flush=True)
    for fault, (signal_number, goal_s) in FAULTS.items():
        for title, start in stores.items():
            results = [one_round(start, names, signal_number) for _ in range(rounds)]
            for name in [*names, COUNTING]:
                rows.append(summed([result[name] for result in results], title, name, fault,
                                   goal_s if start is resp_kv else None, is_at_victim=True))
                print(line(rows[-1]), flush=True)
    return rows


def one_round(start: Callable[[Path], AbstractContextManager[Store]], names: list[str],
              signal_number: int) -> dict[str, Round]:
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-sentinel-")))
        store = stack.enter_context(start(folder))
        clients = [stack.enter_context(Client(name, store.sentinels, folder)) for name in names]
        counters = stack.enter_context(Counters(
            [counting_client(store) for _ in range(CONNECTIONS)], "counter", interval_s=INTERVAL_S))
        for client in clients:
            client.wait_for_more(WRITES)
        fault_s = time.monotonic()
        for process in store.victims:
            process.send_signal(signal_number)
        pauses_s = [pause_of(client, fault_s) for client in clients]
        counted = round_of(counters, fault_s, counters.go_on(WRITES, GIVE_UP_S))
        host, port = master_at(store.sentinels[1])
        with redis.Redis(host, port, DATABASE) as master:
            return {COUNTING: counted} | {client.name: Round(pause_s, count_lost(client, master), {})
                                          for client, pause_s in zip(clients, pauses_s, strict=True)}


def counting_client(store: Store) -> Any:
    asking = {"socket_timeout": 0.5, "socket_connect_timeout": 0.5, "retry": None}
    sentinel: Any = redis.Sentinel
    return sentinel(store.sentinels, sentinel_kwargs=asking, socket_timeout=1, socket_connect_timeout=1,
                    retry=Retry(NoBackoff(), 0)).master_for(NAME, db=DATABASE)


def pause_of(client: Any, fault_s: float) -> float:
    try:
        client.wait_for_more(WRITES, fault_s + GIVE_UP_S - time.monotonic())
    except AssertionError as error:                # it quotes the client's log
        print(error, flush=True)
        return float("inf")
    return longest_pause(client.acknowledged.copy().values(), fault_s)


def count_lost(client: Any, master: Any) -> int:
    acknowledged = set(client.acknowledged.copy())
    return len(acknowledged - set(map(int, master.smembers(f"done:{client.name}"))))


@contextlib.contextmanager
def resp_kv(folder: Path) -> Iterator[Store]:
    with SentinelCluster(folder, *EVERYSEC) as cluster:
        master = cluster.master()
        yield Store(cluster.sentinels[master:] + cluster.sentinels[:master], [cluster[master].process])


@contextlib.contextmanager
def redis_with_sentinels(folder: Path) -> Iterator[Store]:
    ports, sentinel_ports = [[free_port() for _ in range(3)] for _ in range(2)]
    with contextlib.ExitStack() as stack:
        def start(port: int, lines: list[str], *options: str) -> "subprocess.Popen[bytes]":
            path = folder / f"{port}.conf"
            path.write_text("\n".join([f"bind {HOST}", f"port {port}", f"dir {folder}", *lines, ""]))
            process = stack.enter_context(
                subprocess.Popen(["redis-server", path, *options], stdout=subprocess.DEVNULL))
            stack.callback(process.kill)
            return process

        servers = [start(port, ['save ""', f"dbfilename {port}.rdb", "repl-diskless-sync-delay 0",
                                *[f"replicaof {HOST} {ports[0]}"] * (port != ports[0])]) for port in ports]
        eventually(lambda: all(map(is_replicating, ports[1:])))
        watching = [f"sentinel monitor {NAME} {HOST} {ports[0]} 2",
                    f"sentinel down-after-milliseconds {NAME} {DOWN_AFTER_MS}",
                    f"sentinel failover-timeout {NAME} {FAILOVER_TIMEOUT_MS}"]
        sentinels = [start(port, watching, "--sentinel") for port in sentinel_ports]
        eventually(lambda: all(map(knows_all, sentinel_ports)))
        yield Store([(HOST, port) for port in sentinel_ports], [servers[0], sentinels[0]])


def is_replicating(port: int) -> bool:
    return bool(field(port, "replication", "master_link_status") == "up")


def knows_all(sentinel_port: int) -> bool:
    master = field(sentinel_port, "sentinel", "master0")
    return master is not None and (master["slaves"], master["sentinels"]) == (2, 3)


def field(port: int, section: str, name: str) -> Any:
    """Return a field of INFO, or None while the server does not answer."""
    try:
        with redis.Redis(HOST, port, retry=Retry(NoBackoff(), 0)) as client:
            info: Any = client.info(section)
    except redis.RedisError:
        return None
    return info.get(name)
