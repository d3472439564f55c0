"""What `resp-kv doctor` says about the syncs of each node's log: their times, and whether writes wait.

All of it is advice, since a slow disk only makes writes slower, and a weaker `appendfsync` is a choice.
"""

from collections.abc import Iterator, Mapping

from resp_kv.cli.running.one_redis import Nodes, places_by_value

SLOW_USEC = 50_000             # longer than a hard disk takes
FIELDS = ("syncs", "sync_usual_usec", "sync_p99_usec")
LOSSES = {"everysec": "the acknowledged writes of about the last second",
          "no": "the acknowledged writes of more than the last second"}

Times = dict[str, dict[str, int]]


def sync_times(told: Mapping[str, Mapping[str, str]]) -> Times:
    """Return {address: its FIELDS of INFO}. A node of 0.6.0 has none, nor has one that never synced."""
    return {address: {name: int(info[name]) for name in FIELDS}
            for address, info in told.items() if int(info.get("syncs", 0))}


def lines_about_syncs(times: Times) -> Iterator[str]:
    for address, one in times.items():
        yield (f"syncs at {address} usually take {in_ms(one['sync_usual_usec'])}, and 99 % of "
               f"{one['syncs']} took less than {in_ms(one['sync_p99_usec'])}")


def for_slow_disks(times: Times) -> Iterator[str]:
    for address, one in times.items():
        if one["sync_usual_usec"] >= SLOW_USEC:
            yield (f"check the disk of {address}, which is slow: a sync takes "
                   f"{in_ms(one['sync_usual_usec'])}. Its volume may be throttled (docs/monitor.md#syncs)")


def for_weak_policies(nodes: Nodes) -> Iterator[str]:
    for policy, where in places_by_value(nodes, "appendfsync").items():
        if policy in LOSSES:
            yield (f"appendfsync is {policy} on {where}, so a power cut can lose {LOSSES[policy]}. For the "
                   "guarantees, set it to always (docs/levels.md#what-a-lower-level-gives-up)")


def in_ms(usec: int) -> str:
    return f"{usec / 1000:.{2 if usec < 10_000 else 0}f} ms"
