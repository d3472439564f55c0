"""What each pair of levels gives and takes: latency, throughput, stale reads, and work without nodes.

Clients send plain GET and SET to all three nodes of a spread database, after KV.CONSISTENCY. Each choice
has keys of its own, since SERIAL must not be mixed with other levels on a key. The choices take turns in
each round, and a turn has these steps:

    warm-up       a moderate load, during which the read leases adapt to the levels
    stale reads   the same load, and beside it the probe of probes.py
    throughput    many connections without pipelines, half GET and half SET
    latency       one client, and nothing else

After the last round, outage.py kills nodes. All of this runs on one cluster for each network.
"""

import contextlib
import random
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from statistics import median
from typing import NamedTuple

from benchmarks.cluster.stores import Cluster
from benchmarks.families.generator import Generator, Result
from benchmarks.levels.choices import CHOICES, WRITE_ALL, Choice, connected
from benchmarks.levels.connection import Connection
from benchmarks.levels.nodes import AFTER_FILL_S_MAX, PING_OFFSET, bus_relay, drain, running_cluster
from benchmarks.levels.outage import Availability, kill_and_try
from benchmarks.levels.probes import Latency, Staleness, count_stale_reads, measure_latency, time_ms
from benchmarks.levels.relay import Relay
from benchmarks.levels.settings import KEYS, VALUE_BYTES, Settings, report_progress, rotated

WARM_UP_TURNS, STALE_TURNS, LATENCY_TURNS = 0.8, 1.5, 2       # times the seconds of a turn
MODERATE_CONNECTIONS, MANY_CONNECTIONS = 4, 16                # to each node
PINGS = 20


class Turn(NamedTuple):
    read: Latency
    write: Latency
    rate: float                # commands a second
    staleness: Staleness


class Outcome(NamedTuple):
    choice: Choice
    summary: Turn
    availability: Sequence[Availability]       # with one node down, and with two


class Delay(NamedTuple):
    """What the relay was asked for, and what it did."""

    wanted_ms: float
    round_trip_ms: float       # the median of PINGs through it, between the turns
    relay_cores: float         # its share of a core, over all rounds


class Network(NamedTuple):
    delay: Delay | None        # None on loopback
    outcomes: Sequence[Outcome]

    @property
    def name(self) -> str:
        return "loopback" if self.delay is None else f"{self.delay.wanted_ms:g} ms round trip"


def measure(settings: Settings, round_trip_ms: float) -> Network:
    """Measure all choices, on loopback if the round trip is 0. Raises RuntimeError at any error reply."""
    with contextlib.ExitStack() as running:
        generator = Generator(Path(running.enter_context(tempfile.TemporaryDirectory(prefix="bench-"))))
        relay = running.enter_context(bus_relay(settings.port, round_trip_ms)) if round_trip_ms else None
        cluster = running.enter_context(running_cluster(settings.port, is_relayed=relay is not None))
        fill(cluster, generator)
        meter = DelayMeter(relay, cluster, round_trip_ms) if relay else None
        turns: dict[Choice, list[Turn]] = {choice: [] for choice in CHOICES}
        for number in range(settings.rounds):
            report_progress(f"trade, {round_trip_ms:g} ms added: round {number + 1} of {settings.rounds}")
            for choice in rotated(CHOICES, number):
                turns[choice].append(take_turn(cluster, generator, choice, settings.seconds))
                if meter:
                    meter.ping()
        delay = meter.result() if meter else None
        cluster.check()
        report_progress(f"trade, {round_trip_ms:g} ms added: killing nodes")
        availability = kill_and_try(cluster)
    return Network(delay, [Outcome(each, summarize(turns[each]), availability[each]) for each in CHOICES])


def summarize(turns: Sequence[Turn]) -> Turn:
    """Return the medians of the rounds, but the sum of their stale reads: a median would hide rare ones."""
    reads, writes, rates, counts = zip(*turns)
    return Turn(Latency(*map(median, zip(*reads))), Latency(*map(median, zip(*writes))), median(rates),
                Staleness(*map(sum, zip(*counts))))


def fill(cluster: Cluster, generator: Generator) -> None:
    for choice in CHOICES:
        check(generator.run(f"SET {choice.name}:<key> <value>", p=cluster.port, g=WRITE_ALL.command,
                            c=10, P=32, r=KEYS, n=KEYS, o=0, d=VALUE_BYTES), WRITE_ALL)
    drain(cluster, AFTER_FILL_S_MAX)


def take_turn(cluster: Cluster, generator: Generator, choice: Choice, seconds: float) -> Turn:
    with connected(cluster.ports, choice) as nodes:
        load_s = (WARM_UP_TURNS + STALE_TURNS) * seconds
        with mixed_load(cluster, generator, choice, MODERATE_CONNECTIONS, load_s) as loads:
            time.sleep(WARM_UP_TURNS * seconds)
            staleness = count_stale_reads(nodes, f"{choice.name}:probe:",
                                          lambda: any(load.done() for load in loads))
        with mixed_load(cluster, generator, choice, MANY_CONNECTIONS, seconds) as loads:
            results = [load.result() for load in loads]
        rate = sum(result.operations for result in results) / max(result.seconds for result in results)
        drain(cluster)
        read, write = measure_latency(nodes, f"{choice.name}:", LATENCY_TURNS * seconds)
    return Turn(read, write, rate, staleness)


@contextlib.contextmanager
def mixed_load(cluster: Cluster, generator: Generator, choice: Choice, connections: int,
               seconds: float) -> Iterator[list[Future[Result]]]:
    """Load each node with so many connections, in the background. The block ends when the load has."""
    commands = f"GET {choice.name}:<key> | SET {choice.name}:<key> <value>"
    with ThreadPoolExecutor(len(cluster.ports)) as pool:
        loads = [pool.submit(generator.run, commands, p=port, g=choice.command, c=connections, t=seconds,
                             r=KEYS, d=VALUE_BYTES, s=random.getrandbits(32)) for port in cluster.ports]
        yield loads
    for load in loads:
        check(load.result(), choice)


def check(result: Result, choice: Choice) -> None:
    if result.errors or result.misses:
        raise RuntimeError(f"at {choice.name}, {result.misses} reads found no value and {result.errors} "
                           f"commands failed. {result.first_error}")


class DelayMeter:
    """Measures the relay from its creation on. Raises RuntimeError if the nodes talk past the relay."""

    def __init__(self, relay: Relay, cluster: Cluster, wanted_ms: float) -> None:
        with connected(cluster.ports, WRITE_ALL) as nodes:
            fastest_ms = min(time_ms(node, f"SET delay:{number} 1")
                             for node in nodes for number in range(PINGS))
        if fastest_ms < wanted_ms:
            raise RuntimeError(f"a write at ALL took {fastest_ms:.2f} ms, so the bus is not delayed")
        self.relay = relay
        self.port = cluster.port + PING_OFFSET
        self.wanted_ms = wanted_ms
        self.pings_ms: list[float] = []
        self.began_s = time.monotonic()
        self.cpu_before_s = relay.cpu_seconds()

    def ping(self) -> None:
        with Connection(self.port) as connection:
            self.pings_ms += [time_ms(connection, "PING") for _ in range(PINGS)]

    def result(self) -> Delay:
        cores = (self.relay.cpu_seconds() - self.cpu_before_s) / (time.monotonic() - self.began_s)
        return Delay(self.wanted_ms, median(self.pings_ms), cores)
