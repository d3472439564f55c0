"""The figures as Markdown, and the goals. Figures are medians, and ratios those of a round's turns."""

from collections.abc import Iterator, Sequence
from statistics import geometric_mean

from benchmarks.cluster.report import line
from benchmarks.durable.measure import Samples
from benchmarks.durable.rows import Row
from benchmarks.durable.stores import BASELINE, OURS, PEERS
from benchmarks.levels.table import figure
from benchmarks.server.compare import median, ratio

FIELDS = {"rate": "commands a second", "p50_ms": "p50, ms", "p99_ms": "p99, ms", "cpu_us": "CPU, µs"}
UNITS = {"best peer": PEERS, BASELINE: (BASELINE,)}
PEER_RATIO_MIN = {1: 1.5, 3: 1.0}      # by the number of nodes
EVERYSEC_RATIO_MIN = 0.95


def heading(title: str, names: Sequence[str]) -> str:
    """Each cell of figures has one for each of the stores with these names."""
    cells = [f"{title}: {' / '.join(names)}", *FIELDS.values(), *(f"{unit} = 1" for unit in units(names))]
    return f"| {' | '.join(cells)} |\n| --- |" + " ---: |" * (len(cells) - 1)


def units(names: Sequence[str]) -> list[str]:
    return [unit for unit, others in UNITS.items() if set(others) & set(names)]


def table_line(row: Row, samples: Samples, names: Sequence[str]) -> str:
    cells = [" / ".join(figure(median(samples[name], field)) if name in samples else "-" for name in names)
             for field in FIELDS]
    ratios = [throughput_ratio(row, samples, OURS, UNITS[unit]) for unit in units(names)]
    cells += ["" if value is None else f"{value:.2f}" for value in ratios]
    return f"| {row.title} | {' | '.join(cells)} |"


def throughput_ratio(row: Row, samples: Samples, name: str, others: Sequence[str]) -> float | None:
    """Compare a store with the fastest of the others. Return None if the row does not compare them."""
    present = [samples[other] for other in others if other in samples]
    if row.rate or not present or name not in samples:
        return None
    return float(ratio(samples[name], max(present, key=lambda turns: median(turns, "rate")), "rate"))


def ratios_of(measured: dict[Row, Samples], name: str, others: Sequence[str]) -> dict[Row, float]:
    return {row: value for row, samples in measured.items()
            if (value := throughput_ratio(row, samples, name, others)) is not None}


def goals(measured: dict[Row, Samples], nodes: int, appendfsync: str) -> Iterator[str]:
    """Yield a line for each goal. An error costs less than a write, so no goal is met beside errors."""
    is_sound = not any(errors(measured))
    if ratios := ratios_of(measured, OURS, PEERS):
        mean, wanted = geometric_mean(ratios.values()), PEER_RATIO_MIN[nodes]
        yield line(is_sound and mean >= wanted,
                   f"throughput to the best peer, geometric mean of {len(ratios)} rows", mean, f">= {wanted}")
    if ratios := ratios_of(measured, BASELINE, PEERS):
        yield f"The baseline has {geometric_mean(ratios.values()):.2f} times the throughput of the best peer."
    if ratios := ratios_of(measured, OURS, (BASELINE,)):
        yield f"This tree has {geometric_mean(ratios.values()):.2f} times the throughput of the baseline."
        if appendfsync == "everysec":
            worst = min(ratios, key=ratios.__getitem__)
            yield line(is_sound and ratios[worst] >= EVERYSEC_RATIO_MIN,
                       f"throughput to the baseline, worst of {len(ratios)} rows ({worst.title})",
                       ratios[worst], f">= {EVERYSEC_RATIO_MIN}")
    paced = [turn for row, samples in measured.items() if row.rate
             for turns in samples.values() for turn in turns]
    if paced:
        yield (f"At a fixed rate, the generator was over 1 ms late for {sum(turn.late for turn in paced):,} "
               f"of {sum(turn.operations for turn in paced):,} commands.")


def errors(measured: dict[Row, Samples]) -> Iterator[str]:
    for row, samples in measured.items():
        for name, turns in samples.items():
            if count := sum(turn.errors for turn in turns):
                example = max(turn.first_error for turn in turns)
                yield f"{row.title}: {name} gave {count:,} error replies, such as {example}"
