"""When the operator's files were changed, in the store's time, in which commands are stamped.

A file has a system time, and the system clock may be set between an edit and the start that finds it. So
whoever saves users also records the files, each with its time as it was translated when first seen:

    {path: [file_ms, stored_ms]}

A file whose time differs from the recorded one was changed after that save, whatever the clocks say.
"""

import contextlib
import os
import time
from collections.abc import Iterable
from typing import Any

from cluster.versions.unix_time import stored_moment

FILE_TIME_LAG_MS = 10                  # the kernel stamps files with a clock that advances once a tick

FileTimes = dict[str, tuple[int, int]]


class EditTimes:
    """Files that cannot be examined are left out everywhere."""

    def __init__(self, node: Any) -> None:
        self.node = node
        self.recorded: FileTimes = {}

    def edited_ms(self, paths: Iterable[str]) -> int:
        """Return when the last of these files was changed, or the present if there is none."""
        now_ms = stored_moment(self.node.clock, system_ms())
        return min(now_ms, max((stored_ms for _, stored_ms in self.times_of(paths).values()), default=now_ms))

    def has_changed(self, paths: Iterable[str]) -> bool:
        """Return whether one of these files is known to have changed since it was recorded."""
        return any(self.recorded.get(path, times) != times for path, times in self.times_of(paths).items())

    def record(self, paths: Iterable[str]) -> FileTimes:
        """Return the record to save. No file counts as later than a change that is saved with it."""
        self.recorded = {
            path: times if times == self.recorded.get(path) else (times[0], min(times[1], self.node.now_ms))
            for path, times in self.times_of(paths).items()}
        return self.recorded

    def times_of(self, paths: Iterable[str]) -> FileTimes:
        times: FileTimes = {}
        for path in paths:
            with contextlib.suppress(OSError):
                file_ms, known = os.stat(path).st_ctime_ns // 1_000_000, self.recorded.get(path)
                times[path] = known if known and known[0] == file_ms else (file_ms, self.translated(file_ms))
        return times

    def translated(self, file_ms: int) -> int:
        """A time in the future is from before a step back, so the shift does not apply to it."""
        stored_ms = stored_moment(self.node.clock, file_ms)
        return FILE_TIME_LAG_MS + (min(file_ms, stored_ms) if file_ms > system_ms() else stored_ms)


def system_ms() -> int:
    return time.time_ns() // 1_000_000


def file_times_in(fields: Any) -> FileTimes:
    """From JSON. Raises ValueError, TypeError, AttributeError, OverflowError."""
    return {path: (int(file_ms), int(stored_ms)) for path, (file_ms, stored_ms) in fields.items()}
