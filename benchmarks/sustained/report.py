"""The figures as Markdown: a column for each set-up, and the goals, which are ratios to Kvrocks.

Only one node is compared with it, since it keeps one copy. benchmarks/ycsb compares three with three.
"""

import math
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from benchmarks.levels.table import figure
from benchmarks.sustained.generator import Load, Result
from benchmarks.sustained.measure import Phase, Run
from benchmarks.sustained.setups import KVROCKS, ONE, TITLES

SATURATED_SHARE = 0.97         # of the wanted rate
CPU_GOALS = {ONE: 0.8}


class Row(NamedTuple):
    title: str
    value: Callable[[Run], float]          # NaN if it was not measured
    goals: Mapping[str, float] = {}        # the highest ratio for each set-up


def amplification(*phases: Phase) -> float:
    """The kernel counts no written bytes for a file system in memory."""
    return sum(phase.written_bytes for phase in phases) / sum(
        phase.stored_bytes for phase in phases) or math.nan


ROWS = (
    Row("fill: commands a second", lambda run: run.fill.result.rate),
    Row("fill: CPU, µs a command", lambda run: run.fill.cpu_us, CPU_GOALS),
    Row("fill: write amplification", lambda run: amplification(run.fill)),
    Row("mixed: commands a second", lambda run: run.mixed.result.rate),
    Row("mixed: CPU, µs a command", lambda run: run.mixed.cpu_us, CPU_GOALS),
    Row("mixed: write amplification", lambda run: amplification(run.mixed)),
    Row("both: write amplification", lambda run: amplification(run.fill, run.mixed), {ONE: 1.2}),
    Row("p50, ms", lambda run: run.latency.overall.p50),
    Row("p99, ms", lambda run: run.latency.overall.p99),
    Row("p99.9, ms", lambda run: run.latency.overall.p999),
    Row("p50 of reads, ms", lambda run: run.latency.reads.p50),
    Row("p99 of reads, ms", lambda run: run.latency.reads.p99),
    Row("p99.9 of reads, ms", lambda run: run.latency.reads.p999),
    Row("peak resident memory of a process, MB", lambda run: run.peak_bytes / 2**20),
    Row("settled disk use of a copy, MB", lambda run: run.disk_bytes / 2**20),
)


def report(runs: Mapping[str, Run], load: Load) -> Iterator[str]:
    """Yield the lines. `runs` has the set-ups that were measured."""
    yield from table(runs)
    yield ""
    if KVROCKS in runs and ONE in runs:
        yield from goals(runs)
    else:
        yield "The goals are ratios of one node to Kvrocks, so they need a run of both."
    yield ""
    for setup, run in runs.items():
        yield from remarks(TITLES[setup], run.mixed.result, load)


def table(runs: Mapping[str, Run]) -> Iterator[str]:
    heading = "in brackets: Kvrocks = 1" if KVROCKS in runs and ONE in runs else ""
    yield f"| {heading} | {' | '.join(TITLES[setup] for setup in runs)} |"
    yield "| --- |" + " ---: |" * len(runs)
    for row in ROWS:
        yield f"| {row.title} | {' | '.join(cell(row, setup, runs) for setup in runs)} |"


def cell(row: Row, setup: str, runs: Mapping[str, Run]) -> str:
    value = row.value(runs[setup])
    if math.isnan(value):
        return "not measured"
    if setup != ONE or KVROCKS not in runs:
        return figure(value)
    return f"{figure(value)} ({value / row.value(runs[KVROCKS]):.2f})"


def goals(runs: Mapping[str, Run]) -> Iterator[str]:
    yield "| set-up | figure | Kvrocks = 1 | goal | |"
    yield "| --- | --- | ---: | ---: | --- |"
    for setup, run in runs.items():
        for row in [row for row in ROWS if setup in row.goals]:
            ratio = row.value(run) / row.value(runs[KVROCKS])
            if math.isnan(ratio) or any(each.mixed.result.first_problem for each in (run, runs[KVROCKS])):
                verdict = "not judged"
            else:
                verdict = "met" if ratio <= row.goals[setup] else "missed"
            yield f"| {TITLES[setup]} | {row.title} | {ratio:.2f} | {row.goals[setup]} | {verdict} |"


def remarks(title: str, result: Result, load: Load) -> Iterator[str]:
    """Yield what tells how far the figures of a mixed load can be trusted."""
    yield (f"- {title}: {result.errors:,} errors and {result.wrong:,} wrong replies. The generator took "
           f"{figure(1e6 * result.cpu_seconds / result.commands)} µs of CPU a command, and was over 1 ms "
           f"late for {100 * result.late / result.commands:.1f} % of them.")
    if result.first_problem:
        yield f"  The first problem: {result.first_problem}."
    if result.rate < SATURATED_SHARE * load.rate:
        yield (f"  It did not keep up with {load.rate:,} commands a second, so its latency includes a "
               f"backlog. Compare p99 with `--rate {load.rate // 2}`.")
