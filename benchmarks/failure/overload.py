"""A cluster that is merely overloaded: it shall close no connection, and keep its leaders.

    python -m benchmarks.failure.overload [--minutes 10]
    make bench NAME=failure ARGS="--case overload"

At each of three nodes redis-benchmark keeps 50 pipelines of 32 INCRs in flight, in a whole and in a spread
database. Beside them, counters check that each of their commands runs once. No node is favoured.
"""

import argparse
import contextlib
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from tests.e2e.cluster import Cluster, texts
from tests.e2e.counters import STEPS, UNHARMED, Counters

OPTIONS = ("--cluster-unknown-outcome", "disconnect", "--leader-affinity-rate", "0")
WHOLE, SPREAD = 1, 0
WARM_UP_S, LOOK_S = 5, 1
WANTED_NONE = ("new terms of the whole database", "loads that ended", *UNHARMED)


def flood(node: Any, database: int) -> "subprocess.Popen[bytes]":
    """Start a load that ends only at an error or a closed connection."""
    return subprocess.Popen(["redis-benchmark", "-p", str(node.port), "--dbnum", str(database), "-P", "32",
                             "-r", "100000", "-n", str(2**31 - 1), "-q", "INCR", "n:__rand_int__"],
                            stdout=subprocess.DEVNULL)


def term_at(client: Any) -> int:
    logs = texts(client.execute_command("KV.LEADERS")[WHOLE])["logs"]
    return int(max(texts(log)["term"] for log in logs))


def total(clients: list[Any], section: str, name: str) -> int:
    return sum(client.info(section)[name] for client in clients)


def longest_ms(clients: list[Any], name: str) -> int:
    return int(max(client.info("loop")[name] for client in clients) // 1000)


def watch(cluster: Any, seconds: float) -> dict[str, int]:
    clients, terms, slow_looks = cluster.clients(), set(), 0
    elections = total(clients, "cluster", "commit_log_elections")
    commands, began_s = total(clients, "stats", "total_commands_processed"), time.monotonic()
    while time.monotonic() < began_s + seconds:
        terms.add(max(map(term_at, clients)))
        slow_looks += total(clients, "cluster", "slow_members") > 0
        time.sleep(LOOK_S)
    return {"commands a second": int((total(clients, "stats", "total_commands_processed") - commands)
                                     / (time.monotonic() - began_s)),
            "new terms of the whole database": len(terms) - 1,
            "elections in all partitions": total(clients, "cluster", "commit_log_elections") - elections,
            "looks at which a node was demoted as slow": slow_looks,
            "longest turn of a loop, ms": longest_ms(clients, "longest_turn_usec"),
            "most CPU time in a turn, ms": longest_ms(clients, "longest_turn_cpu_usec")}


def measure(minutes: float) -> dict[str, Any]:
    """Print and return what was seen."""
    print(f"\nthree nodes, overloaded for {minutes:g} minutes", flush=True)
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(
            Cluster(Path(stack.enter_context(tempfile.TemporaryDirectory())), *OPTIONS))
        places = [(node, database) for node in cluster.nodes for database in (WHOLE, SPREAD)]
        floods = [stack.enter_context(flood(*place)) for place in places]
        for process in floods:
            stack.callback(process.kill)
        with Counters([node.client(db=database) for node, database in places for _ in STEPS], "counter",
                      tuple(STEPS), 0.1) as counters:
            time.sleep(WARM_UP_S)
            seen = watch(cluster, minutes * 60)
        ended = sum(process.poll() is not None for process in floods)
    row = {**seen, "loads that ended": ended, **counters.harm()}
    for name, value in row.items():
        print(f"{name}: {value}")
    return row


def missed(row: dict[str, Any]) -> list[str]:
    return [f"overload: {name}: {row[name]}" for name in WANTED_NONE if row[name]]


def main() -> None:
    parser = argparse.ArgumentParser(prog="benchmarks.failure.overload", description=__doc__.split("\n")[0])
    parser.add_argument("--minutes", type=float, default=10)
    sys.exit(bool(missed(measure(parser.parse_args().minutes))))


if __name__ == "__main__":
    main()
