"""Whether reads and writes work at each level after one node was killed, and after a second one was.

The attempts begin once the survivors have given the dead nodes up and their leases have ended, so they
show the lasting state and not a failover. Each has a key of its own, and there are enough that nearly always
some had a dead node as their coordinator. A read works only if it returns the value that all replicas had.
"""

import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from benchmarks.cluster.stores import Cluster, wait_until
from benchmarks.levels.choices import CHOICES, WRITE_ALL, Choice, connected
from benchmarks.levels.connection import ErrorReply
from benchmarks.levels.nodes import query
from benchmarks.levels.settings import VALUE

ATTEMPTS = 16                  # reads, and as many writes, for each choice
NODES_DOWN = (1, 2)
GRACE_S = 1                    # a read lease outlives the nodes that granted it by up to 0.4 s


class Availability(NamedTuple):
    """How many of the attempts have worked."""

    reads: int
    writes: int
    attempts: int = ATTEMPTS

    def __str__(self) -> str:
        working = [name if count == self.attempts else f"{count} of {self.attempts} {name}"
                   for name, count in (("reads", self.reads), ("writes", self.writes)) if count]
        return ", ".join(working) or "nothing"


class Attempt(NamedTuple):
    choice: Choice
    command: str
    expected: str


def kill_and_try(cluster: Cluster) -> dict[Choice, list[Availability]]:
    """Return what works with one and with two nodes down. Those nodes stay dead."""
    with connected([cluster.port], WRITE_ALL) as (connection,):
        for down in NODES_DOWN:
            for choice in CHOICES:
                for number in range(2 * ATTEMPTS):
                    connection.ask(f"SET {key_of(choice, down, number)} {VALUE}")
    found: dict[Choice, list[Availability]] = {choice: [] for choice in CHOICES}
    for down in NODES_DOWN:
        survivors = cluster.ports[:-down]
        cluster.servers[-down].stop(kill=True)
        wait_for_loss(survivors)
        time.sleep(GRACE_S)
        # All run at once, because an attempt that fails may wait for its time-out.
        with ThreadPoolExecutor(len(CHOICES)) as pool:
            trying = {choice: pool.submit(try_choice, survivors, choice, down) for choice in CHOICES}
        for choice, future in trying.items():
            found[choice].append(future.result())
    return found


def wait_for_loss(survivors: Sequence[int]) -> None:
    def trusted_by(port: int) -> set[int]:
        return {int(node["address"].rpartition(":")[2]) for node in query(port, "KV.NODES")
                if node["state"] in ("up", "suspect")}

    wait_until("the survivors have given up the killed nodes",
               lambda: all(trusted_by(port) == set(survivors) for port in survivors))


def try_choice(survivors: Sequence[int], choice: Choice, down: int) -> Availability:
    keys = [key_of(choice, down, number) for number in range(2 * ATTEMPTS)]
    attempts = [*[Attempt(choice, f"GET {key}", VALUE) for key in keys[:ATTEMPTS]],
                *[Attempt(choice, f"SET {key} new", "OK") for key in keys[ATTEMPTS:]]]
    ports = [survivors[number % len(survivors)] for number in range(len(attempts))]
    with ThreadPoolExecutor(len(attempts)) as pool:
        worked = list(pool.map(works, ports, attempts))
    return Availability(sum(worked[:ATTEMPTS]), sum(worked[ATTEMPTS:]))


def works(port: int, attempt: Attempt) -> bool:
    """Return whether the command gets the expected reply. A survivor that cannot be reached raises."""
    with connected([port], attempt.choice) as (connection,):
        try:
            return connection.ask(attempt.command) == attempt.expected
        except (ErrorReply, OSError):
            return False


def key_of(choice: Choice, down: int, number: int) -> str:
    return f"outage:{choice.name}:{down}:{number}"
