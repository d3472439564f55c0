"""Hit ratios under the same requests, on one node and on three. The last half of each trace is counted.

Redis knows the time of a key's last use only to the second, and a trace takes a few. So an exact LRU of as
many keys is computed as well, and the goal is set against the better one.
"""

import random
import statistics
from argparse import Namespace
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import cycle, islice
from typing import Any

from redis import Redis

from benchmarks.cluster.stores import founded
from benchmarks.eviction.loads import LOADS, VALUE_BYTES, Command, Load
from benchmarks.server.servers import Server, free_port, redis, resp_kv

BOUND = "64mb"
REQUESTS, BATCH = 150_000, 100
LOOKED_KEYS = 10_000               # the last ones that were written
POINTS_MAX = 2
NOISE = random.Random(1).randbytes(8 << 20)        # no table can compress it


def evicting(bound: str) -> tuple[str, ...]:
    return "--eviction-databases", "0", "--eviction-disk-bytes", bound


def value_of(number: int, size: int) -> bytes:
    start = number * 1_000_003 % (len(NOISE) - size)
    return NOISE[start:start + size]


def key_of(number: int) -> bytes:
    return b"key:%07d" % number


def send(client: Redis, commands: Iterable[Command]) -> list[Any]:
    pipeline = client.pipeline(transaction=False)
    for command in commands:
        pipeline.execute_command(*command)  # type: ignore[no-untyped-call]
    return pipeline.execute()


def write(client: Redis, load: Load, numbers: Iterable[int]) -> None:
    send(client, [command for number in numbers
                  for command in load.write(key_of(number), value_of(number, VALUE_BYTES))])


def play(servers: Sequence[Server], load: Load, seed: int) -> tuple[float, float]:
    """Return the hit ratio in percent, and the mean number of keys meanwhile. Batches go to all servers."""
    clients = [Redis(port=server.port) for server in servers]
    looker, listener = Redis(port=servers[0].port), clients[0].pubsub()
    looker.client_no_touch("ON" if load.no_touch else "OFF")
    if load.has_listener:
        for client in clients:
            client.config_set("notify-keyspace-events", "EA")
        listener.psubscribe("__keyevent@0__:*")
    trace, drawing = load.trace(seed), random.Random(seed)
    past: list[int] = []
    misses, sizes = 0, []
    for done, client in zip(range(0, REQUESTS, BATCH), cycle(clients)):
        numbers = list(dict.fromkeys(islice(trace, BATCH)))
        values = send(client, [load.read(key_of(number)) for number in numbers])
        missed = [number for number, value in zip(numbers, values, strict=True) if not value]
        write(client, load, missed)
        past = (past + missed)[-LOOKED_KEYS:]
        send(looker, [(name, key_of(drawing.choice(past)))
                      for name in islice(cycle(load.looks), BATCH)])
        while load.has_listener and listener.get_message():
            pass
        if done >= REQUESTS // 2:
            misses += len(missed)
            if done % (50 * BATCH) == 0:
                sizes.append(int(servers[0].ask("DBSIZE")[1:]))
    return 100 * (1 - misses / (REQUESTS // 2)), statistics.mean(sizes)


def exact_lru(numbers: Iterator[int], keys: int) -> float:
    """Return the hit ratio in percent."""
    held: OrderedDict[int, None] = OrderedDict()
    misses = 0
    for done, number in enumerate(islice(numbers, REQUESTS)):
        misses += done >= REQUESTS // 2 and number not in held
        held[number] = None
        held.move_to_end(number)
        if len(held) > keys:
            held.popitem(last=False)
    return 100 * (1 - misses / (REQUESTS // 2))


def hold_keys(server: Server, load: Load, keys: int) -> None:
    """Set the maxmemory at which an empty Redis holds so many keys."""
    client = Redis(port=server.port)
    for start in range(0, keys, BATCH):
        write(client, load, range(start, min(keys, start + BATCH)))
    client.config_set("maxmemory", server.info("memory")["used_memory"])
    client.flushall()


@contextmanager
def started(nodes: int, port: int) -> Iterator[list[Server]]:
    if nodes == 1:
        with Server("resp-kv", resp_kv(*evicting(BOUND)), port) as server:
            yield [server]
    else:
        with founded(port, resp_kv, evicting(BOUND)) as servers:
            yield servers


def one_round(options: Namespace, nodes: int, load: Load, seed: int) -> tuple[float, ...]:
    with started(nodes, options.port) as ours:
        our_ratio, our_keys = play(ours, load, seed)
    command = redis("--appendonly", "no", "--maxmemory-policy", "allkeys-lru", program=options.redis)
    with Server("redis", command, free_port()) as peer:
        hold_keys(peer, load, round(our_keys))
        peer_ratio, peer_keys = play([peer], load, seed)
    return our_ratio, our_keys, peer_ratio, peer_keys, exact_lru(load.trace(seed), round(our_keys))


def report(options: Namespace) -> None:
    print("| load | nodes | hits, % | keys | Redis, % | keys | exact LRU, % | goal |")
    print("| --- | ---: | ---: | ---: | ---: | ---: | ---: | --- |")
    for nodes in options.nodes:
        for name, load in LOADS.items():
            rounds = [one_round(options, nodes, load, seed) for seed in range(options.rounds)]
            ours, our_keys, peer, peer_keys, exact = map(statistics.median, zip(*rounds, strict=True))
            print(f"| {name} | {nodes} | {ours:.1f} | {our_keys:,.0f} | {peer:.1f} | {peer_keys:,.0f} "
                  f"| {exact:.1f} | {'met' if ours >= max(peer, exact) - POINTS_MAX else 'missed'} |",
                  flush=True)
