"""The commands that a single node still runs when its disk is full: those that only remove data.

A script is not among them, since it could not be taken back if it added something after a removal.
The replicas of a cluster do not see commands, and judge their records instead (cluster/items/removals.pyx).
"""

from collections.abc import Sequence
from typing import Any

from cluster.errors import DiskFull

REMOVALS = frozenset("""
    del delex delifeq getdel kv.del kv.evict unlink
    json.del json.forget
    hdel hgetdel kv.hpurge spop srem
    blmpop blpop brpop lmpop lpop lrem ltrim rpop
    bzmpop bzpopmax bzpopmin zmpop zpopmax zpopmin zrem zremrangebylex zremrangebyrank zremrangebyscore
    xack xackdel xdel xdelex xgroup|delconsumer xgroup|destroy xtrim
""".split())
FLUSHES = frozenset(("flushall", "flushdb"))       # these write so little that they are never refused


def has_room_for(store: Any, rows: Sequence[Any]) -> bool:
    """Return False if the commands have to wait for room. Raises WriteRefused if they may not run."""
    try:
        return bool(store.has_room())
    except DiskFull:
        if not only_remove(rows):
            raise
    if any(row.is_write and row.name not in FLUSHES for row in rows):
        store.admit_removal()
    return True


def only_remove(rows: Sequence[Any]) -> bool:
    return all(row.name in REMOVALS or row.name in FLUSHES for row in rows if row.is_write)
