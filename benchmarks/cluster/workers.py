"""What blocked workers cost, while they are idle and when a job wakes one: Redis, one node and three.

    python -m benchmarks.cluster.workers [--only idle|wake] [--seconds 10] [--baseline FOLDER]

Idle: 300 workers repeat BRPOP on 50 empty queues with a time-out of two seconds, as Sidekiq does. All sides
are measured at the same time. Wake: one job at a time goes to the longest waiting of 30 workers, which then
waits again; the CPU time includes the command that adds the job. Clients are spread over the nodes.
"""

import argparse
import asyncio
import time
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from benchmarks.cluster.report import line
from benchmarks.cluster.stores import NODES, Store, founded
from benchmarks.server.revisions import served_from
from benchmarks.server.servers import Server, redis, resp_kv

IDLE_WORKERS, QUEUES, TIMEOUT_S = 300, 50, 2
IDLE_CASES = ("no clients", 0, 0), ("idle, db 0", IDLE_WORKERS, 0), ("idle, db 1", IDLE_WORKERS, 1)
WARM_UP_S = 6
TIMES_REDIS_MAX, CLUSTER_PERCENT_MAX = 2, 5
WOKEN_WORKERS, JOBS = 30, 2000
WAKE_UPS = {"BLPOP": ("RPUSH list job", "BLPOP list 5"), "BZPOPMIN": ("ZADD set 0 job", "BZPOPMIN set 5")}

Stream = tuple[asyncio.StreamReader, asyncio.StreamWriter]


def main(arguments: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="benchmarks.cluster.workers", description=__doc__.split("\n")[0])
    parser.add_argument("--only", choices=("idle", "wake"))
    parser.add_argument("--seconds", type=float, default=10, help="for which idle workers are measured")
    parser.add_argument("--port", type=int, default=7401, help="the first of five, or eight with --baseline")
    parser.add_argument("--baseline", type=Path, metavar="FOLDER", help="another built tree, on three nodes")
    options = parser.parse_args(arguments)
    with ExitStack() as running:
        port = options.port
        stores = [Store("Redis", [running.enter_context(Server("redis", redis(), port + NODES))]),
                  Store("one node", [running.enter_context(Server("node", resp_kv(), port + NODES + 1))]),
                  Store("three nodes", running.enter_context(founded(port, resp_kv)))]
        if options.baseline:
            command = partial(served_from, options.baseline.resolve())
            stores.append(Store("baseline", running.enter_context(founded(port + NODES + 2, command))))
        print(f"{'':32}" + "".join(f"{store.name:>14}" for store in stores))
        if options.only != "wake":
            asyncio.run(report_idle(stores, options.seconds))
        if options.only != "idle":
            asyncio.run(report_wake_ups(stores))


async def report_idle(stores: list[Store], seconds: float) -> None:
    for title, workers, db in IDLE_CASES:
        percents = await asyncio.gather(*[idle_percent(store, workers, db, seconds) for store in stores])
        print(f"{title + ', % of a core':32}" + "".join(f"{one:14.2f}" for one in percents), flush=True)
    theirs, one, three = percents[:3]
    print(line(one <= TIMES_REDIS_MAX * theirs, "idle workers on one node, times Redis", one / theirs,
               f"<= {TIMES_REDIS_MAX}"))
    print(line(three <= CLUSTER_PERCENT_MAX, "idle workers on three nodes, in percent of a core", three,
               f"<= {CLUSTER_PERCENT_MAX}"))


async def report_wake_ups(stores: list[Store]) -> None:
    for name, (push, pop) in WAKE_UPS.items():
        costs = [await wake_up_usec(store, push, pop) for store in stores]
        print(f"{f'wake {name}, CPU us a job':32}" + "".join(f"{cost:14.0f}" for cost in costs), flush=True)


async def idle_percent(store: Store, workers: int, db: int, seconds: float) -> float:
    request = encoded(f"BRPOP {' '.join(f'queue:{number}' for number in range(QUEUES))} {TIMEOUT_S}")
    end_s = time.monotonic() + WARM_UP_S + seconds

    async def work(number: int) -> None:
        reader, writer = await connect(store, number, db)
        await asyncio.sleep(TIMEOUT_S * number / workers)
        while time.monotonic() < end_s:
            writer.write(request)
            if (reply := await reader.readline()) != b"*-1\r\n":
                raise RuntimeError(f"{store.name} answered {reply!r}")
        writer.close()

    working = asyncio.gather(*map(work, range(workers)))
    await asyncio.sleep(WARM_UP_S)
    before, began_s = sum(store.cpu_seconds()), time.monotonic()
    await asyncio.sleep(seconds)
    percent: float = 100 * (sum(store.cpu_seconds()) - before) / (time.monotonic() - began_s)
    await working
    return percent


async def wake_up_usec(store: Store, push: str, pop: str) -> float:
    served: asyncio.Queue[bytes] = asyncio.Queue()

    async def work(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            writer.write(encoded(pop))
            if (reply := await reader.read(4096)) != b"*-1\r\n":
                served.put_nowait(reply)

    streams = [await connect(store, number, 1) for number in range(WOKEN_WORKERS + NODES)]
    workers = [asyncio.create_task(work(*stream)) for stream in streams[NODES:]]
    await asyncio.sleep(0.5)
    before = sum(store.cpu_seconds())
    for number in range(JOBS):
        reader, writer = streams[number % NODES]
        writer.write(encoded(push))
        await reader.readline()
        if b"job" not in (reply := await served.get()):
            raise RuntimeError(f"{store.name} answered {reply!r}")
    usec: float = 1e6 * (sum(store.cpu_seconds()) - before) / JOBS
    for worker in workers:
        worker.cancel()
    for _, writer in streams:
        writer.close()
    return usec


async def connect(store: Store, number: int, db: int) -> Stream:
    reader, writer = await asyncio.open_connection("127.0.0.1", store.ports[number % len(store.ports)])
    writer.write(encoded(f"SELECT {db}"))
    await reader.readline()
    return reader, writer


def encoded(command: str) -> bytes:
    words = command.encode().split()
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)


if __name__ == "__main__":
    main()
