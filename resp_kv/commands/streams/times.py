"""The times of deliveries and of consumers, from which idle times follow.

They are stored in the store's time (cluster/versions/unix_time.pyx). While a step forward does not count yet,
a new one is stored as Unix time, which the store's time will be after its jump. Otherwise a running job would
gain the whole step, and be claimed. Until the jump, such a time is recognized by lying in the future.
"""

from typing import Any

from cluster.versions.unix_time import stored_moment, unix_moment


def stored_time(clock: Any, unix_ms: int) -> int:
    return unix_ms if is_after_jump(clock, unix_ms) else stored_moment(clock, unix_ms)


def unix_time(clock: Any, stored_ms: int) -> int:
    return stored_ms if is_after_jump(clock, stored_ms) else unix_moment(clock, stored_ms)


def stored_now(node: Any) -> int:
    """Return the time to store for what happens now."""
    return stored_time(node.clock, node.unix_ms)


def idle_ms(node: Any, stored_ms: int) -> int:
    return int(max(node.unix_ms - unix_time(node.clock, stored_ms), 0))


def is_after_jump(clock: Any, time_ms: int) -> bool:
    """The margin is for the times of other nodes, whose clocks may be a little ahead."""
    return bool(time_ms > clock.now_ms + 2 * clock.drift_ms_max
                and unix_moment(clock, clock.now_ms) > clock.now_ms)
