"""Collections larger than memory, beside Redis and Kvrocks: cost of a command, first command, memory.

    python -m benchmarks.server.beyond_memory [--items N] [--budget-mb N] [--queues N]
                                              [--kvrocks PATH] [CASE ...]

Each case fills one key with 1,000 items of 100 bytes and another with `--items`, in a new server. It then
measures the CPU time of the whole process for each command, on both keys, with 16 commands in flight. resp-kv
is restarted to time its first command. The case `queues` spreads 20 times the budget over `--queues` lists.

The budget is that of resp-kv's memtables, block cache and collection cache together. Kvrocks gets the same
for its write buffers and block cache. Redis has no such limit, and shows what the data takes in memory.
"""

import argparse
import random
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from hashlib import sha384
from itertools import islice
from typing import Any

import hiredis

from benchmarks.server.servers import Server, free_port, redis, resp_kv

SMALL, ITEM_BYTES, IN_FLIGHT, FILLED_AT_ONCE = 1000, 100, 16, 500
# How item {n} is added, and the commands that are measured. {n} is a random item there, {pad} makes it 100
# bytes, and each command that removes an item has its partner that adds one.
CASES = {
    "list": ("RPUSH {key} {n}{pad}", ["RPUSH {key} {n}{pad}; LPOP {key}"]),
    "stream": ("XADD {key} * f {n}{pad}",
               ["XADD {key} * f {n}{pad}; XREADGROUP GROUP g c COUNT 1 NOACK STREAMS {key} >"]),
    "hash": ("HSET {key} {n} {pad}", ["HGET {key} {n}", "HSET {key} {n} {pad}"]),
    "set": ("SADD {key} {n}{pad}", ["SISMEMBER {key} {n}{pad}", "SREM {key} {n}{pad}; SADD {key} {n}{pad}"]),
    "zset": ("ZADD {key} {n} {n}{pad}", ["ZSCORE {key} {n}{pad}", "ZINCRBY {key} 1 {n}{pad}",
                                        "ZRANGEBYSCORE {key} {n} +inf LIMIT 0 10"]),
}
Start = Callable[[int, str], list[str]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--items", type=int, default=1_000_000)
    parser.add_argument("--budget-mb", type=int, default=64)
    parser.add_argument("--queues", type=int, default=100)
    parser.add_argument("--commands", type=int, default=10_000, help="that are measured for each cell")
    parser.add_argument("--kvrocks", metavar="PATH", help="the program; without it Kvrocks is left out")
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join([*CASES, "queues"]))
    options = parser.parse_args()
    if unknown := set(options.cases) - {*CASES, "queues"}:
        parser.error(f"no such case: {', '.join(sorted(unknown))}")
    stores = starts(options.budget_mb, options.kvrocks)
    print("| | " + " | ".join(stores) + " |\n| --- |" + " ---: |" * len(stores))
    for case in options.cases or [*CASES, "queues"]:
        columns = [measure(name, start, case, options) for name, start in stores.items()]
        for row in columns[0]:
            print(f"| {row} | " + " | ".join(column.get(row, "") for column in columns) + " |", flush=True)


def starts(budget_mb: int, kvrocks: str | None) -> dict[str, Start]:
    quarter = max(budget_mb // 4, 1)
    ours = resp_kv("--memtable-bytes", f"{quarter}mb", "--collection-cache-bytes", f"{quarter}mb",
                   "--block-cache-bytes", f"{2 * quarter}mb")
    stores = {"resp-kv": ours, "Redis": redis()}
    if kvrocks is not None:
        stores["Kvrocks"] = lambda port, folder: [
            kvrocks, "--bind", "127.0.0.1", "--port", str(port), "--dir", folder,
            "--rocksdb.block_cache_size", str(2 * quarter), "--rocksdb.write_buffer_size", str(quarter),
            "--rocksdb.max_write_buffer_number", "2"]
    return stores


def measure(name: str, start: Start, case: str, options: argparse.Namespace) -> dict[str, str]:
    """Return one column of the table."""
    small, sizes = {"small": SMALL}, {"large": options.items}
    if case == "queues":
        each = 20 * (options.budget_mb << 20) // ITEM_BYTES // options.queues
        sizes = {f"queue:{number}": each for number in range(options.queues)}
    add, forms = CASES["list" if case == "queues" else case]
    column = {}
    with tempfile.TemporaryDirectory() as folder:
        with Server(name, start, free_port(), directory=folder) as server:
            for key, size in (small | sizes).items():
                send(server, (filled(add, key, n)[0] for n in range(size)), FILLED_AT_ONCE)
                send(server, [("XGROUP", "CREATE", key, "g", "0")] if case == "stream" else [], 1)
            server.settle()
            column[f"{case}: loading, s of CPU"] = f"{server.cpu_seconds():.0f}"
            for form in forms:
                costs = [cost_usec(server, form, keys, options.commands) for keys in (small, sizes)]
                names = " + ".join(line.split()[0] for line in form.split(";"))
                column[f"{case}: {names}, us, small / large"] = "{:.1f} / {:.1f}".format(*costs)
            column[f"{case}: peak resident memory, MB"] = str(peak_mb(server))
        if name == "resp-kv":
            with Server(name, start, free_port(), directory=folder) as server:
                began_s = time.monotonic()
                send(server, filled(forms[-1], next(iter(sizes)), SMALL), 1)
                took_ms = (time.monotonic() - began_s) * 1e3
                column[f"{case}: first command after a restart, ms"] = f"{took_ms:.1f}"
    return column


def filled(form: str, key: str, n: int) -> list[tuple[str, ...]]:
    """The padding is the same for the same item, and compresses to about half."""
    pad = sha384(b"%d" % n).hexdigest()
    return [tuple(line.format(key=key, n=n, pad=pad[:ITEM_BYTES - 7]).split()) for line in form.split(";")]


def cost_usec(server: Server, form: str, sizes: dict[str, int], count: int) -> float:
    draw = random.Random(form)
    commands = [command for key in draw.choices(list(sizes), k=count)
                for command in filled(form, key, draw.randrange(sizes[key]))]
    before_s = server.cpu_seconds()
    send(server, commands, IN_FLIGHT)
    return float((server.cpu_seconds() - before_s) / len(commands) * 1e6)


def send(server: Server, commands: Iterable[tuple[str, ...]], at_once: int) -> None:
    """Raise the first error among the replies."""
    reader = hiredis.Reader()
    rest: Iterator[Any] = iter(commands)
    with server.connect() as sock:
        while some := list(islice(rest, at_once)):
            sock.sendall(b"".join(map(hiredis.pack_command, some)))
            for _ in some:
                while (reply := reader.gets()) is False:
                    reader.feed(sock.recv(1 << 20) or b"-the server has gone\r\n")
                if isinstance(reply, Exception):
                    raise reply


def peak_mb(server: Server) -> int:
    with open(f"/proc/{server.process.pid}/status", "rb") as file:
        return next(int(line.split()[1]) >> 10 for line in file if line.startswith(b"VmHWM"))


if __name__ == "__main__":
    main()
