"""The figures as Markdown, and the goals.

A goal is a ratio to Kvrocks. Such ratios depend on the machine, so the newer goals are also given as the
improvement over 0.5.0 that they meant on the machine where they were set.
"""

from collections.abc import Iterator, Sequence
from statistics import geometric_mean
from typing import NamedTuple

from benchmarks.levels.table import figure
from benchmarks.sustained.setups import KVROCKS
from benchmarks.ycsb.loads import (
    BURSTS,
    COLD_BURSTS,
    FULL_SPEED,
    HASH_BURSTS,
    LONG_BURSTS,
    PLAIN,
    WORKLOADS,
    Load,
    Variant,
)
from benchmarks.ycsb.measure import Run
from benchmarks.ycsb.stores import BASELINE, CURRENT

BASELINE_VERSION = "0.5.0"
TABLES = {"cpu_us": "CPU of all processes, µs an operation", "p50_ms": "p50, ms", "p99_ms": "p99, ms",
          "rate": "operations a second"}
STANDARD = [Load(workload, PLAIN) for workload in WORKLOADS]


class Goal(NamedTuple):
    title: str
    field: str                 # of Figures
    loads: Sequence[Load]
    wanted_ratio: float
    baseline_ratio: float | None = None        # of 0.5.0 to Kvrocks, where the goal was set


def all_workloads(variant: Variant, baseline_ratio: float, wanted_ratio: float) -> Goal:
    return Goal(f"CPU of {', '.join(variant.workloads)} {variant.title}", "cpu_us",
                [Load(workload, variant) for workload in variant.workloads], wanted_ratio, baseline_ratio)


GOALS = (
    Goal("CPU of A, B, C and F, geometric mean", "cpu_us", STANDARD, 1.3),
    Goal("CPU of B", "cpu_us", [Load("B", PLAIN)], 1.4),
    Goal("CPU of C", "cpu_us", [Load("C", PLAIN)], 1.2),
    Goal("CPU of A at full speed", "cpu_us", [Load("A", FULL_SPEED)], 0.9),
    *(Goal(f"p99 of {load.title}", "p99_ms", [load], 1.5) for load in STANDARD),
    all_workloads(BURSTS, 1.5, 1.1),
    all_workloads(COLD_BURSTS, 1.6, 1.2),
    all_workloads(LONG_BURSTS, 1.2, 1.0),
    all_workloads(HASH_BURSTS, 1.7, 1.3),
)


def report(runs: Sequence[Run]) -> Iterator[str]:
    """Yield the lines. All runs have the same loads, and the first is the unit of the ratios."""
    for field in TABLES:
        yield from table(runs, field)
        yield ""
    yield from goals({run.name: run for run in runs})
    for run in runs:
        yield from remarks(run)
    yield ""


def title_of(run: Run) -> str:
    return f"Kvrocks {run.version}" if run.name == KVROCKS else f"{run.name} {run.version}"


def mean(run: Run, field: str, loads: Sequence[Load]) -> float:
    return geometric_mean(getattr(run.figures[load], field) for load in loads)


def table(runs: Sequence[Run], field: str) -> Iterator[str]:
    yield f"| {TABLES[field]} | {' | '.join(map(title_of, runs))} |"
    yield "| --- |" + " ---: |" * len(runs)
    for title, loads in rows(list(runs[0].figures)):
        unit, *others = (mean(run, field, loads) for run in runs)
        cells = [figure(unit), *(f"{figure(value)} ({value / unit:.2f})" for value in others)]
        yield f"| {title} | {' | '.join(cells)} |"


def rows(loads: Sequence[Load]) -> Iterator[tuple[str, list[Load]]]:
    for variant in dict.fromkeys(load.variant for load in loads):
        group = [load for load in loads if load.variant == variant]
        yield from ((load.title, [load]) for load in group)
        if len(group) > 1:
            yield "their geometric mean", group


def goals(runs: dict[str, Run]) -> Iterator[str]:
    current, baseline = runs.get(CURRENT), runs.get(BASELINE)
    if baseline and baseline.version != BASELINE_VERSION:
        baseline = None
    if not current or not (measured := [goal for goal in GOALS if set(goal.loads) <= set(current.figures)]):
        return
    yield f"| figure | Kvrocks = 1 | goal | | {BASELINE_VERSION} = 1 | goal | |"
    yield "| --- |" + " ---: | ---: | --- |" * 2
    for goal in measured:
        improvement = "| |" if goal.baseline_ratio is None else judge(
            goal, current, baseline, goal.wanted_ratio / goal.baseline_ratio)
        beside_peer = judge(goal, current, runs.get(KVROCKS), goal.wanted_ratio)
        yield f"| {goal.title} | {beside_peer} | {improvement} |"
    yield ""


def judge(goal: Goal, current: Run, other: Run | None, ratio_max: float) -> str:
    """Return three cells: the ratio, the goal and the verdict."""
    if other is None:
        return f"not measured | {ratio_max:.2f} | not judged"
    ratio = mean(current, goal.field, goal.loads) / mean(other, goal.field, goal.loads)
    if current.first_problem or other.first_problem:
        verdict = "not judged"
    else:
        verdict = "met" if ratio <= ratio_max else "missed"
    return f"{ratio:.2f} | {ratio_max:.2f} | {verdict}"


def remarks(run: Run) -> Iterator[str]:
    yield (f"- {title_of(run)}: {sum(result.errors for result in run.results):,} errors and "
           f"{sum(result.wrong for result in run.results):,} wrong replies in "
           f"{sum(result.commands for result in run.results):,} operations. The generator was over 1 ms late "
           f"for {sum(result.late for result in run.results):,}. Flushes and compactions took "
           f"{run.table_us:.1f} µs a write. The largest process peaked at {run.peak_bytes / 2**20:.0f} MB.")
    if run.first_problem:
        yield f"  The first problem: {run.first_problem}."
