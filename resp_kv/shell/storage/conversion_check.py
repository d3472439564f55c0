"""Refuses a conversion that could not end, while the folder is still that of a single node.

The old records stay until the new ones are complete. So the disk needs room for a second copy of what is
rewritten, and for the log through which that copy passes.
"""

from typing import Any

from cluster.placement.keys import can_have_items
from resp_kv.shell.preflight import CannotStart
from resp_kv.shell.storage.conversion import needs_conversion, walked
from resp_kv.shell.storage.conversion_walks import RewrittenBytes
from resp_kv.shell.storage.relocation import Plan

MARGIN = 1.25                      # the rewritten part may compress less well than the average
UNCHANGED = "Nothing was changed, and the folder still works as a single node"


def check_conversion(store: Any, plan: Plan, kept_log_bytes: int) -> None:
    """Raise CannotStart, naming the way out. `kept_log_bytes` is the directive log-keep-bytes."""
    engine = store.engine
    has_large = needs_conversion(engine)
    if has_large and not all(can_have_items(plan.new[logical]) for logical in plan.moved):
        raise CannotStart("with so many partitions, a whole database cannot hold large collections: lower "
                          f"cluster-partitions. {UNCHANGED}")
    if not has_large and not plan.moved:
        return
    free_bytes = store.space.free_bytes()
    if needed_bytes(engine, sum(sizes(engine)[1:]), kept_log_bytes) <= free_bytes:
        return                             # even all data fits, so it need not be read to find out how much
    needed = needed_bytes(engine, walked(store, RewrittenBytes(plan.targets)).total, kept_log_bytes)
    if needed > free_bytes:
        raise CannotStart(
            f"converting the data in {engine.path} for the cluster needs {(needed >> 20) + 1} MB of free "
            f"disk space, and there are {free_bytes >> 20} MB: enlarge the disk, or remove other files. "
            f"{UNCHANGED}")


def needed_bytes(engine: Any, raw_bytes: int, kept_log_bytes: int) -> int:
    """Return the space that writing so many uncompressed bytes takes. The reserve (disk_space.py) grows by
    one flush meanwhile, which is at most half as large as the log."""
    file_bytes, table_raw_bytes, memory_bytes = sizes(engine)
    stored_share = (file_bytes + memory_bytes) / max(1, table_raw_bytes + memory_bytes)
    live_log_bytes = min(engine.options.memtable_bytes, 2 * engine.options.log_bytes_max)
    log_bytes = min(2 * raw_bytes, live_log_bytes * 3 // 2 + kept_log_bytes)
    return int(MARGIN * stored_share * raw_bytes + log_bytes + engine.options.log_reserve_bytes)


def sizes(engine: Any) -> tuple[int, int, int]:
    """Return the bytes of all tables on the disk, the same uncompressed, and those in memory."""
    tables, stats = [table.properties for table in engine.version.tables()], engine.stats()
    return (sum(table.file_bytes for table in tables), sum(table.raw_bytes for table in tables),
            stats["memtable_bytes"] + stats["sealed_bytes"])
