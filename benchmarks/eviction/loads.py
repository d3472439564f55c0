"""What the clients of a cache do. Each reads a batch of keys, and writes those that it has missed.

A load differs from the first in its trace of keys, or in commands that must not change which keys stay.
"""

import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import accumulate, count, islice

KEYS, VALUE_BYTES = 100_000, 4000
SETTINGS = 7000                    # about two thirds of the keys that the cache holds
TTL_S = 3600

Command = tuple[str | bytes | int, ...]


def zipf(seed: int, scan_keys: int = 0) -> Iterator[int]:
    """Yield the numbers of keys. With `scan_keys`, every third request belongs to a scan of new keys."""
    drawing, new = random.Random(seed), count(KEYS)
    weights = list(accumulate(rank ** -0.99 for rank in range(1, KEYS + 1)))
    while True:
        yield from drawing.choices(range(KEYS), cum_weights=weights, k=2 * scan_keys or KEYS)
        yield from islice(new, scan_keys)


def short_scans(seed: int) -> Iterator[int]:
    return zipf(seed, 2500)


def long_scans(seed: int) -> Iterator[int]:
    return zipf(seed, 10_000)


def settings_beside_pages(seed: int) -> Iterator[int]:
    """Most of the cache is hot, and every sixth request is for a page that nobody reads again."""
    drawing = random.Random(seed)
    for page in count(KEYS):
        yield from drawing.choices(range(SETTINGS), k=5)
        yield page


@dataclass(frozen=True)
class Load:
    """`looks` are sent with each batch, for as many keys that were requested some time ago. With `no_touch`
    their connection has said CLIENT NO-TOUCH."""

    trace: Callable[[int], Iterator[int]] = zipf
    read: Callable[[bytes], Command] = lambda key: ("GET", key)
    write: Callable[[bytes, bytes], list[Command]] = lambda key, value: [("SET", key, value)]
    looks: tuple[str, ...] = ()
    no_touch: bool = False
    has_listener: bool = False


def set_and_expire(key: bytes, value: bytes) -> list[Command]:
    return [("SET", key, value), ("EXPIRE", key, TTL_S)]


LOADS = {
    "Zipf 0.99": Load(),
    "a third of the requests are scans of 10,000 new keys": Load(long_scans),
    "scans of 2,500, with `SET` and `EXPIRE`": Load(short_scans, write=set_and_expire),
    "the same scans, and each new key is read once": Load(
        short_scans, write=lambda key, value: [("SET", key, value), ("GET", key)]),
    "the same scans of hashes, and a listener to all events": Load(
        short_scans, read=lambda key: ("HGET", key, "page"),
        write=lambda key, value: [("HSET", key, "page", value), ("EXPIRE", key, TTL_S)], has_listener=True),
    "Zipf, read by scripts, beside `TTL`, `TYPE` and `EXISTS`": Load(
        read=lambda key: ("EVAL", "return redis.call('GET', KEYS[1])", 1, key),
        looks=("TTL", "TYPE", "EXISTS")),
    "Zipf, beside `STRLEN` under `CLIENT NO-TOUCH`": Load(looks=("STRLEN",), no_touch=True),
    "7,000 equally hot keys, beside pages with `SET` and `EXPIRE`": Load(
        settings_beside_pages, write=set_and_expire),
}
