"""What running a command exactly once costs: the same load with receipts, and without.

Three nodes without a favoured one are loaded by redis-benchmark, with 50 connections and 10,000 keys. Between
two turns they are switched to forward commands with or without tickets (switched_node.py), and without a
ticket there is no receipt. So both sides of a row are the same processes with the same data. A row has the
medians of five turns each: the rate, and the CPU time of all three nodes for one command.

Each row begins with a turn of each kind that is not measured. It counts the receipts that are written, and
tells how many commands fill a turn. In the rows at the leader both sides do the same, so their difference is
the machine's noise. One node of a spread database forwards about two thirds of its commands.
"""

import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

import redis

from benchmarks.cluster.stores import Cluster, founded, wait_until
from benchmarks.failure.switched_node import STATUS_FILE, Mode

PORT, KEYS, PIPELINES, ROUNDS = 7401, 10_000, (1, 16), 5
COUNTED_PER_SECOND = 10_000        # commands of a turn that counts, for each second of a measured one
DEEPER = 5                         # times as many when pipelined
DIRECTIVES = ("--leader-affinity-rate", "0")
WHOLE, SPREAD = 1, 0
LEADER, FOLLOWER = 0, 1
HEADING = ("| load | P | receipts in 1,000 commands | without, /s | with, /s | without, CPU µs "
           "| with, CPU µs | CPU |\n| --- |" + " ---: |" * 7)


class Case(NamedTuple):
    title: str
    database: int
    rank: int                      # of the asked node among the replicas of {tag}
    words: tuple[str, ...]
    is_forwarded: bool


INCR, SET = ("INCR", "n:__rand_int__"), ("SET", "s:__rand_int__", "v" * 100)
CASES = (Case("`INCR`, whole, at a follower", WHOLE, FOLLOWER, INCR, True),
         Case("`SET`, whole, at a follower", WHOLE, FOLLOWER, SET, True),
         Case("`INCR`, spread, at one node", SPREAD, FOLLOWER, INCR, True),
         Case("`INCR`, whole, at the leader", WHOLE, LEADER, INCR, False),
         Case("`SET`, whole, at the leader", WHOLE, LEADER, SET, False),
         Case("`INCR`, spread, one slot at its leader", SPREAD, LEADER, ("INCR", "{tag}__rand_int__"), False))


def measure(turn_s: float) -> list[dict[str, Any]]:
    """Print the table, and return its rows."""
    rows = []
    with founded(PORT, switched_node, DIRECTIVES) as nodes:
        cluster = Cluster("resp-kv", nodes)
        print("\n" + HEADING, flush=True)
        for case in CASES:
            for pipeline in PIPELINES:
                rows.append(compare(cluster, case, pipeline, turn_s))
                print(line(rows[-1]), flush=True)
        cluster.check()
    return rows


def missed(row: dict[str, Any]) -> list[str]:
    is_free = row["is_forwarded"] or not row["receipts_per_command"]
    return [] if is_free else [f"{row['load']}, P={row['pipeline']}: receipts are written"]


def compare(cluster: Any, case: Case, pipeline: int, turn_s: float) -> dict[str, Any]:
    requests, counts = round(COUNTED_PER_SECOND * turn_s) * (DEEPER if pipeline > 1 else 1), []
    for has_tickets in (False, True):
        switch(cluster, Mode(has_tickets, counts=True))
        rate, _ = take_turn(cluster, case, pipeline, requests)
        counts.append(switch(cluster, Mode(has_tickets, counts=False)))
    if counts[0] or (case.is_forwarded and not counts[1]):
        raise RuntimeError(f"the switches fail: {counts[0]} receipts without tickets, and {counts[1]} with")
    turns: dict[bool, list[tuple[float, float]]] = {False: [], True: []}
    for number in range(ROUNDS):
        for has_tickets in (False, True) if number % 2 else (True, False):
            switch(cluster, Mode(has_tickets, counts=False))
            turns[has_tickets].append(take_turn(cluster, case, pipeline, round(rate * turn_s) + 1))
    (bare_rate, bare_us), (rate, cpu_us) = (map(median, zip(*side)) for side in turns.values())
    return {"load": case.title, "pipeline": pipeline, "is_forwarded": case.is_forwarded,
            "receipts_per_command": counts[1] / requests, "rate_without": bare_rate, "rate_with": rate,
            "cpu_us_without": bare_us, "cpu_us_with": cpu_us}


def line(row: dict[str, Any]) -> str:
    return (f"| {row['load']} | {row['pipeline']} | {1000 * row['receipts_per_command']:,.1f} "
            f"| {row['rate_without']:,.0f} | {row['rate_with']:,.0f} | {row['cpu_us_without']:.1f} "
            f"| {row['cpu_us_with']:.1f} | {100 * (row['cpu_us_with'] / row['cpu_us_without'] - 1):+.0f} % |")


def take_turn(cluster: Any, case: Case, pipeline: int, requests: int) -> tuple[float, float]:
    """Return the commands a second, and the microseconds of CPU time for each."""
    options = {"-p": port_of(cluster, case), "--dbnum": case.database, "-P": pipeline, "-r": KEYS,
               "-n": requests}
    command = ["redis-benchmark", *[str(word) for pair in options.items() for word in pair], *case.words]
    cpu_s, began_s = sum(cluster.cpu_seconds()), time.monotonic()
    subprocess.run(command, check=True, capture_output=True)
    took_s = time.monotonic() - began_s
    return requests / took_s, (sum(cluster.cpu_seconds()) - cpu_s) / requests * 1e6


def port_of(cluster: Any, case: Case) -> int:
    with redis.Redis(port=cluster.port, db=case.database, protocol=3) as client:
        where: Any = client.execute_command("KV.WHERE", "{tag}")
    return int(where[b"replicas"][case.rank][b"address"].rpartition(b":")[2])


def switch(cluster: Any, mode: Mode) -> int:
    """Put all nodes into a mode, and return how many receipts they have counted in the one before."""
    files = [Path(node.directory, STATUS_FILE) for node in cluster.servers]
    for node, file in zip(cluster.servers, files):
        file.unlink(missing_ok=True)
        node.process.send_signal(mode.signal_number)
    wait_until("the nodes have switched", lambda: all(file.exists() for file in files))
    return sum(int(file.read_text()) for file in files)


def switched_node(*directives: str) -> Callable[[int, str], list[str]]:
    return lambda port, directory: [sys.executable, "-m", "benchmarks.failure.switched_node", "serve",
                                    "--port", str(port), "--dir", directory, *directives]
