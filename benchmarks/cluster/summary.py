"""The table and the picture that lead docs/performance.md, from a run of the applications benchmark.

    make bench-cluster ARGS="--only applications --json applications.jsonl"
    .venv/bin/python -m benchmarks.cluster.summary applications.jsonl --picture docs/performance.svg

The last run in the file counts. A run with error replies is refused, since an error costs less than a write.
"""

import argparse
import json
import math
import statistics
from pathlib import Path
from typing import Any

from benchmarks.cluster.applications import BULLMQ, DATABASES, PREFIX, WORKLOADS
from benchmarks.cluster.cases import PIPELINES
from benchmarks.cluster.picture import Panel, picture

NAMES = {"resp-kv": "resp-kv", "kvrocks": "Kvrocks"}          # of the stores that are compared with Redis
COLUMNS = [(database, pipeline) for database in DATABASES for pipeline in PIPELINES]

Row = dict[str, list[dict[str, Any]]]                         # store -> one sample for each round


def main(arguments: list[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="benchmarks.cluster.summary", description=__doc__.split("\n")[0])
    parser.add_argument("runs", type=Path, help="a file that the benchmark's --json has written")
    parser.add_argument("--picture", type=Path, metavar="FILE", help="write the SVG here")
    options = parser.parse_args(arguments)
    try:
        rows = read_rows(options.runs)
        if options.picture:
            options.picture.write_text(picture(panels(rows)), encoding="utf-8")
    except (OSError, ValueError) as error:
        parser.exit(1, f"{parser.prog}: {error}\n")
    print("\n".join([*cpu_table(rows), "", *totals_table(rows)]))


def read_rows(path: Path) -> dict[str, Row]:
    """Return {title: row} of the last run. Raise ValueError if it lacks a load or had error replies."""
    lines = path.read_text(encoding="utf-8").splitlines()
    groups = json.loads(lines[-1]).get("groups", {}) if lines else {}
    rows = {title.removeprefix(PREFIX): {case.split()[0]: samples for case, samples in cases.items()}
            for title, cases in groups.items() if title.startswith(PREFIX)}
    if missing := [title for name in WORKLOADS for title in titles(name) if title not in rows]:
        raise ValueError(f"the last run in {path} lacks {missing[0]!r}: run with --only applications")
    for title, row in rows.items():
        for store, samples in row.items():
            if any(sample["errors"] or sample["misses"] for sample in samples):
                raise ValueError(f"{store} had error replies or misses in {title!r}")
    return rows


def titles(name: str) -> list[str]:
    return [f"{name}, db {database}, P={pipeline}" for database, pipeline in COLUMNS]


def ratio(row: Row, store: str, field: str = "cpu_usec") -> float:
    """Return the median of the rounds' ratios of this store to Redis."""
    pairs = zip(row[store], row["redis"], strict=True)
    return float(statistics.median(mine[field] / other[field] for mine, other in pairs))


def ratios(row: Row) -> dict[str, float]:
    """Return {name: CPU ratio} of the stores that took part beside Redis."""
    return {name: ratio(row, store) for store, name in NAMES.items() if store in row}


def panels(rows: dict[str, Row]) -> list[Panel]:
    found = []
    for column, (database, pipeline) in enumerate(COLUMNS):
        loads = {name: ratios(rows[titles(name)[column]]) for name in WORKLOADS}
        if BULLMQ in rows:
            loads["BullMQ"] = ratios(rows[BULLMQ]) if (database, pipeline) == (1, 1) else {}
        depth = "no pipeline" if pipeline == 1 else f"pipelines of {pipeline}"
        found.append(Panel(f"database {database}, {depth}", loads))
    return found


def cpu_table(rows: dict[str, Row]) -> list[str]:
    stores = [store for store in ("resp-kv", "redis", "kvrocks") if store in next(iter(rows.values()))]

    def cell(row: Row) -> str:
        return " / ".join(f"{statistics.median(sample['cpu_usec'] for sample in row[store]):.0f}"
                          for store in stores)

    corner = "CPU us/op: " + " / ".join(NAMES.get(store, "Redis") for store in stores)
    return table([corner, *(f"db {database}, P={pipeline}" for database, pipeline in COLUMNS)],
                 [[name, *(cell(rows[title]) for title in titles(name))] for name in WORKLOADS])


def totals_table(rows: dict[str, Row]) -> list[str]:
    """Return the means over the loads that all stores run. BullMQ has a line of its own."""
    loads = [rows[title] for name in WORKLOADS for title in titles(name)]
    stores = [store for store in NAMES if store in loads[0]]
    figures = {
        "CPU, geometric mean of the table above": [
            statistics.geometric_mean(ratio(row, store) for row in loads) for store in stores],
        "CPU, worst cell": [max(ratio(row, store) for row in loads) for store in stores],
        "throughput, geometric mean": [
            statistics.geometric_mean(ratio(row, store, "rate") for row in loads) for store in stores]}
    if BULLMQ in rows:
        figures["BullMQ's jobs a second"] = [
            ratio(rows[BULLMQ], store, "rate") if store in rows[BULLMQ] else math.nan for store in stores]
    return table(["Redis = 1", *(NAMES[store] for store in stores)],
                 [[what, *("-" if math.isnan(value) else f"{value:.2f}" for value in values)]
                  for what, values in figures.items()])


def table(header: list[str], body: list[list[str]]) -> list[str]:
    rule = ["---", *["---:"] * (len(header) - 1)]
    return [f"| {' | '.join(cells)} |" for cells in (header, rule, *body)]


if __name__ == "__main__":
    main()
