"""Loads that must not fail for the distance alone."""

import random
import time
from collections.abc import Iterator
from statistics import median
from typing import Any

from benchmarks.distance.load import Action, load
from benchmarks.distance.sites import Run, name_of, running

CLIENTS, COUNTERS = 20, 8
WARMING_S = 5
BUSY: dict[str, Action] = {"counter": lambda client: client.incr("counter"),
                           "list": lambda client: client.rpush("list", "element")}


def busy_key(run: Run) -> Iterator[tuple[str, str]]:
    for dcs, level in ("aaabbbccc", "QUORUM"), ("aaabbb", "EACH_QUORUM"):
        with running(run, dcs) as sites:
            clients = [sites.client(number % len(dcs), level) for number in range(CLIENTS)]
            for name, action in BUSY.items():
                rounds = [load(clients, action, run.seconds) for _ in range(run.rounds)]
                rate, errors = median(one.rate for one in rounds), sum(len(one.errors) for one in rounds)
                yield (f"{name_of(dcs)} at `{level}`, {CLIENTS} clients of one {name}: commands/s; errors",
                       f"{rate:.0f}; {errors}")


def elections(run: Run) -> Iterator[tuple[str, str]]:
    with running(run, "aaabbb") as sites:
        clients = [sites.client(number % 6) for number in range(CLIENTS)]
        errors = load(clients, set_or_count, WARMING_S).errors
        before = sites.total("commit_log_elections")
        errors += load(clients, set_or_count, 2 * run.rounds * run.seconds).errors
        yield ("3+3, `SET`s beside `INCR`s of other keys: elections after the first; errors",
               f"{sites.total('commit_log_elections') - before}; {len(errors)}")


def set_or_count(client: Any) -> None:
    tag = f"{{{random.randrange(COUNTERS)}}}"
    if random.random() < 0.5:
        client.incr(tag)
    else:
        client.set(f"{tag}{random.randrange(1000)}", "value")


def joins(run: Run) -> Iterator[tuple[str, str]]:
    with running(run, "abc", later="abc") as sites:
        began = time.monotonic()
        sites.join_the_rest()
        longest_s = sites.await_moves()
        yield ("1+1+1, a node joins each: seconds in all; longest without a new topology",
               f"{time.monotonic() - began:.0f}; {longest_s:.1f}")
