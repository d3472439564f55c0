"""How long it takes until a node has its copies, beside the full syncs of Redis and Kvrocks.

    make bench NAME=transfer                                    a lost disk at 1 and 4 GB
    make bench NAME=transfer ARGS="--gigabytes 1 --resize"      a join and a leave as well
    make bench NAME=transfer ARGS="--gigabytes 0.5 --fresh"     keys that clients have just written
    make bench NAME=transfer ARGS="--gigabytes 10 --alone"      without Redis and Kvrocks

The data are pairs of 500 bytes whose values compress by a little less than half (scale/filling.py). Clients
send 1,000 INCR a second throughout, over 10,000 counters, and latency counts from when a command was due.
The usual p99 is that of the four seconds before. All processes share this machine, and resp-kv has
`everysec`. The lost disk is that of the leader of three standalone nodes. The join and the leave are those of
a fourth node, in a spread database with 256 partitions, and each moves three quarters of the data.

The systems take turns within a round, and a row has the medians of the rounds, but the sum of the errors.
Redis is left out where its two copies do not fit into memory.
"""

import argparse
import os
import shutil
import tempfile
from collections import defaultdict
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import median

from benchmarks.scale.filling import keys_in
from benchmarks.scale.nodes import Nodes
from benchmarks.transfer import ours
from benchmarks.transfer.measuring import Measured
from benchmarks.transfer.peers import (
    REDIS_BYTES_PER_PAIR,
    Peer,
    find_kvrocks,
    kvrocks_command,
    redis_command,
)

SERVERS = Path(__file__).parents[2] / "build" / "servers"
REDIS, KVROCKS = "Redis", "Kvrocks"
COLUMNS = ("GB", "transfer", "seconds", "of Redis's", "CPU seconds", "peak MB", "errors", "p99 ms",
           "usual p99 ms")


def parser() -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(prog="python -m benchmarks.transfer", description=__doc__,
                                   formatter_class=argparse.RawDescriptionHelpFormatter)
    made.add_argument("--gigabytes", type=float, nargs="+", default=[1, 4])
    made.add_argument("--rounds", type=int, default=1)
    made.add_argument("--resize", action="store_true", help="measure a join and a leave as well")
    made.add_argument("--fresh", action="store_true", help="write the keys just before the disk is lost")
    made.add_argument("--alone", action="store_true", help="leave Redis and Kvrocks out")
    made.add_argument("--redis", default=str(SERVERS / "redis-8.8/bin/redis-server"))
    made.add_argument("--kvrocks", default=find_kvrocks() or "kvrocks")
    return made


def main() -> None:
    arguments, rows = parser().parse_args(), []
    with ExitStack() as stack:
        peers = []
        for name, command, program in [] if arguments.alone else [
                (REDIS, redis_command, arguments.redis), (KVROCKS, kvrocks_command, arguments.kvrocks)]:
            if shutil.which(program):
                peers.append(stack.enter_context(Peer(name, partial(command, program))))
            else:
                print(f"{name} is left out: there is no {program}")
        for gigabytes in sorted(arguments.gigabytes):
            fitting = [peer for peer in peers if peer.name != REDIS or fits_redis(keys_in(gigabytes))]
            rows += rows_of(gigabytes, run_rounds(gigabytes, fitting, arguments))
    for row in [COLUMNS, ["---"] * len(COLUMNS), *rows]:
        print("|", " | ".join(row), "|")


def fits_redis(keys: int) -> bool:
    return keys * REDIS_BYTES_PER_PAIR < 0.8 * os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")


def run_rounds(gigabytes: float, peers: list[Peer],
               arguments: argparse.Namespace) -> dict[str, list[Measured]]:
    def note(name: str, measured: Measured) -> None:
        print(f"{gigabytes:g} GB, {name}: {measured.seconds:.1f} s", flush=True)
        results[name].append(measured)

    results: dict[str, list[Measured]] = defaultdict(list)
    with tempfile.TemporaryDirectory(prefix="bench-transfer-") as folder:
        standalone = Nodes(Path(folder, "standalone"), 3, keys_in(gigabytes), is_spread=False)
        if not arguments.fresh:
            standalone.prepare()
        if arguments.resize:
            spread = Nodes(Path(folder, "spread"), 3, keys_in(gigabytes), is_spread=True)
            spread.prepare()
        for peer in peers:
            peer.grow_to(keys_in(gigabytes))
        for _ in range(arguments.rounds):
            note("resp-kv, lost disk", ours.lose_fresh_disk(Path(folder, "fresh"), keys_in(gigabytes))
                 if arguments.fresh else ours.lose_disk(standalone))
            for peer in peers:
                note(f"{peer.name}, full sync", peer.sync())
                if peer.name == REDIS:
                    note(f"{REDIS}, tuned", peer.sync_tuned())
            if arguments.resize:
                for name, measured in zip(("resp-kv, join", "resp-kv, leave"), ours.join_and_leave(spread)):
                    note(name, measured)
    return results


def rows_of(gigabytes: float, results: dict[str, list[Measured]]) -> list[list[str]]:
    medians = {name: [median(column) for column in zip(*runs)] for name, runs in results.items()}
    redis_s = medians.get(f"{REDIS}, full sync", [0])[0]
    return [[f"{gigabytes:g}", name, f"{seconds:.1f}", f"{seconds / redis_s:.2f}" if redis_s else "",
             f"{cpu_s:.1f}", f"{peak_bytes / 1e6:.0f}", str(sum(run.errors for run in results[name])),
             f"{p99_ms:.1f}", f"{usual_ms:.1f}"]
            for name, (seconds, cpu_s, peak_bytes, _, p99_ms, usual_ms) in medians.items()]


if __name__ == "__main__":
    main()
