"""How the memory limit of a node becomes the values of the directives that are `auto`.

    limit = the process itself + room for work in flight + memtables + block cache + collection cache

The limit is `maxmemory`, or else what the container or ulimit leaves this node (shell/sizing/limits.py).
Budgets that are set explicitly are taken off first, and those that are `auto` divide the rest. Without any
limit each has a fixed default. docs/decisions/0001-driver.md gives the reasons for the shares.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

MIB = 1 << 20
MEMTABLE, BLOCK_CACHE, COLLECTION_CACHE = "memtable-bytes", "block-cache-bytes", "collection-cache-bytes"
MAXMEMORY, CONTAINER, ULIMIT = "maxmemory", "container", "ulimit"
SOURCES = {MAXMEMORY: "maxmemory", CONTAINER: "the container's limit", ULIMIT: "the process's limit"}

# What a node takes whatever its budgets: code, threads, and the buffers of a flush and a compaction. A member
# of a cluster has hash trees, lease marks and links on top.
SINGLE_NODE_BYTES, CLUSTER_NODE_BYTES = 64 * MIB, 104 * MIB
SINGLE_NODE_LIMIT_MIN, CLUSTER_NODE_LIMIT_MIN = 90_000_000, 144 * MIB
# Of the rest. What remains is for requests in flight, timers, scripts and the allocator's fragmentation.
BUDGETS_SHARE = 0.6
BUDGET_BYTES_MIN = 2 * MIB
MARGIN = 1.25                      # times the limit: how high a peak may get
EVICTION_DISK_BYTES, EVICTION_BYTES_MIN = "eviction-disk-bytes", 64 * MIB


class Budget(NamedTuple):
    default: int
    weight: int


class Cap(NamedTuple):
    """A bound on what clients may ask for: the limit over `divisor`, between `least` and `default`."""

    default: int
    divisor: int
    least: int

    def under(self, limit_bytes: int) -> int:
        if not limit_bytes:
            return self.default
        return min(self.default, max(self.least, limit_bytes // self.divisor))


BUDGETS = {MEMTABLE: Budget(512 * MIB, 40), BLOCK_CACHE: Budget(256 * MIB, 35),
           COLLECTION_CACHE: Budget(256 * MIB, 25)}
# The largest pair has 32 MB, and must always pass.
BYTE_CAPS = {"max-reply-bytes": Cap(256 * MIB, 4, 33 * MIB),
             "max-expanded-bytes": Cap(256 * MIB, 4, 33 * MIB),
             "client-query-buffer-limit": Cap(1024 * MIB, 4, 33 * MIB)}
# A tracked key takes about 400 bytes, so these get a tenth of the limit.
CAPS = {**BYTE_CAPS, "tracking-table-max-keys": Cap(1_000_000, 4000, 10_000)}


@dataclass(frozen=True, slots=True)
class SystemLimit:
    """What the surroundings allow one node. It cannot live with more than `ceiling_bytes` resident, and takes
    `default_bytes` unless maxmemory is set; both are 0 without a limit. The `processes` of one server divide
    its maxmemory."""

    source: str = ""
    ceiling_bytes: int = 0
    default_bytes: int = 0
    processes: int = 1


@dataclass(frozen=True, slots=True)
class Sizing:
    """`limit_bytes` is 0 and `source` empty without a limit. `automatic` has the value of each directive that
    is `auto`. `warnings` have no commas, since INFO shows them. `ceiling_bytes` is the SystemLimit's."""

    limit_bytes: int
    source: str
    automatic: Mapping[str, int]
    warnings: tuple[str, ...]
    ceiling_bytes: int = 0


def size(values: Mapping[str, Any], system: SystemLimit) -> Sizing:
    """`values` are those of all directives, with None for `auto`."""
    limit_bytes, source = values[MAXMEMORY] // system.processes, MAXMEMORY
    warnings = []
    if 0 < system.ceiling_bytes < limit_bytes:
        warnings.append(f"maxmemory gives this node {in_mb(limit_bytes)} but {SOURCES[system.source]} "
                        f"leaves it {in_mb(system.ceiling_bytes)} at most and counts instead")
        limit_bytes = 0
    elif 0 < system.ceiling_bytes < MARGIN * limit_bytes:
        warnings.append(f"maxmemory gives this node {in_mb(limit_bytes)} and peaks may take a quarter "
                        f"more but {SOURCES[system.source]} leaves it {in_mb(system.ceiling_bytes)} at "
                        "most. Lower maxmemory or remove it")
    if not limit_bytes:
        limit_bytes, source = system.default_bytes, system.source
    automatic = {name: cap.under(limit_bytes) for name, cap in CAPS.items() if values[name] is None}
    automatic |= _budgets(values, limit_bytes)
    if limit_bytes:
        warnings += _excesses(values, limit_bytes, SOURCES[source])
    return Sizing(limit_bytes, source, automatic, tuple(warnings), system.ceiling_bytes)


def too_small(values: Mapping[str, Any], processes: int) -> dict[str, str]:
    """Return an error for each directive whose size is too small for so many processes."""
    reasons = {MAXMEMORY: why_too_small(values, processes),
               EVICTION_DISK_BYTES: why_bound_too_small(values, processes)}
    return {name: f"{name} {reason}" for name, reason in reasons.items() if reason}


def why_too_small(values: Mapping[str, Any], processes: int) -> str:
    """Return why no node can run in this maxmemory, or "". Several processes are a cluster."""
    is_member = values["cluster-enabled"] or processes > 1
    least_bytes = processes * (CLUSTER_NODE_LIMIT_MIN if is_member else SINGLE_NODE_LIMIT_MIN)
    if not 0 < values[MAXMEMORY] < least_bytes:
        return ""
    who = f"{processes} processes need" if processes > 1 else (
        "a node of a cluster needs" if is_member else "a node needs")
    return (f"of {values[MAXMEMORY]} bytes is too small: it bounds the whole process, and {who} at least "
            f"{-(-least_bytes // MIB)}mb. Data that does not fit stays on disk")


def why_bound_too_small(values: Mapping[str, Any], processes: int) -> str:
    """Return why no node can work within this eviction-disk-bytes, or ""."""
    if not 0 < values[EVICTION_DISK_BYTES] < processes * EVICTION_BYTES_MIN:
        return ""
    who = f"{processes} processes need" if processes > 1 else "a node needs"
    return (f"of {values[EVICTION_DISK_BYTES]} bytes is too small: it bounds the data folder with its log "
            f"and its reserve, and {who} at least {processes * EVICTION_BYTES_MIN // MIB}mb")


def in_mb(count: int) -> str:
    """Return a size as a directive takes it, where 1mb is 1024 * 1024 bytes."""
    return f"{count / MIB:.0f}mb"


def _budgets(values: Mapping[str, Any], limit_bytes: int) -> dict[str, int]:
    """A memtable beyond its default would only make restarts longer, so the caches get what it leaves."""
    names = [name for name in BUDGETS if values[name] is None]
    if not limit_bytes:
        return {name: BUDGETS[name].default for name in names}
    left = int(BUDGETS_SHARE * (limit_bytes - _fixed_bytes(values))) - sum(_explicit(values).values())
    weights, budgets = sum(BUDGETS[name].weight for name in names), {}
    for name in names:
        share = max(BUDGET_BYTES_MIN, left * BUDGETS[name].weight // weights // MIB * MIB)
        budgets[name] = min(share, BUDGETS[name].default) if name == MEMTABLE else share
        left, weights = left - budgets[name], weights - BUDGETS[name].weight
    return budgets


def _excesses(values: Mapping[str, Any], limit_bytes: int, source: str) -> Iterator[str]:
    least_bytes = CLUSTER_NODE_LIMIT_MIN if values["cluster-enabled"] else SINGLE_NODE_LIMIT_MIN
    has = f"{source} gives this node {in_mb(limit_bytes)}"
    if limit_bytes < least_bytes:
        yield f"{has} but it may need {in_mb(least_bytes)} under load. Raise that limit"
    explicit, room = _explicit(values), max(0, limit_bytes - _fixed_bytes(values))
    if sum(explicit.values()) > room:
        named = " + ".join(f"{name} {in_mb(count)}" for name, count in explicit.items())
        yield (f"{has} of which {in_mb(room)} are left for budgets but {named} exceeds that. "
               f"Set {'them' if len(explicit) > 1 else 'it'} to auto")
    for name in BYTE_CAPS:
        if (values[name] or 0) > limit_bytes:
            yield f"{has} but {name} {in_mb(values[name])} exceeds that. Set it to auto"


def _explicit(values: Mapping[str, Any]) -> dict[str, int]:
    return {name: values[name] for name in BUDGETS if values[name] is not None}


def _fixed_bytes(values: Mapping[str, Any]) -> int:
    return CLUSTER_NODE_BYTES if values["cluster-enabled"] else SINGLE_NODE_BYTES
