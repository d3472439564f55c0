"""Hit ratios under the same requests. The last half of each trace is counted.

Redis knows the time of a key's last use only to the second, and a trace takes a few. So an exact LRU of as
many keys is computed as well, and the goal is set against the better one.
"""

import random
import statistics
from argparse import Namespace
from collections import OrderedDict
from collections.abc import Iterator
from itertools import accumulate, count, islice

from redis import Redis

from benchmarks.server.servers import Server, free_port, redis, resp_kv

KEYS, VALUE_BYTES, BOUND = 200_000, 2000, "64mb"
REQUESTS, BATCH = 400_000, 100
TRACES = {"Zipf 0.99": 0, "a third are scans of 5,000 new keys": 5000, "the same with 20,000": 20_000}
POINTS_MAX = 2
NOISE = random.Random(1).randbytes(8 << 20)        # no table can compress it


def evicting(bound: str) -> tuple[str, ...]:
    return "--eviction-databases", "0", "--eviction-disk-bytes", bound


def value_of(number: int, size: int) -> bytes:
    start = number * 1_000_003 % (len(NOISE) - size)
    return NOISE[start:start + size]


def trace(seed: int, scan_keys: int) -> Iterator[int]:
    drawing, new = random.Random(seed), count(KEYS)
    weights = list(accumulate(rank ** -0.99 for rank in range(1, KEYS + 1)))
    while True:
        yield from drawing.choices(range(KEYS), cum_weights=weights, k=2 * scan_keys or REQUESTS)
        yield from islice(new, scan_keys)


def play(server: Server, numbers: Iterator[int]) -> tuple[float, float]:
    """Return the hit ratio in percent, and the mean number of keys meanwhile."""
    client, misses, sizes = Redis(port=server.port), 0, []
    for done in range(0, REQUESTS, BATCH):
        keys = {number: b"key:%07d" % number for number in islice(numbers, BATCH)}
        missed = {number for number, value in zip(keys, client.mget(keys.values()), strict=True) if not value}
        if missed:
            client.mset({keys[number]: value_of(number, VALUE_BYTES) for number in missed})
        if done >= REQUESTS // 2:
            misses += len(missed)
            if done % (50 * BATCH) == 0:
                sizes.append(int(server.ask("DBSIZE")[1:]))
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


def hold_keys(server: Server, keys: int) -> None:
    """Set the maxmemory at which an empty Redis holds so many keys."""
    client = Redis(port=server.port)
    for start in range(0, keys, BATCH):
        client.mset({b"old:%07d" % number: value_of(number, VALUE_BYTES)
                     for number in range(start, min(keys, start + BATCH))})
    client.config_set("maxmemory", server.info("memory")["used_memory"])
    client.flushall()


def one_round(seed: int, scan_keys: int) -> tuple[float, ...]:
    with Server("resp-kv", resp_kv(*evicting(BOUND)), free_port()) as ours:
        our_ratio, our_keys = play(ours, trace(seed, scan_keys))
    command = redis("--appendonly", "no", "--maxmemory-policy", "allkeys-lru")
    with Server("redis", command, free_port()) as peer:
        hold_keys(peer, round(our_keys))
        peer_ratio, peer_keys = play(peer, trace(seed, scan_keys))
    return our_ratio, our_keys, peer_ratio, peer_keys, exact_lru(trace(seed, scan_keys), round(our_keys))


def report(options: Namespace) -> None:
    print("| trace | hits, % | keys | Redis, % | keys | exact LRU, % | goal |")
    print("| --- | ---: | ---: | ---: | ---: | ---: | --- |")
    for name, scan_keys in TRACES.items():
        rounds = [one_round(seed, scan_keys) for seed in range(options.rounds)]
        ours, our_keys, peer, peer_keys, exact = map(statistics.median, zip(*rounds, strict=True))
        print(f"| {name} | {ours:.1f} | {our_keys:,.0f} | {peer:.1f} | {peer_keys:,.0f} | {exact:.1f} "
              f"| {'met' if ours >= max(peer, exact) - POINTS_MAX else 'missed'} |", flush=True)
