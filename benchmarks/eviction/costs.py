"""What eviction costs in CPU and memory. CPU counts all threads, until the server is idle again."""

import statistics
import subprocess
from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import count, islice

from benchmarks.eviction.hits import evicting, value_of
from benchmarks.scale.nodes import number_in
from benchmarks.server.revisions import served_from
from benchmarks.server.servers import Server, free_port, resp_kv

MIB = 1 << 20
CLIENTS = 50
SET = b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$%d\r\n%b\r\n"
WRITE_ROWS = (100, 1), (100, 16), (1000, 1), (10_000, 1)   # bytes of a value, and commands in a pipeline
PAIR_BYTES = 30                    # that a key and its record add
WRITTEN_SHARE = 0.4                # of the bound, in one turn
WRITES_MAX, READS_MAX = 2, 1.02
READ_KEYS, READS = 100_000, 300_000
MAXMEMORY_MB, SMALL_BOUND_MB = 200, 64


def write(server: Server, numbers: Iterator[int], keys: int, value_bytes: int, pipeline: int) -> float:
    """Write about so many new keys through all clients in turn. Return the CPU of one in microseconds."""
    turns, began_s = max(1, keys // (CLIENTS * pipeline)), server.cpu_seconds()
    with ExitStack() as stack:
        sockets = [stack.enter_context(server.connect()) for _ in range(CLIENTS)]
        readers = [stack.enter_context(sock.makefile("rb")) for sock in sockets]
        for _ in range(turns):
            for sock in sockets:
                sock.sendall(b"".join([SET % (number, value_bytes, value_of(number, value_bytes))
                                       for number in islice(numbers, pipeline)]))
            for reader in readers:
                if (replies := reader.read(5 * pipeline)) != b"+OK\r\n" * pipeline:
                    raise RuntimeError(f"{server.name} has answered {replies + reader.readline()!r}")
    server.settle()
    return float((server.cpu_seconds() - began_s) / (turns * CLIENTS * pipeline) * 1e6)


def report_writes(options: Namespace) -> None:
    print("| SET | empty, µs | full, µs | ratio | goal |\n| --- | ---: | ---: | ---: | --- |")
    command = resp_kv(*evicting(f"{options.megabytes}mb"))
    for value_bytes, pipeline in WRITE_ROWS:
        numbers, bound_keys = count(), options.megabytes * MIB // (value_bytes + PAIR_BYTES)
        keys, rounds = int(WRITTEN_SHARE * bound_keys), []
        with Server("full", command, free_port()) as full:
            write(full, numbers, 2 * bound_keys, value_bytes, max(1, 10_000 // value_bytes))
            for _ in range(options.rounds):
                with Server("empty", command, free_port()) as empty:
                    rounds.append([write(each, numbers, keys, value_bytes, pipeline)
                                   for each in (empty, full)])
        empty_us, full_us = map(statistics.median, zip(*rounds, strict=True))
        ratio = full_us / empty_us
        print(f"| {value_bytes:,} bytes, P={pipeline} | {empty_us:.1f} | {full_us:.1f} | {ratio:.2f} "
              f"| {'met' if ratio <= WRITES_MAX else 'missed'} |", flush=True)


def read(server: Server, pipeline: int) -> float:
    reads, began_s = READS * (5 if pipeline > 1 else 1), server.cpu_seconds()
    subprocess.run(["redis-benchmark", "-p", str(server.port), "-q", "-t", "get", "-n", str(reads),
                    "-r", str(READ_KEYS), "-P", str(pipeline)], check=True, capture_output=True)
    return float((server.cpu_seconds() - began_s) / reads * 1e6)


def report_reads(options: Namespace) -> None:
    """The bound is so large that it changes no size of the engine, and so only the noting of reads counts."""
    commands = {"off": resp_kv(), "on": resp_kv(*evicting("100gb"))}
    if options.baseline:
        commands["baseline"] = served_from(options.baseline.resolve())
    print(f"| GET | {', µs | '.join(commands)}, µs | on to off | goal |\n"
          f"| --- |{' ---: |' * len(commands)} ---: | --- |")
    with ExitStack() as stack:
        servers = [stack.enter_context(Server(name, each, free_port())) for name, each in commands.items()]
        for server in servers:
            write(server, count(), READ_KEYS, 100, 100)
        for pipeline in (1, 16):
            rounds = [[read(server, pipeline) for server in servers] for _ in range(options.rounds)]
            medians = list(map(statistics.median, zip(*rounds, strict=True)))
            ratio = medians[1] / medians[0]
            print(f"| P={pipeline} | {' | '.join(f'{each:.3f}' for each in medians)} | {ratio:.3f} "
                  f"| {'met' if ratio <= READS_MAX else 'missed'} |", flush=True)


def report_memory(_options: Namespace) -> None:
    print("| bound, MB | keys | peak memory, MB | goal |\n| ---: | ---: | ---: | --- |")
    for megabytes in (SMALL_BOUND_MB, 10 * SMALL_BOUND_MB):
        command = resp_kv(*evicting(f"{megabytes}mb"), "--maxmemory", f"{MAXMEMORY_MB}mb")
        with Server("resp-kv", command, free_port()) as server:
            write(server, count(), int(1.2 * megabytes * MIB / (100 + PAIR_BYTES)), 100, 100)
            read(server, 16)
            keys = int(server.ask("DBSIZE")[1:])
            peak_mb = number_in(server.process.pid, "status", "VmHWM") / 1024
        print(f"| {megabytes} | {keys:,} | {peak_mb:.0f} "
              f"| {'met' if peak_mb <= MAXMEMORY_MB else 'missed'} |", flush=True)
