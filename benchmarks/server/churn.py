"""Steady churn on one node, on three nodes and on Redis: do disk, memory and latency stay flat?

    python -m benchmarks.server.churn --minutes 30 --plot FILE

Each round creates a session that expires and renews an older one, moves a job through a queue with a backlog,
adds to a capped stream, and slides a window of one minute. So the live data stops growing after a few
minutes. All servers have their default settings, and get the same rounds at the same fixed rate.
Times are those at which the rounds were due, so the curves of a store that falls behind end early.
"""

import argparse
import contextlib
import os
import random
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event
from typing import Any, NamedTuple

from redis import Redis

from benchmarks.cluster.stores import founded
from benchmarks.elastic.curves import Curve, curves
from benchmarks.server.servers import Server, redis, resp_kv

SESSION_S, WINDOW_S = 120, 60
BACKLOG, STREAM_ENTRIES = 2000, 2000
SAMPLE_S, PERIODS = 20, 6          # one point of the plot; rows of the table for each store
COLORS = ("#1f5fa8", "#2e8b57", "#c0392b")


class Sample(NamedTuple):
    """Disk and memory are those of the store's largest process."""

    second: float
    disk_mb: float
    memory_mb: float
    p99_ms: float


def commands_of(number: int, rate: int, value_bytes: int) -> Iterator[tuple[Any, ...]]:
    """Yield the commands of one round. Values are random, so compression hides nothing."""
    now_ms = int(time.time() * 1000)
    yield "HSET", f"session:{number}", "user", number, "cart", os.urandom(value_bytes)
    yield "EXPIRE", f"session:{number}", SESSION_S
    yield "EXPIRE", f"session:{number - random.randrange(rate * SESSION_S)}", SESSION_S
    yield "LPUSH", "queue", os.urandom(value_bytes)
    if number >= BACKLOG:
        yield "RPOP", "queue"
    yield "XADD", "stream", "MAXLEN", STREAM_ENTRIES, "*", "event", os.urandom(value_bytes)
    yield "ZADD", "window", now_ms, f"request:{number}"
    yield "ZREMRANGEBYSCORE", "window", "-inf", now_ms - WINDOW_S * 1000


def churn(servers: list[Any], options: argparse.Namespace, stop: Event) -> list[Sample]:
    """Load a store through its first server until the time is up or `stop` is set."""
    samples: list[Sample] = []
    seconds: list[float] = []
    began_s = time.monotonic()
    with Redis(port=servers[0].port, protocol=2) as client:
        for number in range(1, int(options.minutes * 60 * options.rate) + 1):
            elapsed_s = time.monotonic() - began_s
            if elapsed_s > options.minutes * 60 + SAMPLE_S or stop.wait(
                    max(0.0, number / options.rate - elapsed_s)):
                break
            for words in commands_of(number, options.rate, options.value_bytes):
                sent_s = time.perf_counter()
                client.execute_command(*words)
                seconds.append(time.perf_counter() - sent_s)
            if number % (SAMPLE_S * options.rate) == 0:
                samples.append(Sample(
                    number / options.rate, max(server.disk_bytes() for server in servers) / 1e6,
                    max(server.rss_bytes() for server in servers) / 1e6,
                    statistics.quantiles(seconds, n=100)[-1] * 1000))
                seconds.clear()
    return samples


def print_table(results: dict[str, list[Sample]]) -> None:
    print("| store | minutes | disk MB, mean (most) | memory MB, mean (most) | p99 ms, median |")
    print("| --- | --- | --- | --- | --- |")
    for name, samples in results.items():
        length = max(1, -(-len(samples) // PERIODS))
        for first in range(0, len(samples), length):
            seconds, disk, memory, p99 = zip(*samples[first:first + length], strict=True)
            print(f"| {name} | {(seconds[0] - SAMPLE_S) / 60:.1f} to {seconds[-1] / 60:.1f} "
                  f"| {statistics.mean(disk):.0f} ({max(disk):.0f}) "
                  f"| {statistics.mean(memory):.0f} ({max(memory):.0f}) | {statistics.median(p99):.1f} |")


def plot(results: dict[str, list[Sample]], title: str) -> str:
    return str(curves(title, [
        [Curve(f"{label}: {name}", [(one.second, getattr(one, field)) for one in samples], color)
         for (name, samples), color in zip(results.items(), COLORS, strict=True)]
        for field, label in (("disk_mb", "disk, MB"), ("memory_mb", "memory, MB"), ("p99_ms", "p99, ms"))]))


def parser() -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    made.add_argument("--minutes", type=float, default=30)
    made.add_argument("--rate", type=int, default=25, help="rounds a second, of eight commands each")
    made.add_argument("--value-bytes", type=int, default=1000)
    made.add_argument("--port", type=int, default=7700, help="the first of five")
    made.add_argument("--plot", type=Path, help="write the curves to this SVG file")
    return made


def main() -> None:
    options = parser().parse_args()
    if options.minutes * 60 < SAMPLE_S or options.rate < 1 or options.value_bytes < 0:
        parser().error(f"it needs at least {SAMPLE_S} seconds, one round a second, and a size of values")
    with contextlib.ExitStack() as running:
        stores = {"one node": [running.enter_context(Server("single", resp_kv(), options.port))],
                  "three nodes": running.enter_context(founded(options.port + 1, resp_kv)),
                  "Redis": [running.enter_context(Server("redis", redis(), options.port + 4))]}
        pool, stop = running.enter_context(ThreadPoolExecutor(len(stores))), Event()
        running.callback(stop.set)
        loads = {name: pool.submit(churn, servers, options, stop) for name, servers in stores.items()}
        results = {name: load.result() for name, load in loads.items()}
    print_table(results)
    if options.plot:
        options.plot.write_text(plot(results, f"Churn at {options.rate} rounds a second"))


if __name__ == "__main__":
    main()
