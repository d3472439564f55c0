"""What a join, a leave and a lost disk cost while collections are written.

    python -m benchmarks.elastic.hot [--megabytes 30] [--rate 3000] [--set "DIRECTIVE VALUE"]

Three nodes are filled with equal shares of a list, a stream, a large hash, small hashes and strings, in the
spread database 0 and in three whole ones. Values are random, so that they do not compress. One client then
appends to every list and stream, pops from the lists, changes fields of both kinds of hashes and raises
counters, at the given rate of commands. Meanwhile a fourth node joins, the first one leaves, and a third
loses its disk.

For each step the table has the time until all data is in place, and the bytes of repair that the receiving
nodes have received and sent. A leave ends when the process has stopped. At the end the lengths of the lists
and streams, and the counters, are checked against what was acknowledged.
"""

import argparse
import random
import shutil
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import redis

from tests.e2e.cluster import Cluster, texts

DATABASES = (0, 1, 2, 3)
KINDS, VALUE_BYTES, FIELDS = 5, 100, 10
BATCH, LOOK_S = 500, 0.2
COMMANDS_PER_TURN = 7
COUNTERS = ("repair_received_bytes", "repair_sent_bytes", "repair_sessions")


def fill(node: Any, database: int, count: int) -> None:
    """Write so many values of each kind."""
    pipe = node.client(db=database).pipeline(transaction=False)
    for first in range(0, count, BATCH):
        numbers = range(first, min(count, first + BATCH))
        pipe.rpush("list", *[value() for _ in numbers])
        pipe.hset("hash", mapping={f"field:{number}": value() for number in numbers})
        for number in numbers:
            pipe.xadd("stream", {"field": value()})
            pipe.set(f"string:{number}", value())
            if number % FIELDS == 0:
                pipe.hset(f"small:{number // FIELDS}", mapping={field: value() for field in range(FIELDS)})
        pipe.execute()


def value() -> bytes:
    return random.randbytes(VALUE_BYTES)


class Writer(threading.Thread):
    """`turns` counts the acknowledged turns by database. A turn adds one to the list, the stream and the
    counter."""

    def __init__(self, node: Any, count: int, rate: int) -> None:
        super().__init__(daemon=True)
        self.clients = {database: node.client(db=database) for database in DATABASES}
        self.count, self.rate, self.has_to_stop = count, rate, False
        self.turns: Counter[int] = Counter()
        self.errors: list[str] = []

    def run(self) -> None:
        at_once = max(1, self.rate // (20 * COMMANDS_PER_TURN * len(DATABASES)))
        while not self.has_to_stop:
            due_s = time.monotonic() + at_once * COMMANDS_PER_TURN * len(DATABASES) / self.rate
            for database in DATABASES:
                self.write(database, at_once)
            time.sleep(max(0, due_s - time.monotonic()))

    def write(self, database: int, turns: int) -> None:
        pipe = self.clients[database].pipeline(transaction=False)
        for _ in range(turns):
            number = random.randrange(self.count)
            pipe.rpush("list", value(), value())
            pipe.lpop("list")
            pipe.xadd("stream", {"field": value()})
            pipe.hset("hash", f"field:{number}", value())
            pipe.hset(f"small:{number // FIELDS % 100}", number % FIELDS, value())
            pipe.set(f"string:{number}", value())
            pipe.incr("counter")
        try:
            pipe.execute()
            self.turns[database] += turns
        except redis.RedisError as error:
            self.errors.append(str(error))

    def finish(self) -> int:
        """Stop, and return by how much lengths and counters differ from what was acknowledged."""
        self.has_to_stop = True
        self.join()
        return sum(abs(found - self.turns[database]) for database, client in self.clients.items()
                   for found in (client.llen("list") - self.count, client.xlen("stream") - self.count,
                                 int(client.get("counter") or 0)))


def counters_of(nodes: list[Any]) -> list[int]:
    infos = [node.client().info("cluster") for node in nodes]
    return [sum(info.get(name, 0) for info in infos) for name in COUNTERS]


def is_settled(client: Any, members: int) -> bool:
    status = texts(client.execute_command("KV.TOPOLOGY", "STATUS"))
    return len(status["members"]) == members and not status["moving"] and not status["waiting"]


def measure(title: str, begin: Callable[[], object], has_ended: Callable[[], bool], receivers: list[Any],
            before: list[int], writer: Writer, patience_s: float) -> bool:
    """Print one row. Return whether the step has ended."""
    began_s, turns = time.monotonic(), writer.turns.total()
    begin()
    while not (is_over := has_ended()) and time.monotonic() < began_s + patience_s:
        time.sleep(LOOK_S)
    took_s = time.monotonic() - began_s
    received, sent, sessions = (now - then for now, then in zip(counters_of(receivers), before))
    print(f"| {title} | {'' if is_over else 'unfinished after '}{took_s:.1f} | {received / 1e6:.1f} | "
          f"{sent / 1e6:.1f} | {sessions} | "
          f"{(writer.turns.total() - turns) * COMMANDS_PER_TURN / took_s:,.0f} |", flush=True)
    return is_over


def run_steps(cluster: Any, writer: Writer, patience_s: float) -> bool:
    leaver, watched, wiped = cluster.nodes
    newcomer = cluster.newcomer("newcomer")
    cluster.nodes.append(newcomer)
    client, nothing = watched.client(protocol=3), [0] * len(COUNTERS)

    def lose_disk() -> None:
        wiped.kill()
        shutil.rmtree(wiped.data)
        wiped.start()

    def is_refilled() -> bool:
        with wiped.client() as own:
            return bool(own.info("cluster").get("repair_partitions_refilling") == 0)

    print("| step | seconds | MB received | MB sent | comparisons | commands/s meanwhile |")
    print("| --- | ---: | ---: | ---: | ---: | ---: |")
    stayers = [watched, wiped, newcomer]
    return (measure("join", newcomer.start, lambda: is_settled(client, 4), [newcomer], nothing, writer,
                    patience_s)
            and measure("leave", lambda: client.execute_command("KV.LEAVE", f"{leaver.host}:{leaver.port}"),
                        lambda: leaver.process.poll() is not None, stayers, counters_of(stayers), writer,
                        patience_s)
            and measure("lost disk", lose_disk, is_refilled, [wiped], nothing, writer, patience_s))


def main(arguments: list[str] | None = None) -> int:
    options = parse(arguments)
    count = int(options.megabytes * 1e6 / (len(DATABASES) * KINDS * VALUE_BYTES))
    words = [word for directive in options.set for word in f"--{directive}".split(" ", 1)]
    with tempfile.TemporaryDirectory(prefix="resp-kv-hot-") as folder, Cluster(
            Path(folder), *words) as cluster:
        for database in DATABASES:
            fill(cluster[1], database, count)
        print(f"{options.megabytes:g} MB of values, {options.rate:,} commands a second offered\n", flush=True)
        writer = Writer(cluster[1], count, options.rate)
        writer.start()
        has_ended = run_steps(cluster, writer, options.patience)
        wrong = writer.finish()
    print(f"\n{len(writer.errors)} errors; lengths and counters are wrong by {wrong}", *writer.errors[:3],
          sep="\n")
    return int(not has_ended or bool(wrong and not writer.errors))


def parse(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.elastic.hot", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--megabytes", type=float, default=30)
    parser.add_argument("--rate", type=int, default=3000, help="commands a second")
    parser.add_argument("--patience", type=float, default=300, help="seconds for each step")
    parser.add_argument("--set", action="append", default=[], metavar="DIRECTIVE VALUE")
    return parser.parse_args(arguments)


if __name__ == "__main__":
    sys.exit(main())
