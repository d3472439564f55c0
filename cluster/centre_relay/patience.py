"""How long a frame may take over the long link, beyond the time of a short one."""

from typing import Any

from cluster.timing import timers

FIRST_WINDOW_BYTES = 14_600    # which TCP doubles with each round trip (RFC 6928)
BYTES_PER_MS_MIN = 8000
TIMEOUT_SHARE = 0.25


def patience_ms(env: Any, roster: Any, member: int, size: int) -> int:
    """Return that time for a frame of this size between this node and a member."""
    slow_start_ms = env.timers.distance_ms(member) * (size // FIRST_WINDOW_BYTES).bit_length()
    transfer_ms = min(slow_start_ms, lag_ms_max(roster)) + size // BYTES_PER_MS_MIN
    return int(env.timers.of(timers.CENTRE_RELAY, member) + transfer_ms)


def lag_ms_max(roster: Any) -> int:
    """Return how much later still it may come while the link is busy, so that a direct copy is in time."""
    return int(roster.defaults.write_timeout_ms * TIMEOUT_SHARE)
