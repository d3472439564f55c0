"""Let the stores take turns at a row, and time the syncs of their disk."""

import json
import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from benchmarks.cluster.stores import Store
from benchmarks.durable.rows import COMMANDS, KEYS, Row
from benchmarks.durable.stores import REDIS
from benchmarks.families.measure import TURN_QUIET_S, settle
from benchmarks.levels.settings import rotated

SOURCE = Path(__file__).with_name("writers.c")
BARRIER = "WAITAOF 1 1 0"      # until the primary and one replica have synced the connection's writes
WARM_UP_SHARE = 0.4            # of a turn
PROBE_BYTES, PROBE_SYNCS = 150, 300


class Sample(NamedTuple):
    """One turn of one store. All but `cpu_us` is what writers.c prints."""

    cpu_us: float              # of all its processes until they are quiet again, for one command
    operations: int
    rate: float
    p50_ms: float
    p99_ms: float
    late: int
    errors: int
    first_error: str


Samples = dict[str, list[Sample]]      # for each store, one sample of each round


def run_rounds(generator: Path, row: Row, stores: Sequence[Store], rounds: int, seconds: float) -> Samples:
    """A short round that does not count comes first. Raise RuntimeError if the generator fails."""
    stores = [store for store in stores if row.clients > 1 or not needs_barrier(store)]
    for store in stores:
        take_turn(generator, row, store, WARM_UP_SHARE * seconds, seed=rounds)
    samples: Samples = {store.name: [] for store in stores}
    for number in range(rounds if stores else 0):
        for store in rotated(stores, number):
            samples[store.name].append(take_turn(generator, row, store, seconds, seed=number))
    return samples


def needs_barrier(store: Store) -> bool:
    return bool(store.name == REDIS and len(store.servers) > 1)


def take_turn(generator: Path, row: Row, store: Store, seconds: float, seed: int) -> Sample:
    barrier, nodes = (BARRIER, 1) if needs_barrier(store) else ("", len(store.servers))
    words = [generator, row.rate / row.pipeline, barrier, nodes, "-p", store.port, "-t", seconds,
             "-c", row.clients, "-P", row.pipeline, "-d", row.value_bytes, "-r", KEYS, "-s", seed,
             "--", *COMMANDS[row.command].split()]
    before = sum(store.cpu_seconds())
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, errors="replace")
    if done.returncode:
        raise RuntimeError(f"{row.title} at {store.name}: {done.stderr.strip()}")
    settle(store.servers, TURN_QUIET_S)
    result = json.loads(done.stdout)
    return Sample(1e6 * (sum(store.cpu_seconds()) - before) / result["operations"], **result)


def sync_us(folder: Path, is_prefilled: bool) -> float:
    """Return the median time to write a small record and sync it, at a file's end or over synced zeros."""
    times = []
    with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        if is_prefilled:
            file.write(bytes(PROBE_BYTES * PROBE_SYNCS))
        os.fsync(file.fileno())
        for number in range(PROBE_SYNCS):
            began = time.perf_counter()
            os.pwrite(file.fileno(), b"x" * PROBE_BYTES, number * PROBE_BYTES)
            os.fdatasync(file.fileno())
            times.append(time.perf_counter() - began)
    return 1e6 * statistics.median(times)
