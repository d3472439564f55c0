"""What a node tells the others about its clocks, in each handshake and gossip frame."""

from typing import NamedTuple

UNCONFIRMED = 1                # it has just started or woken up, and no majority has agreed with it since
STEADY = 2                     # its system clock has not been set for a minute
FROM_DISK = 4                  # it is starting, and shows the latest time on its disk, since that is ahead
AFTER_STOP = 8                 # it is starting, and shows that time, since its shift may be outdated


class ClockReport(NamedTuple):
    """`time_ms` is the time that the node goes by. `system_ms` is its system clock, or 0 if unknown."""

    time_ms: int
    system_ms: int = 0
    flags: int = 0

    @property
    def is_confirmed(self) -> bool:
        return not self.flags & UNCONFIRMED

    def later(self, by_ms: int) -> "ClockReport":
        """Return what the same clocks show after so much time."""
        return ClockReport(self.time_ms + by_ms, self.system_ms and self.system_ms + by_ms, self.flags)
