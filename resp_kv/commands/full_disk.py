"""The writes that a single node still runs when its disk is full: those that Redis runs at its maxmemory.

    removals   only remove data, and may use nearly all of the reserve
    upkeep     the other writes without the flag denyoom, such as EXPIRE, RENAME and XREADGROUP. They may
               store a value again, or a few bytes more, so they must leave most of it to the removals

A script is judged by the commands that it calls (scripts/run.pyx). A cluster has the same two kinds, but its
replicas do not see commands (cluster/commits/full_disks.py).
"""

from collections.abc import Sequence
from typing import Any

from cluster.errors import DiskFull
from resp_kv.commands.row import Route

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
        if may_add(rows):
            raise
    admit_to_reserve(store, rows)
    return True


def may_add(rows: Sequence[Any]) -> bool:
    return any(row.may_add for row in rows)


def admit_to_reserve(store: Any, rows: Sequence[Any]) -> None:
    """Raise WriteRefused unless the reserve of a full disk has room for the commands."""
    names = {row.name for row in rows if row.is_write and row.route != Route.SCRIPT} - FLUSHES
    if not names <= REMOVALS:
        store.admit_upkeep()
    elif names:
        store.admit_removal()
