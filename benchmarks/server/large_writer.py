"""The latency of other clients beside one that writes values of 1 MB, on resp-kv and on redis-server.

    python -m benchmarks.server.large_writer --rounds 5 --seconds 5

The writer sends one SET at a time, of bytes that do not compress, to 1,000 keys in turn: at a fixed rate,
so that both servers carry the same load, and as fast as it can. The others send small SETs and GETs: one
client that pauses for a millisecond between commands, or the 50 clients of redis-benchmark. Each round
starts both servers anew, in alternating order. The table shows the medians of the rounds.
"""

import argparse
import multiprocessing
import os
import socket
import statistics
import time
from collections.abc import Callable
from itertools import count
from multiprocessing.sharedctypes import Synchronized
from typing import NamedTuple

from benchmarks.server import load
from benchmarks.server.neighbours import command, quantile
from benchmarks.server.servers import Server, free_port, redis, resp_kv

VALUE_BYTES, LARGE_KEYS = 1 << 20, 1000
RATES = {"50 a second": 50.0, "unlimited": float("inf")}
WARM_UP_S, PAUSE_S = 0.5, 0.001
REQUESTS_A_SECOND = 30_000         # roughly, of redis-benchmark: it is told a number, not a time


class Sample(NamedTuple):
    p50_ms: float
    p99_ms: float
    p999_ms: float
    writes_a_second: float
    rss_mb: float


Percentiles = tuple[float, float, float]
Others = Callable[[int, float], Percentiles]


def main(arguments: list[str] | None = None) -> None:
    options = parse(arguments)
    print(f"load average before: {os.getloadavg()[0]:.1f}, on {os.cpu_count()} cores")
    print(f"{'large writes':14}{'others':12}{'server':9}{'p50 ms':>8}{'p99 ms':>8}{'p99.9 ms':>10}"
          f"{'writes/s':>10}{'RSS MB':>8}  p99 of each round")
    for rate_name, rate in RATES.items():
        for others_name, others in {"1 client": one_client, "50 clients": fifty_clients}.items():
            if options.only not in f"{rate_name}, {others_name}":
                continue
            for server, samples in compare(rate, others, options).items():
                p50, p99, p999, writes, rss = map(statistics.median, zip(*samples, strict=True))
                rounds = " ".join(f"{sample.p99_ms:.2f}" for sample in samples)
                print(f"{rate_name:14}{others_name:12}{server:9}{p50:8.2f}{p99:8.2f}{p999:10.2f}"
                      f"{writes:10.0f}{rss:8.0f}  {rounds}", flush=True)


def parse(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="benchmarks.server.large_writer",
                                     description=__doc__.split("\n")[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--only", default="", help="rows that contain this, such as 'unlimited, 1 client'")
    parser.add_argument("directives", nargs="*", help="for resp-kv, after --")
    return parser.parse_args(arguments)


def compare(rate: float, others: Others, options: argparse.Namespace) -> dict[str, list[Sample]]:
    """Return the samples of all rounds, by server."""
    commands = {"resp-kv": resp_kv(*options.directives), "redis": redis()}
    samples: dict[str, list[Sample]] = {name: [] for name in commands}
    for number in range(options.rounds):
        for name in sorted(commands, reverse=number % 2 == 1):
            with Server(name, commands[name], free_port()) as server:
                samples[name].append(measure(server, rate, others, options.seconds))
    return samples


def measure(server: Server, rate: float, others: Others, seconds: float) -> Sample:
    written = multiprocessing.Value("q", 0)
    writer = multiprocessing.Process(target=write_large, args=(server.port, rate, written), daemon=True)
    writer.start()
    try:
        time.sleep(WARM_UP_S)
        began, before = time.monotonic(), written.value
        percentiles = others(server.port, seconds)
        writes_a_second = (written.value - before) / (time.monotonic() - began)
        if not writer.is_alive():
            raise RuntimeError(f"{server.name} refused a large value")
        return Sample(*percentiles, writes_a_second, server.rss_bytes() / 1e6)
    finally:
        writer.kill()
        writer.join()


def write_large(port: int, rate: float, written: "Synchronized[int]") -> None:
    """Write until the process is killed, or a write is refused."""
    value = os.urandom(VALUE_BYTES) + b"\r\n"
    with connect(port) as sock:
        began = time.monotonic()
        for number in count():
            time.sleep(max(0.0, began + number / rate - time.monotonic()))
            key = b"large:%03d" % (number % LARGE_KEYS)
            sock.sendall(b"*3\r\n$3\r\nSET\r\n$%d\r\n%b\r\n$%d\r\n" % (len(key), key, VALUE_BYTES))
            sock.sendall(value)
            if sock.recv(100) != b"+OK\r\n":
                return
            written.value += 1


def one_client(port: int, seconds: float) -> Percentiles:
    requests = command("SET", "small", "v" * 100), command("GET", "small")
    latencies: list[float] = []
    end = time.monotonic() + seconds
    with connect(port) as sock:
        while (began := time.monotonic()) < end:
            sock.sendall(requests[len(latencies) % 2])
            if sock.recv(1000)[:1] not in (b"+", b"$"):
                raise RuntimeError("a small command failed")
            latencies.append((time.monotonic() - began) * 1000)
            time.sleep(PAUSE_S)
    return quantile(latencies, 0.5), quantile(latencies, 0.99), quantile(latencies, 0.999)


def fifty_clients(port: int, seconds: float) -> Percentiles:
    """Return the worse of SET and GET for each percentile."""
    results = [load.run(port, test, int(REQUESTS_A_SECOND * seconds / 2), pipeline=1, clients=50,
                        value_bytes=100, keys=load.SMALL_KEYS) for test in ("set", "get")]
    p50, p99, p999 = (max(result.latency_ms[share] for result in results) for share in load.PERCENTILES)
    return p50, p99, p999


def connect(port: int) -> socket.socket:
    sock = socket.create_connection(("127.0.0.1", port))
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return sock


if __name__ == "__main__":
    main()
