"""The table of the families, and their goals. Figures are medians, and ratios those of a round's turns."""

import statistics
from collections.abc import Iterator, Sequence

from benchmarks.cluster.report import by_process, line
from benchmarks.families.generator import Result
from benchmarks.families.rows import ROWS, Row
from benchmarks.server.compare import median, ratio

CLUSTER, REDIS, SINGLE = "three nodes", "redis", "one node"
MEAN_MAX, MEAN_AIM, ROW_MAX, READ_TO_SINGLE_MAX = 1.5, 1.0, 3, 1.2
HEADING = (f"\n{'':46}{'CPU ratio to':>18}{'CPU us/op':>27}{'leader and':>22}{'throughput':>12}\n"
           f"{'three standalone nodes':46}{'redis':>9}{'one node':>9}{'three':>9}{'redis':>9}{'one node':>9}"
           f"{'followers':>22}{'to redis':>12}")


class Sample:
    """One turn of one store."""

    def __init__(self, result: Result, cpu_seconds: Sequence[float]) -> None:
        self.rate = result.operations / result.seconds
        self.cpu_usec_by_process = [seconds * 1e6 / result.operations for seconds in cpu_seconds]
        self.cpu_usec = sum(self.cpu_usec_by_process)
        self.errors = result.errors
        self.first_error = result.first_error
        self.misses = result.misses


Samples = dict[str, list[Sample]]      # for each store, one sample of each round


def table_line(row: Row, samples: Samples) -> str:
    figures = [cpu_ratio(samples, REDIS), cpu_ratio(samples, SINGLE),
               *(median(samples[store], "cpu_usec") for store in (CLUSTER, REDIS, SINGLE))]
    return (f"{row.title:46}{''.join(f'{figure:9.2f}' for figure in figures)}"
            f"{by_process(samples[CLUSTER]):>22}{ratio(samples[CLUSTER], samples[REDIS], 'rate'):12.2f}"
            f"{problems(samples)}")


def cpu_ratio(samples: Samples, peer: str) -> float:
    return float(ratio(samples[CLUSTER], samples[peer], "cpu_usec"))


def problems(samples: Samples) -> str:
    """Return a remark on each store that had errors or misses. No row expects either."""
    remarks = []
    for store, turns in samples.items():
        if errors := sum(turn.errors for turn in turns):
            remarks.append(f"  {store}: {errors} ERRORS ({max(turn.first_error for turn in turns)})")
        if misses := sum(turn.misses for turn in turns):
            remarks.append(f"  {store}: {misses} MISSES")
    return "".join(remarks)


def goals(measured: dict[Row, Samples]) -> Iterator[str]:
    """Yield a line for each goal. An error costs less than a write, so no goal is met beside errors."""
    is_sound = not any(map(problems, measured.values()))
    if not is_sound:
        yield "There were error replies or misses, so no goal counts as met."
    ratios = {row: cpu_ratio(samples, REDIS) for row, samples in measured.items()}
    which = f"{len(ratios)} of {len(ROWS)} rows of all families"
    mean = statistics.geometric_mean(ratios.values())
    yield line(is_sound and mean <= MEAN_MAX, f"CPU to Redis, geometric mean of {which}", mean,
               f"<= {MEAN_MAX} (the aim is {MEAN_AIM})")
    worst = max(ratios, key=ratios.__getitem__)
    above = sum(value > ROW_MAX for value in ratios.values())
    yield line(is_sound and not above, f"CPU to Redis, worst of {which} ({worst.title})", ratios[worst],
               f"<= {ROW_MAX} ({above} above)")
    for row, value in ratios.items():
        if row.cpu_max is not None:
            yield line(is_sound and value <= row.cpu_max, f"CPU to Redis, {row.title}", value,
                       f"<= {row.cpu_max}")
    for row, samples in measured.items():
        if row.only_reads:
            value = cpu_ratio(samples, SINGLE)
            yield line(is_sound and value <= READ_TO_SINGLE_MAX, f"CPU to one node, {row.title}", value,
                       f"<= {READ_TO_SINGLE_MAX}")
