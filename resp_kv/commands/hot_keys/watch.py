"""A node's counting for HOTKEYS TOP, which goes on only as long as somebody keeps asking.

A Watch ranks by one metric, and serves all who ask for that. It keeps the current window of time and the one
before, so a key that has cooled down disappears after two windows.
"""

from collections import deque
from typing import Any, NamedTuple

from cluster.placement.databases import is_whole
from resp_kv.commands.hot_keys.counter import attach, detach
from resp_kv.commands.hot_keys.findings import Findings, entries_of
from resp_kv.commands.hot_keys.sketch import CALLS, CPU, NET
from resp_kv.commands.hot_keys.tallies import WindowTally

RANKINGS = {b"CALLS": CALLS, b"CPU": CPU, b"NET": NET}
WINDOW_MS = 5000
UNASKED_WINDOWS_MAX = 3        # so many may end after the last question


def findings_of_watch(node: Any, metric: int) -> Findings:
    """Return the node's rates per second, and begin or go on to count."""
    watches: dict[int, Watch] = node.hot_key_watches
    if metric not in watches:
        watches[metric] = Watch(node, metric)
    watches[metric].unasked_windows = 0
    return watches[metric].findings()


class Window(NamedTuple):
    began_ms: int
    tally: WindowTally


class Watch:
    def __init__(self, node: Any, metric: int) -> None:
        self.node = node
        self.metric = metric
        self.windows: deque[Window] = deque(maxlen=2)
        self.unasked_windows = 0
        self.begin_window()

    def begin_window(self) -> None:
        node = self.node
        partitions = 1 if node.cluster is None else node.cluster.document.partitions
        widths = [1 if is_whole(keyspace.database) else partitions for keyspace in node.keyspaces]
        self.windows.append(Window(node.monotonic_ms, WindowTally(self.metric, widths)))
        attach(node, self.windows[-1].tally)
        node.host.call_later(WINDOW_MS, self.end_window)

    def end_window(self) -> None:
        ended = self.windows[-1].tally
        self.unasked_windows += 1
        if self.unasked_windows < UNASKED_WINDOWS_MAX:
            self.begin_window()
        else:
            del self.node.hot_key_watches[self.metric]
        detach(self.node, ended)

    def findings(self) -> Findings:
        span_ms = self.node.monotonic_ms - self.windows[0].began_ms
        scale = 1000 / max(span_ms, 1)
        tallies = [window.tally for window in self.windows]
        total = sum(tally.total(self.metric) for tally in tallies)
        return Findings({"span_ms": span_ms, "total": total * scale}, {
            "keys": entries_of([tally.keys for tally in tallies], self.metric, scale),
            "partitions": entries_of([tally.partitions for tally in tallies], self.metric, scale)})
