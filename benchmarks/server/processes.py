"""What `processes 2` costs: the CPU of all processes for each command, beside that of one process.

    python -m benchmarks.server.processes
    python -m benchmarks.server.processes --baseline ../resp-kv-0.4.0      # also two processes of that tree

redis-benchmark sends GET, SET and INCR of random keys from 50 clients, singly and in pipelines of 16. A plain
client uses the shared port. A cluster client sends each key to the port of its process. The servers run at
once and are loaded in turns, and a figure is the median of the rounds. A baseline has to be built already.
"""

import argparse
import contextlib
import socket
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks.server.revisions import REPOSITORY, served_from
from benchmarks.server.servers import Server
from resp_kv.config.addresses import CLUSTER_CLIENT_OFFSET

COMMANDS, PIPELINES = ("SET", "GET", "INCR"), (1, 16)
KEYS, VALUE_BYTES = 10_000, 100
PIPELINED_TIMES = {"SET": 10, "GET": 20, "INCR": 5}        # as many, or periodic work would count too much
PORTS = range(7500, 8000, 3)   # the shared one, and one for each process
BUS_OFFSET = 10_000
RUN_S_MAX = 120


class Column(NamedTuple):
    title: str
    server: Any
    is_cluster_client: bool = False


def main() -> None:
    options = parse()
    rows: list[tuple[str, int]] = list(product(options.commands, PIPELINES))
    samples = defaultdict(list)
    with contextlib.ExitStack() as stack:
        columns = list(start_servers(stack, options.baseline))
        for column, command in product(columns, ("SET", "INCR")):      # the keys exist, and have leaders
            cpu_us(column, command, PIPELINES[-1], options.requests)
        for turn in range(options.rounds):
            for row, column in product(rows, columns[::-1] if turn % 2 else columns):
                samples[row, column.title].append(cpu_us(column, row[0], row[1], options.requests))
            print(f"round {turn + 1} of {options.rounds}", file=sys.stderr, flush=True)
    print("| µs of CPU for each command |", " | ".join(column.title for column in columns), "|")
    print("| --- |" + " ---: |" * len(columns))
    for row in rows:
        medians = [statistics.median(samples[row, column.title]) for column in columns]
        print(f"| `{row[0]}`, P={row[1]} |", " | ".join(f"{median:.1f}" for median in medians), "|")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="benchmarks.server.processes", description=__doc__.split("\n")[0])
    parser.add_argument("--baseline", type=Path, metavar="TREE", help="a built source tree to compare with")
    parser.add_argument("--commands", nargs="+", choices=COMMANDS, default=COMMANDS)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--requests", type=int, default=10_000, help="in each run without pipelines")
    options = parser.parse_args()
    if options.baseline and not (options.baseline / "resp_kv").is_dir():
        parser.error(f"{options.baseline} is no source tree of resp-kv")
    if min(options.rounds, options.requests) < 1:
        parser.error("--rounds and --requests must be positive")
    return options


def start_servers(stack: contextlib.ExitStack, baseline: Path | None) -> Iterator[Column]:
    def start(tree: Path, processes: int) -> Any:
        command = served_from(tree.resolve(), "--processes", str(processes))
        return stack.enter_context(Server("processes", command, next(filter(are_free, PORTS))))

    yield Column("one process", start(REPOSITORY, 1))
    for title, tree in (("two", REPOSITORY), ("baseline's two", baseline)):
        if tree is not None:
            server = start(tree, 2)
            yield Column(f"{title}, plain client", server)
            yield Column(f"{title}, cluster client", server, True)


def are_free(first_port: int) -> bool:
    try:
        for port, offset in product(range(first_port, first_port + PORTS.step),
                                    (0, CLUSTER_CLIENT_OFFSET, BUS_OFFSET)):
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", port + offset))
    except OSError:
        return False
    return True


def cpu_us(column: Column, command: str, pipeline: int, requests: int) -> float:
    """Run one load. Raises RuntimeError if a command fails, which ends redis-benchmark."""
    count = requests * (PIPELINED_TIMES[command] if pipeline > 1 else 1)
    port = column.server.port + column.is_cluster_client       # it takes this port for that of one process
    words = ["redis-benchmark", "-q", "-p", port, "-t", command, "-n", count, "-P", pipeline,
             "-r", KEYS, "-d", VALUE_BYTES, *["--cluster"] * column.is_cluster_client]
    before = cpu_seconds(column.server.process.pid)
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=RUN_S_MAX)
    if done.returncode:
        raise RuntimeError(f"{command} at {column.title}: {done.stdout[-500:]}{done.stderr[-500:]}")
    return (cpu_seconds(column.server.process.pid) - before) * 1e6 / count


def cpu_seconds(pid: int) -> float:
    """Return the user and kernel time of a process and its running children."""
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return sum(time.clock_gettime(~one << 3 | 2) for one in (pid, *map(int, children)))


if __name__ == "__main__":
    main()
