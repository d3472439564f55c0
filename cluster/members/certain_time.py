"""Which deadlines have certainly passed, even if most clocks have jumped ahead.

A read that goes by a wrong clock is right again when the clock is. A value that has shrunk to a marker
(decision 0082) does not come back, and no absent replica can object. So a jump ahead does not count for the
deadlines that were set before it: their time has to pass on the monotonic clock. A start is such a jump, from
the latest timestamp on the disk, since a node cannot tell a long stop from a wrong clock.
"""

from typing import Any, NamedTuple

JUMPS_MAX = 16


class Jump(NamedTuple):
    from_ms: int
    to_ms: int
    monotonic_ms: int


class Reading(NamedTuple):
    """The two clocks at one moment, less a margin for the clocks of other nodes. A deadline that was set at
    `set_ms` has passed if it is at most `now_ms`, and for each jump with `set_ms < to_ms` at most
    `max(set_ms, from_ms)` plus the monotonic time since that jump."""

    now_ms: int = 0
    monotonic_ms: int = 0
    jumps: tuple[Jump, ...] = ()


class CertainTime:
    """`stored_ms` is the latest time on the disk at the start. Any thread may take the `reading`."""

    def __init__(self, clock: Any, stored_ms: int) -> None:
        self.clock, self.stored_ms = clock, stored_ms
        self.offset_ms: int | None = None      # of the node's time from the monotonic clock
        self.jumps: list[Jump] = []
        self.reading = Reading()

    def observe(self, monotonic_ms: int) -> None:
        """Take a new reading, once a majority agrees on the time."""
        if not self.clock.agreed:
            return
        now_ms, drift_ms = self.clock.now_ms, self.clock.drift_ms_max
        expected_ms = self.stored_ms if self.offset_ms is None else monotonic_ms + self.offset_ms
        if now_ms > expected_ms + drift_ms:
            self.note_jump(Jump(expected_ms, now_ms, monotonic_ms))
        self.offset_ms = now_ms - monotonic_ms
        self.reading = Reading(now_ms - 2 * drift_ms, monotonic_ms - 2 * drift_ms, tuple(self.jumps))

    def trust(self, monotonic_ms: int) -> None:
        """Count all jumps so far, because an operator says that the time is right."""
        self.jumps, self.offset_ms = [], self.clock.now_ms - monotonic_ms

    def note_jump(self, jump: Jump) -> None:
        """With too many, the oldest two become one that is as strict as both."""
        self.jumps.append(jump)
        if len(self.jumps) > JUMPS_MAX:
            first, second = self.jumps[:2]
            self.jumps[:2] = [Jump(min(first.from_ms, second.from_ms), max(first.to_ms, second.to_ms),
                                   second.monotonic_ms)]
