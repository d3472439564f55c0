"""What all members have to know alike about steps of their system clocks (cluster/members/system_time.py)."""

from typing import NamedTuple

TIME_MS_MAX = 1 << 47


class ClockSetting(NamedTuple):
    """`shift_ms` is how far the store's time is ahead of the system clocks, since they were set back. While
    a step forward does not count yet, `due_ms` is the store's time before which it will not; otherwise 0."""

    shift_ms: int = 0
    due_ms: int = 0

    @property
    def is_valid(self) -> bool:
        return all(type(each) is int and 0 <= each < TIME_MS_MAX for each in self)


NO_STEP = ClockSetting()
