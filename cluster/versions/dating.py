"""How far back a write reaches that has not been applied yet. The purge line has to stay below that.

A Version is dated by its newest dot, but it may bring older ones:

    a small collection    has the dots of all commands of one run. The time of day stands still in a run, but
                          the clock may follow a key that is ahead
    a long copy           has only its head in the Version. Its items were stored before, with the timestamp
                          that is its generation, and no head names them yet (atomic/copying.pyx)
"""

from typing import Any

from cluster.versions.head import decode_head, is_large_head

STAMPS_MS_MAX = 100            # that the stamps of one run add to the clock, at 65,536 for each


def start_of_run(newest_hlc: int, clock: Any) -> int:
    """Return a timestamp that is not above any dot of the run that has made this one, and is not 0."""
    return max(1, newest_hlc - (int(clock.drift_ms_max + STAMPS_MS_MAX) << 16))


def earliest_hlc(version: Any, clock: Any) -> int:
    """Return a timestamp that is not above anything that a Version adds to the data."""
    start_hlc = start_of_run(version.newest_hlc, clock)
    if not is_large_head(version.actor, version.value):
        return start_hlc
    head = decode_head(version.hlc, version.actor, version.value)
    is_new_copy = head.generation and head.birth_hlc >= start_hlc
    return min(start_hlc, int(head.generation)) if is_new_copy else start_hlc
