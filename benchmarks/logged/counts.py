"""What one command costs at three nodes together, in counts that do not depend on the machine.

One client sends a pipeline to each node in turn, and waits for it. So a pipeline of 16 stands for a turn with
as many clients. Python gets each object from malloc, whose calls are the allocations (calls.c).

A second cluster runs under callgrind, for the instructions outside the kernel. That is so slow that timers
and their frames would outweigh the commands, so only the functions that serve requests count. Leases
also run out now and then, which adds work, so the least of several samples counts.
"""

import argparse
import os
import random
import re
import subprocess
import time
from array import array
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from benchmarks.nodes.kinds import OF_REQUESTS
from benchmarks.nodes.measure import TappedCluster
from benchmarks.server.baseline import BASELINE_COMMIT, built
from benchmarks.server.revisions import REPOSITORY

SOURCE = Path(__file__).with_name("calls.c")
COLUMNS = ("frames", "system calls", "records", "log bytes", "allocations", "instructions")
KEYS = 2000
WARM_UP_S = 3                          # for leaders, leases and the favoured node
PIPELINES, PROFILED_PIPELINES = 1500, 30
SAMPLES = 3
CALLGRIND = ("valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", "--compress-strings=no")
DISPATCHING = re.compile(r"\S*(Coordinator_receive|Driver_serve\w*)\b")
SERVING_CALL = re.compile(
    r"^cfn=\S*(?:Connection_receive|Driver_finish|RemoteCommands_receive_command|CommitLogs_receive"
    r"|Requests_receive|Answers_receive|BlindWrites_receive_forward)\b.*\ncalls=.*\n\S+ (\d+)", re.MULTILINE)


class Row(NamedTuple):
    name: str
    words: Callable[[int], tuple[str, ...]]            # of the command for a key's number
    depth: int
    is_transaction: bool = False


def plain_set(number: int) -> tuple[str, ...]:
    return "SET", f"string:{number}", "x" * 100


def get(number: int) -> tuple[str, ...]:
    return "GET", f"string:{number}"


def incr(number: int) -> tuple[str, ...]:
    return "INCR", f"counter:{number}"


ROWS = (Row("`SET`, 16 in a turn", plain_set, 16), Row("`INCR`, 16 in a turn", incr, 16),
        Row("`INCR`, alone", incr, 1), Row("`SET`, 10 in a `MULTI`", plain_set, 10, True),
        Row("`GET`, 10 in a turn", get, 10), Row("`GET`, 10 in a `MULTI`", get, 10, True))


class CountedCluster(TappedCluster):
    """`wrapper(folder of a node)` gives the words before its command."""

    def __init__(self, folder: Path, tree: Path, wrapper: Callable[[Path], tuple[str, ...]]) -> None:
        self.wrapper = wrapper
        self.places: list[Path] = []
        super().__init__(folder, tree, 3)

    def make_node(self, place: Path, number: int, options: tuple[str, ...]) -> Any:
        options += ("--leader-affinity-rate", "0", "--slowlog-log-slower-than", "-1")
        node = super().make_node(place, number, options)
        node.inside += self.wrapper(place)
        self.places.append(place)
        return node


def main() -> None:
    parser = argparse.ArgumentParser(prog="benchmarks.logged.counts", description=__doc__)
    parser.add_argument("--baseline", default=BASELINE_COMMIT, metavar="FOLDER",
                        help="a built clone, or a revision to build; by default that of 0.5.0")
    before, now = map(counts_of, (built(parser.parse_args().baseline), REPOSITORY))
    print(f"| baseline / current | {' | '.join(COLUMNS)} |")
    print("| --- |" + " ---: |" * len(COLUMNS))
    for row, old, new in zip(ROWS, before, now, strict=True):
        cells = [f"{figure(one)} / {figure(other)}" for one, other in zip(old, new, strict=True)]
        print(f"| {row.name} | {' | '.join(cells)} |")


def figure(count: float) -> str:
    return f"{count:.1f}" if count < 10 else f"{float(f'{count:.3g}'):,.0f}"


def counts_of(tree: Path) -> list[list[float]]:
    """Return the COLUMNS of each row."""
    with TemporaryDirectory() as folder:
        library = Path(folder, "calls.so")
        subprocess.run([os.environ.get("CC", "cc"), "-O2", "-shared", "-fPIC", "-o", library, SOURCE, "-ldl"],
                       check=True)
        with started(tree, lambda place: ("PYTHONMALLOC=malloc", f"LD_PRELOAD={library}",
                                          f"COUNTED_CALLS={place}/calls")) as (cluster, clients):
            counts = [count_work(cluster, clients, row) for row in ROWS]
    with started(tree, lambda place: (*CALLGRIND, f"--callgrind-out-file={place}/profile")) as running:
        return [[*own, count_instructions(*running, row)] for own, row in zip(counts, ROWS, strict=True)]


@contextmanager
def started(tree: Path, wrapper: Callable[[Path], tuple[str, ...]]) -> Iterator[tuple[CountedCluster, Any]]:
    """Yield a cluster and its clients. A low rate is enough for a favoured node, once the nodes know of each
    other's clients."""
    with ExitStack() as running:
        cluster = CountedCluster(Path(running.enter_context(TemporaryDirectory())), tree, wrapper)
        running.enter_context(cluster.tap.running())
        running.enter_context(cluster)
        clients = cluster.clients()
        warm_up(clients, ROWS[0])
        for client in clients:
            client.config_set("leader-affinity-rate", 10)
        yield cluster, clients


def warm_up(clients: list[Any], row: Row) -> None:
    """It ends with most keys, so that each partition has its final leader."""
    end_s = time.monotonic() + WARM_UP_S
    while time.monotonic() < end_s:
        send(clients, row, len(clients))
    send(clients, row._replace(depth=KEYS // 2, is_transaction=False), len(clients))


def send(clients: list[Any], row: Row, pipelines: int) -> None:
    for number in range(pipelines):
        pipeline = clients[number % len(clients)].pipeline(transaction=row.is_transaction)
        for key in random.sample(range(KEYS), row.depth):
            pipeline.execute_command(*row.words(key))
        pipeline.execute()


def count_work(cluster: CountedCluster, clients: list[Any], row: Row) -> list[float]:
    def totals() -> list[int]:
        engines = [client.info("engine") for client in clients]
        allocations, system_calls = zip(
            *(array("Q", (place / "calls").read_bytes()) for place in cluster.places), strict=True)
        return [sum(cluster.tap.frames[kind] for kind in OF_REQUESTS), sum(system_calls),
                sum(engine["sequence"] for engine in engines),
                sum(engine["written_position"] for engine in engines), sum(allocations)]

    warm_up(clients, row)
    before = totals()
    send(clients, row, PIPELINES)
    return [(now - old) / (PIPELINES * row.depth) for old, now in zip(before, totals(), strict=True)]


def count_instructions(cluster: CountedCluster, clients: list[Any], row: Row) -> float:
    control(cluster, "--instr=off")
    warm_up(clients, row)
    control(cluster, "--instr=on")
    return min(sample_instructions(cluster, clients, row) for _ in range(SAMPLES))


def control(cluster: CountedCluster, option: str) -> None:
    subprocess.run(["callgrind_control", option, *(str(node.process.pid) for node in cluster.nodes)],
                   check=True, capture_output=True)


def sample_instructions(cluster: CountedCluster, clients: list[Any], row: Row) -> float:
    send(clients, row, PROFILED_PIPELINES)
    control(cluster, "--zero")
    send(clients, row, PROFILED_PIPELINES)
    control(cluster, "--dump")
    total = 0
    for profile in [file for place in cluster.places for file in place.glob("profile.*")]:
        for function in profile.read_text(errors="replace").split("\nfn="):
            total += sum(map(int, SERVING_CALL.findall(function))) if DISPATCHING.match(function) else 0
        profile.unlink()
    return total / (PROFILED_PIPELINES * row.depth)


if __name__ == "__main__":
    main()
