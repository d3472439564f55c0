"""How often data crosses the long link, and how many round trips a command takes.

Bytes are all that arrives in the other centre, with the headers of IP and TCP and the background frames.
Values are random, so nothing compresses them. Hashes have their leader in the clients' centre.
"""

import random
import time
from collections.abc import Iterator
from functools import partial
from statistics import median
from typing import Any

from benchmarks.distance.load import Action, load, side_by_side
from benchmarks.distance.sites import Run, Sites, any_key, copy_on_each, name_of, running

VALUE_BYTES, FIELDS, HASHES = 10_000, 50, 40
CLIENTS, PERIOD_S = 30, 0.15
WARMING_S = 3
PIPELINES, VALUES_A_PIPELINE = 30, 100
WRITES: dict[str, Action] = {
    "INCR": lambda client: client.incr(any_key("{t}")),
    "HSET": lambda client: client.hset(any_key("{t}"), "field", "value"),
    "MULTI": lambda client: client.pipeline().incr(any_key("{t}")).hset(any_key("{t}"), "f", "v").execute(),
}


def copies(run: Run) -> Iterator[tuple[str, str]]:
    with running(run, "aaabbb") as sites:
        for level in "LOCAL_QUORUM", "QUORUM":
            sent = bytes_a_command(sites, level, set_value)
            yield f"3+3: copies of a 10 KB `SET` at `{level}` that cross", f"{sent / VALUE_BYTES:.2f}"
        tags = tags_led_by(sites, "a")
        sent = bytes_a_command(sites, "QUORUM", partial(set_field, tags))
        yield "3+3: copies of a 10 KB `HSET` at `QUORUM`", f"{sent / VALUE_BYTES:.2f}"
        pipeline = sites.client(0).pipeline(transaction=False)
        for tag in tags:
            fields = {field: random.randbytes(VALUE_BYTES // FIELDS) for field in range(FIELDS)}
            pipeline.hset(tag, mapping=fields)
        pipeline.execute()
        for level in "QUORUM", "LOCAL_QUORUM":
            sent = bytes_a_command(sites, level, partial(change_field, tags))
            yield f"3+3: KB for a change of 10 bytes in a hash of 10 KB at `{level}`", f"{sent / 1000:.1f}"


def tags_led_by(sites: Sites, dc: str) -> list[str]:
    tags = [f"{{{number}}}" for number in range(4 * HASHES)]
    pipeline = sites.client(0, protocol=3, decode_responses=True).pipeline(transaction=False)
    for tag in tags:
        pipeline.execute_command("KV.WHERE", tag)
    return [tag for tag, where in zip(tags, pipeline.execute()) if where["replicas"][0]["dc"] == dc][:HASHES]


def set_value(client: Any) -> None:
    client.set(any_key("string"), random.randbytes(VALUE_BYTES))


def set_field(tags: list[str], client: Any) -> None:
    client.hset(any_key(random.choice(tags)), "field", random.randbytes(VALUE_BYTES))


def change_field(tags: list[str], client: Any) -> None:
    client.hset(random.choice(tags), "small", random.randbytes(10))


def bytes_a_command(sites: Sites, level: str, action: Action) -> float:
    """Return what arrives in centre b for each command of the clients in a."""
    clients, found = [sites.client(number % 3, level) for number in range(CLIENTS)], []
    load(clients, action, WARMING_S, PERIOD_S)
    for _ in range(sites.run.rounds):
        before = sites.distance.bytes_to("b")
        outcome = load(clients, action, sites.run.seconds, PERIOD_S)
        found.append((sites.distance.bytes_to("b") - before) / len(outcome.latencies_ms))
    return float(median(found))


def new_centre(run: Run) -> Iterator[tuple[str, str]]:
    with running(run, "aaa", later="bbb") as sites:
        pipeline = sites.client(0).pipeline(transaction=False)
        for _ in range(PIPELINES):
            for _ in range(VALUES_A_PIPELINE):
                set_value(pipeline)
            pipeline.execute()
        sites.join_the_rest()
        sites.await_moves()
        before, began = sites.distance.bytes_to("b"), time.monotonic()
        sites.client(0).execute_command("KV.REPLICATION", copy_on_each(sites.dcs))
        sites.await_moves()
        stored = PIPELINES * VALUES_A_PIPELINE * VALUE_BYTES
        yield (f"a centre of three is added: copies of {stored // 1_000_000} MB that cross; seconds",
               f"{(sites.distance.bytes_to('b') - before) / stored:.2f}; {time.monotonic() - began:.0f}")


def round_trips(run: Run) -> Iterator[tuple[str, str]]:
    """The keys are new ones of one slot, so the quickest node is their leader."""
    mean_ms = run.round_trip_ms * (1 + run.jitter / 2)
    for dcs in "abc", "aaabbb":
        with running(run, dcs) as sites:
            clients = [sites.client(node) for node in range(len(dcs))]
            load(clients, WRITES["INCR"], WARMING_S)
            for name, action in WRITES.items():
                found_ms = side_by_side(clients, partial(median_ms, run, action))
                yield (f"{name_of(dcs)}: round trips of `{name}` at the leader; at the slowest node",
                       f"{min(found_ms) / mean_ms:.1f}; {max(found_ms) / mean_ms:.1f}")


def median_ms(run: Run, action: Action, client: Any) -> float:
    return median(load([client], action, run.rounds * run.seconds).latencies_ms)
