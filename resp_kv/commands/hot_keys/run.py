"""A node's counting from HOTKEYS START to STOP. It stays in `node.hot_key_run` until RESET."""

from collections.abc import Iterator
from typing import Any

from cluster.placement.databases import runs_of
from cluster.placement.keys import SLOTS
from resp_kv.commands.hot_keys.counter import attach, detach
from resp_kv.commands.hot_keys.findings import Findings, entries_of
from resp_kv.commands.hot_keys.options import Options
from resp_kv.commands.hot_keys.sketch import CPU, NET, Sketch
from resp_kv.commands.hot_keys.tallies import RunTally

TITLES = {CPU: "by-cpu-time-us", NET: "by-net-bytes"}


def start_run(node: Any, options: Options) -> None:
    stop_run(node)
    node.hot_key_run = Run(node, options)


def stop_run(node: Any) -> None:
    if is_running(node):
        node.hot_key_run.stop()


def reset_run(node: Any) -> None:
    stop_run(node)
    node.hot_key_run = None


def is_running(node: Any) -> bool:
    return node.hot_key_run is not None and node.hot_key_run.is_active


def findings_of_run(node: Any) -> Findings | None:
    return None if node.hot_key_run is None else node.hot_key_run.findings()


class Run:
    def __init__(self, node: Any, options: Options) -> None:
        self.node = node
        self.options = options
        self.sketches = {metric: Sketch(metric) for metric in options.metrics}
        slots = bytes(map(set(options.slots).__contains__, range(SLOTS))) if options.slots else None
        self.tally = RunTally(list(self.sketches.values()), options.ratio, slots)
        self.start_time_ms = node.unix_ms
        self.began = self.clocks()
        self.ended: list[int] | None = None
        self.timer = None
        if options.duration_s:
            self.timer = node.host.call_later(options.duration_s * 1000, self.stop)
        attach(node, self.tally)

    @property
    def is_active(self) -> bool:
        return self.ended is None

    def stop(self) -> None:
        self.ended = self.clocks()
        detach(self.node, self.tally)
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None

    def clocks(self) -> list[int]:
        """Return the monotonic time, and the user and system time of the process, in milliseconds."""
        system_s, user_s, *_ = self.node.host.cpu_times()
        return [self.node.monotonic_ms, int(user_s * 1000), int(system_s * 1000)]

    def findings(self) -> Findings:
        return Findings({"count": self.options.count, "fields": dict(self.fields())}, {
            TITLES[metric]: entries_of([sketch], metric) for metric, sketch in self.sketches.items()})

    def fields(self) -> Iterator[tuple[str, object]]:
        """Yield the fields of HOTKEYS GET that come before its keys."""
        duration_ms, user_ms, system_ms = (
            end - start for start, end in zip(self.began, self.ended or self.clocks(), strict=True))
        yield "tracking-active", int(self.is_active)
        yield "sample-ratio", self.options.ratio
        yield "selected-slots", runs_of(sorted(self.options.slots))
        for metric, form in (CPU, "{}-us"), (NET, "net-bytes-{}"):
            everything, selected, sampled = (in_units(total, metric) for total in self.tally.totals(metric))
            if self.options.slots and self.options.ratio > 1:
                yield form.format("sampled-commands-selected-slots"), sampled
            if self.options.slots:
                yield form.format("all-commands-selected-slots"), selected
            yield form.format("all-commands-all-slots"), everything
        yield "collection-start-time-unix-ms", self.start_time_ms
        yield "collection-duration-ms", duration_ms
        if CPU in self.sketches:
            yield "total-cpu-time-user-ms", user_ms
            yield "total-cpu-time-sys-ms", system_ms
        if NET in self.sketches:
            yield "total-net-bytes", self.tally.ranked_bytes


def in_units(amount: float, metric: int) -> int:
    """Return bytes as they are, and nanoseconds as microseconds, rounded up."""
    return int((amount + 999) // 1000 if metric == CPU else amount)
