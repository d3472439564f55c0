"""What a collection of 300 members costs on three nodes after a million past ones, against a new key.

    python -m benchmarks.cluster.past_members [--past N] [--type TYPE] [--down] [--port PORT] [HISTORY ...]

    deleted    it was deleted and filled again, and each measured cycle does so, too
    shrunk     it held all past members at once, and they were removed
    churned    its members were replaced all the time

A cycle replaces all members in three steps, and reads them. The cells are the CPU of all nodes for one cycle:
the median of rounds in which the old key and a new one take turns. `first` is the old key's first round.
The new keys share its slot and leader. `before` is what they cost before the history was written.
"""

import argparse
import itertools
from collections.abc import Iterator
from statistics import median
from typing import Any

import redis

from benchmarks.cluster.stores import Cluster, founded, wait_until
from benchmarks.server.servers import resp_kv

LIVE = 300
STEP = 100
BULK = 5000
ROUNDS = 15
CYCLES_PER_ROUND = 3
HISTORIES = ("deleted", "shrunk", "churned")
COMMANDS = {"set": ("SADD", "SREM", "SMEMBERS"), "hash": ("HSET", "HDEL", "HKEYS"),
            "zset": ("ZADD", "ZREM", "ZRANGE")}


class Collection:
    """A key whose members are the numbers from `first` up to `end`."""

    def __init__(self, client: Any, kind: str, key: str) -> None:
        self.client, self.kind, self.key = client, kind, key
        self.adding, self.removing, self.reading = COMMANDS[kind]
        self.first = self.end = 0

    def add(self, count: int) -> None:
        words = map(self.words_of, range(self.end, self.end + count))
        self.client.execute_command(self.adding, self.key, *itertools.chain.from_iterable(words))
        self.end += count

    def words_of(self, number: int) -> tuple[bytes, ...]:
        if self.kind == "zset":
            return b"%d" % (number * 7919 % 10_007), name_of(number)
        return (name_of(number), b"value") if self.kind == "hash" else (name_of(number),)

    def remove(self, count: int) -> None:
        names = map(name_of, range(self.first, self.first + count))
        self.client.execute_command(self.removing, self.key, *names)
        self.first += count

    def delete(self) -> None:
        self.client.delete(self.key)
        self.first = self.end

    def age(self, history: str, past: int) -> None:
        self.add(LIVE)
        for _ in range(past // BULK):
            if history == "deleted":
                self.delete()
            self.add(BULK)
            if history == "churned":
                self.remove(BULK)
        while history == "shrunk" and self.end - self.first > LIVE:
            self.remove(BULK)

    def cycle(self, history: str) -> None:
        if history == "deleted":
            self.delete()
        for _ in range(LIVE // STEP):
            self.add(STEP)
            if history != "deleted":
                self.remove(STEP)
        bounds = (0, -1) if self.kind == "zset" else ()
        assert len(self.client.execute_command(self.reading, self.key, *bounds)) == LIVE


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--past", type=int, default=1_000_000)
    parser.add_argument("--type", choices=list(COMMANDS), default="set")
    parser.add_argument("--down", action="store_true", help="stop one node first, so that nothing is purged")
    parser.add_argument("--port", type=int, default=7300)
    parser.add_argument("histories", nargs="*", default=HISTORIES)
    options = parser.parse_args()
    if not set(options.histories) <= set(HISTORIES):
        parser.error(f"the histories are {', '.join(HISTORIES)}")
    print("| history | before, ms | new key, ms | old key, ms | first, ms | old / new |")
    print("| --- |" + " ---: |" * 5)
    with founded(options.port, resp_kv) as nodes:
        if options.down:
            nodes.pop().stop()
        wait_until("a node leads", lambda: nodes[0].ask("INCR {k}probe").startswith(b":"))
        for history in options.histories:
            before, new, old = zip(*measure(Cluster("resp-kv", nodes), options.type, history, options.past))
            print(f"| {history} | {median(before):.2f} | {median(new):.2f} | {median(old):.2f} | "
                  f"{old[0]:.2f} | {median(old) / median(new):.2f} |", flush=True)


def measure(cluster: Any, kind: str, history: str, past: int) -> Iterator[tuple[float, float, float]]:
    """Yield the milliseconds of a cycle for each round: before, of a new key, and of the old one."""
    def cycle_ms(collection: Collection) -> float:
        before = sum(cluster.cpu_seconds())
        for _ in range(CYCLES_PER_ROUND):
            collection.cycle(history)
        return float(sum(cluster.cpu_seconds()) - before) * 1000 / CYCLES_PER_ROUND

    def new_key_ms(number: int) -> float:
        new = Collection(client, kind, f"{{k}}{history}:{number:03}")
        new.add(LIVE)
        return cycle_ms(new)

    with redis.Redis("127.0.0.1", cluster.port, socket_timeout=120) as client:
        before_ms = [new_key_ms(ROUNDS + number) for number in range(ROUNDS)]
        old = Collection(client, kind, f"{{k}}{history}:old")
        old.age(history, past)
        cluster.settle()
        for number in range(ROUNDS):
            yield before_ms[number], new_key_ms(number), cycle_ms(old)


def name_of(number: int) -> bytes:
    return b"id:%012d" % number


if __name__ == "__main__":
    main()
