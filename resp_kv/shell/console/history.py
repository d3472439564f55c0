"""The load of the last five minutes, kept by the node so that the page has its charts as soon as it opens.

Samples are differences of the meter (node/meter.pyx), so latency is what clients see, including the wait for
replicas. The meter's buckets are powers of two, and the 99th percentile is interpolated within its bucket.
The rate is of commands as INFO counts them, so a script counts with all that it calls.
"""

import asyncio
import time
from collections import deque
from collections.abc import Sequence
from itertools import zip_longest
from typing import Any, NamedTuple

from resp_kv.shell.periodic import until_next

PERIOD_S, SPAN_S = 2, 300
# What the page and other monitors ask for would hide all other commands of a quiet node.
MONITORING = frozenset("hello info client cluster slowlog kv.topology kv.nodes kv.hints kv.partitions "
                       "kv.leaders kv.where hotkeys config".split())
WAITING = ("wait", "waitaof")


class Sample(NamedTuple):
    """One period. Its latencies are None if it had no request."""

    at_s: float
    per_second: float
    mean_us: float | None
    p99_us: float | None


class Totals(NamedTuple):
    """Since the start. Requests that wait on purpose, such as BLPOP, are not timed."""

    at_s: float
    processed: int
    commands: int              # those of them that do not monitor
    nsec: int
    buckets: list[int]


class LoadHistory:
    def __init__(self, node: Any) -> None:
        self.node = node
        self.samples: deque[Sample] = deque(maxlen=SPAN_S // PERIOD_S + 1)
        self.before = self.totals(time.monotonic())

    async def record_forever(self) -> None:
        while True:
            delay_s = until_next(asyncio.get_running_loop(), PERIOD_S)
            await asyncio.sleep(delay_s if delay_s > PERIOD_S / 2 else delay_s + PERIOD_S)
            self.record(time.monotonic())

    def record(self, now_s: float) -> None:
        before, now = self.before, self.totals(now_s)
        self.before = now
        buckets = [count - earlier
                   for count, earlier in zip_longest(now.buckets, before.buckets, fillvalue=0)]
        if now.processed < before.processed or min(buckets, default=0) < 0:
            return             # CONFIG RESETSTAT
        timed = sum(buckets)
        self.samples.append(Sample(
            now_s, max(0, now.commands - before.commands) / (now_s - before.at_s),
            (now.nsec - before.nsec) / timed / 1000 if timed else None,
            percentile_us(buckets, 0.99) if timed else None))

    def totals(self, now_s: float) -> Totals:
        processed, monitoring, nsec, histograms = self.node.stats.total_commands_processed, 0, 0, []
        for name, _, series in self.node.meter.series():
            command = name.partition("|")[0]
            buckets = series.usec_buckets
            if command in MONITORING:
                monitoring += sum(buckets)
            elif command not in WAITING and "blocking" not in self.node.commands[command.encode()].flags:
                nsec += series.nsec
                histograms.append(buckets)
        return Totals(now_s, processed, processed - monitoring, nsec,
                      [sum(column) for column in zip(*histograms)])

    def report(self, now_s: float) -> dict[str, Any]:
        """Return the samples, oldest first. They carry their age, since a browser has another clock."""
        return {"span_s": SPAN_S, "samples": [
            {"age_s": round(now_s - sample.at_s, 1), "per_second": sample.per_second,
             "mean_us": sample.mean_us, "p99_us": sample.p99_us}
            for sample in self.samples if now_s - sample.at_s <= SPAN_S]}


def percentile_us(buckets: Sequence[int], share: float) -> float:
    """Bucket i counts the durations from 2**(i-1) up to 2**i microseconds, and the first those below 1."""
    rank = share * sum(buckets)
    for power, count in enumerate(buckets):
        if count and rank <= count:
            low, high = (1 << power) // 2, 1 << power
            return low + (high - low) * rank / count
        rank -= count
    raise ValueError("an empty histogram has no percentile")
