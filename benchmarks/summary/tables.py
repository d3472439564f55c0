"""The summary as Markdown. Each figure is the median of its rounds."""

import math
import statistics
from collections.abc import Callable, Iterator
from typing import NamedTuple

from benchmarks.families.generator import Result
from benchmarks.families.rows import Row

RESP_KV, REDIS, KVROCKS = PROGRAMS = "resp-kv", "Redis", "Kvrocks"


class Column(NamedTuple):
    program: str
    nodes: int


class Sample(NamedTuple):
    """One turn of one store."""

    rate: float
    cpu_usec: float
    p50_ms: float
    p99_ms: float
    problem: bool                      # an error or a miss costs less than the real work, so it has no figure

    @classmethod
    def of(cls, result: Result, cpu_seconds: float) -> "Sample":
        return cls(result.operations / result.seconds, cpu_seconds * 1e6 / result.operations,
                   result.p50_ms, result.p99_ms, bool(result.errors or result.misses))


Samples = dict[Column, list[Sample]]


def tables(measured: dict[Row, Samples]) -> Iterator[str]:
    """Yield the lines of three tables and of the README's headline, each behind the name of its place."""
    timed = {row: samples for row, samples in measured.items()
             if not any(math.isnan(turns[0].p50_ms) for turns in samples.values())}
    yield from table("throughput", "thousands a second", measured,
                     lambda turns: figure(median(turns, "rate") / 1000))
    yield from table("latency", "ms: p50/p99", timed,
                     lambda turns: f"{figure(median(turns, 'p50_ms'))}/{figure(median(turns, 'p99_ms'))}")
    yield from table("cpu", "µs of CPU", measured, lambda turns: figure(median(turns, "cpu_usec")))
    yield from headline(measured)


def table(place: str, unit: str, measured: dict[Row, Samples],
          cell: Callable[[list[Sample]], str]) -> Iterator[str]:
    columns = sorted({column for samples in measured.values() for column in samples},
                     key=lambda column: (column.nodes, PROGRAMS.index(column.program)))
    yield from heading(place, [unit, *(f"{column.nodes} {column.program}" for column in columns)])
    for row, samples in measured.items():
        cells = {column: "failed" if has_failed(turns) else cell(turns) for column, turns in samples.items()}
        yield line([row.name, *(cells.get(column, "") for column in columns)])


def headline(measured: dict[Row, Samples]) -> Iterator[str]:
    """Yield resp-kv's throughput as a multiple of Redis's: the geometric mean of all rows, and the ends."""
    yield from heading("headline", ["throughput, Redis = 1", "geometric mean", "best", "worst"])
    for nodes in sorted({column.nodes for samples in measured.values() for column in samples}):
        ours, theirs = Column(RESP_KV, nodes), Column(REDIS, nodes)
        ratios = {row.name: median(samples[ours], "rate") / median(samples[theirs], "rate")
                  for row, samples in measured.items() if not has_failed(samples[ours] + samples[theirs])}
        if ratios:
            ranked = sorted(ratios, key=ratios.__getitem__)
            yield line(["one node" if nodes == 1 else "three standalone nodes",
                        figure(statistics.geometric_mean(ratios.values())),
                        *(f"{figure(ratios[name])} ({name})" for name in (ranked[-1], ranked[0]))])


def heading(place: str, titles: list[str]) -> list[str]:
    return ["", f"<!-- {place} -->", line(titles), line(["---", *["---:"] * (len(titles) - 1)])]


def line(cells: list[str]) -> str:
    return f"| {' | '.join(cells)} |"


def has_failed(turns: list[Sample]) -> bool:
    return any(sample.problem for sample in turns)


def median(turns: list[Sample], field: str) -> float:
    return float(statistics.median(getattr(sample, field) for sample in turns))


def figure(value: float) -> str:
    """Return two significant digits, or the whole number if that has more."""
    return f"{value:,.0f}" if value >= 9.95 else f"{value:#.2g}"
