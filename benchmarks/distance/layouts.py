"""The layouts of docs/layouts.md: their latency, their queues, and the pause when a centre is cut off."""

import random
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from itertools import pairwise
from statistics import median
from typing import Any, NamedTuple

from benchmarks.distance.load import Action, load, side_by_side
from benchmarks.distance.sites import Run, Sites, any_key, running
from tests.e2e.server import eventually

ZONES_MS = 2
JOBS, KEYS = 50, 20
PERIOD_S, CUT_S, REST_S = 0.02, 2.0, 3.0


class Layout(NamedTuple):
    """Clients run in the `active` centres. Those of locks and queues connect with the options of `jobs`."""

    dcs: str
    active: str
    directives: Sequence[str]
    jobs: Mapping[str, Any]


LAYOUTS = {
    "zones": Layout("abc", "abc", ["replication-factor a:1,b:1,c:1"], {"db": 1}),
    "standby": Layout("aaabb", "a", ["replication-factor a:3,b:2"], {"db": 1}),
    "active sites": Layout(
        "aaabbb", "ab",
        ["replication-factor a:3,b:3", "read-consistency LOCAL_QUORUM", "write-consistency LOCAL_QUORUM",
         "user jobs on >secret ~* &* +@all", "user-consistency jobs READ QUORUM WRITE QUORUM"],
        {"db": 1, "username": "jobs", "password": "secret"}),
}
COMMANDS: dict[str, Action] = {
    "SET": lambda client: client.set(f"string:{random.randrange(KEYS)}", "value"),
    "GET": lambda client: client.get(f"string:{random.randrange(KEYS)}"),
    "INCR": lambda client: client.incr(f"counter:{random.randrange(KEYS)}"),
}


def started(run: Run, name: str) -> AbstractContextManager[Sites]:
    layout = LAYOUTS[name]
    return running(run._replace(round_trip_ms=ZONES_MS) if name == "zones" else run, layout.dcs,
                   layout.directives)


def layouts(run: Run) -> Iterator[tuple[str, str]]:
    for name, layout in LAYOUTS.items():
        with started(run, name) as sites:
            nodes = [sites.nodes_of(dc)[0] for dc in layout.active]
            clients = [sites.client(node) for node in nodes]
            for command, action in COMMANDS.items():
                yield f"{name}: `{command}`, ms", f"{latency_ms(run, clients, action):.1f}"
            workers = [sites.client(node, **layout.jobs) for node in nodes]
            found_ms = side_by_side(workers, lambda worker: latency_ms(run, [worker], take_lock))
            yield f"{name}: a lock, ms", f"{min(found_ms):.1f} to {max(found_ms):.1f}"
            done = run_jobs(workers)
            distinct = len(set(done))
            yield f"{name}: of {JOBS} jobs, lost; run twice", f"{JOBS - distinct}; {len(done) - distinct}"
            pauses = [pause_s(sites) for _ in range(run.rounds)]
            # After the first cut b may lead nothing for a while, so a median would hide the failover.
            yield f"{name}: longest pause in a when b is cut off, s", f"{max(pauses):.2f}"


def latency_ms(run: Run, clients: Sequence[Any], action: Action) -> float:
    rounds = [load(clients, action, run.seconds, PERIOD_S) for _ in range(run.rounds)]
    return median(median(one.latencies_ms) for one in rounds)


def take_lock(client: Any) -> None:
    client.set(any_key("lock"), "token", nx=True, px=30_000)


def run_jobs(workers: Sequence[Any], count: int = JOBS) -> list[bytes]:
    """Fill a queue, and let all workers empty it at once. Return what they have taken."""
    def work(worker: Any) -> list[bytes]:
        return list(iter(lambda: worker.lpop(queue), None))

    queue = any_key("queue")
    workers[0].rpush(queue, *range(count))
    eventually(lambda: all(worker.llen(queue) == count for worker in workers))
    return [job for taken in side_by_side(workers, work) for job in taken]


def pause_s(sites: Sites) -> float:
    """Return the longest time in which a client in a completes no round of its commands."""
    def run_all(client: Any) -> None:
        for action in COMMANDS.values():
            action(client)
        times.append(time.monotonic())

    times: list[float] = []
    client = sites.client(0)
    load([client], run_all, REST_S, PERIOD_S)
    with cut_off(sites, "b"):
        times = [time.monotonic()]
        load([client], run_all, CUT_S, PERIOD_S)
        times.append(time.monotonic())
    return max(later - earlier for earlier, later in pairwise(times))


@contextmanager
def cut_off(sites: Sites, dc: str) -> Iterator[None]:
    sites.distance.isolate(dc)
    try:
        yield
    finally:
        sites.distance.isolate(None)
    sites.cluster.wait_for("ok")
