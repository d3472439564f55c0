"""What applications send: commands that read before they write, a script, and a job queue.

Nine loads run in database 0 (spread over the nodes) and database 1 (whole), each with and without
pipelines. With BullMQ these are 37 rows, which share one table and one geometric mean.

Every run has keys of its own. Otherwise `SET NX` would find its keys taken, and a list would be longer in
each round. What a load needs beforehand is written outside the measurement.
"""

import math
import statistics
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from benchmarks.cluster.cases import PIPELINES, Case
from benchmarks.cluster.report import complaint, line
from benchmarks.server.compare import RATE_LIMITER, median, ratio
from benchmarks.server.load import SMALL_KEYS

PREFIX = "applications: "          # of the titles of these groups
BULLMQ = "BullMQ, jobs"
DATABASES = (0, 1)
MEAN_MAX, MEAN_AIM, ROW_MAX, BULLMQ_RATE_MIN = 1.4, 1.0, 2.5, 0.8
LOCK_NAMES = 1_000_000_000         # so many that nearly every SET NX gets its lock

Samples = dict[str, dict[Case, list[Any]]]


@dataclass(frozen=True)
class Workload:
    """A command of redis-benchmark, with | between its words. `#` stands for the number of the run, and
    __rand_int__ for one of `numbers`. `setup` is sent once for each of them first."""

    command: str
    setup: str = ""
    numbers: int = SMALL_KEYS
    has_large_key: bool = False


WORKLOADS = {
    "INCR": Workload("incr|n#:__rand_int__"),
    "SET NX PX": Workload("set|lock#:__rand_int__|owner|nx|px|30000", numbers=LOCK_NAMES),
    "HSET small": Workload("hset|h#:__rand_int__|field|__rand_int__"),
    "HGETALL small": Workload("hgetall|h#:__rand_int__", "hset|h#:__rand_int__|name|ada|year|1815|visits|5"),
    "HSET one hash": Workload("hset|h#|__rand_int__|__rand_int__", "hset|h#|__rand_int__|value",
                              has_large_key=True),
    "ZADD one set": Workload("zadd|z#|__rand_int__|__rand_int__", "zadd|z#|__rand_int__|__rand_int__",
                             has_large_key=True),
    "LPUSH one list": Workload("lpush|l#|value", has_large_key=True),
    "XADD MAXLEN": Workload("xadd|x#|maxlen|~|5000|*|field|value", "xadd|x#|maxlen|~|5000|*|field|value",
                            has_large_key=True),
    "rate limiter": Workload(f"eval|{RATE_LIMITER}|1|limit#:__rand_int__|60000"),
}


def groups() -> dict[str, list[Case]]:
    """Return {title: cases} of the 37 rows."""
    def cases(kind: str, pipeline: int, tool: str, database: int) -> list[Case]:
        return [Case(store, kind, pipeline, tool, level, database=database)
                for store, level in (("redis", None), ("resp-kv", "QUORUM"), ("kvrocks", None))]

    found = {f"{PREFIX}{name}, db {database}, P={pipeline}": cases(name, pipeline, "workload", database)
             for name in WORKLOADS for database in DATABASES for pipeline in PIPELINES}
    # BullMQ refuses Kvrocks, which calls itself Redis 4.
    found[PREFIX + BULLMQ] = [case for case in cases(BULLMQ, 1, "bullmq", 1) if case.store != "kvrocks"]
    return found


def report(samples: Samples) -> None:
    """Print the table of these groups, and their goals."""
    rows = {title.removeprefix(PREFIX): {case.store: found for case, found in by_case.items()}
            for title, by_case in samples.items()}
    print(f"\n{'':30}{'CPU ratio to':>18}{'CPU us/op':>27}{'throughput ratio to':>22}{'thousand/s':>27}")
    print(f"{'applications':30}" + f"{'redis':>9}{'kvrocks':>9}{'resp-kv':>9}{'redis':>9}{'kvrocks':>9}    "
          + f"{'redis':>9}{'kvrocks':>9}{'resp-kv':>9}{'redis':>9}{'kvrocks':>9}")
    for name, row in rows.items():
        problems = "".join(f"  {store}:{complaint(row[store])}" for store in row if complaint(row[store]))
        print(f"{name:30}{cells(row, 'cpu_usec', 1)}    {cells(row, 'rate', 1000)}{problems}")
    print("\n".join(["", *goals(rows)]))


def cells(row: dict[str, list[Any]], field: str, unit: int) -> str:
    ratios = [ratio(row["resp-kv"], row[peer], field) if peer in row else math.nan
              for peer in ("redis", "kvrocks")]
    figures = [median(row[store], field) / unit if store in row else math.nan
               for store in ("resp-kv", "redis", "kvrocks")]
    return "".join(f"{'-':>9}" if math.isnan(value) else f"{value:9.2f}" for value in ratios + figures)


def goals(rows: dict[str, dict[str, list[Any]]]) -> Iterator[str]:
    """Yield a line for each goal. An error costs less than a write, so no goal is met beside errors."""
    is_sound = not any(complaint(row[store]) for row in rows.values() for store in ("resp-kv", "redis"))
    if not is_sound:
        yield "There were error replies, so no goal counts as met."
    everything = {name: ratio(row["resp-kv"], row["redis"], "cpu_usec") for name, row in rows.items()}
    small = {name: value for name, value in everything.items() if not has_large_key(name)}
    selections = {f"{len(everything)} of {len(groups())} rows": everything}
    if 0 < len(small) < len(everything):
        selections[f"the {len(small)} rows without one large key"] = small
    for which, ratios in selections.items():
        mean, worst = statistics.geometric_mean(ratios.values()), max(ratios, key=ratios.__getitem__)
        above = sum(value > ROW_MAX for value in ratios.values())
        yield line(is_sound and mean <= MEAN_MAX, f"CPU to Redis, geometric mean of {which}", mean,
                   f"<= {MEAN_MAX} (the aim is {MEAN_AIM})")
        yield line(is_sound and not above, f"CPU to Redis, worst of {which} ({worst})", ratios[worst],
                   f"<= {ROW_MAX} ({above} above)")
    if BULLMQ in rows:
        rate = ratio(rows[BULLMQ]["resp-kv"], rows[BULLMQ]["redis"], "rate")
        yield line(is_sound and rate >= BULLMQ_RATE_MIN, "BullMQ's jobs a second to Redis", rate,
                   f">= {BULLMQ_RATE_MIN}")
    to_kvrocks = [ratio(row["resp-kv"], row["kvrocks"], "cpu_usec") for row in rows.values()
                  if "kvrocks" in row and not complaint(row["kvrocks"])]
    if to_kvrocks:
        yield (f"{'':8}CPU to Kvrocks, geometric mean of {len(to_kvrocks)} rows: "
               f"{statistics.geometric_mean(to_kvrocks):.2f}")


def has_large_key(name: str) -> bool:
    workload = WORKLOADS.get(name.partition(",")[0])
    return workload is not None and workload.has_large_key
