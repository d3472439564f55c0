"""Databases that lie apart: on a cluster, any two of which one is whole.

Their keys have different leaders and commit logs, so nothing can use both at one instant. A MOVE would show
its key in both, and a script would see half of a transaction. Both are refused, as on Redis Cluster. Two
spread databases keep a slot in the same place, so neither is refused between those.
"""

from typing import Any

from cluster.errors import StoreError
from cluster.placement.databases import is_whole
from cluster.quorum.failure import refusal

MOVE_REFUSED = refusal("ERR MOVE is not allowed in cluster mode to or from a whole database: use RENAME "
                       "within one database, or COPY with DB and then DEL while nobody else uses the key")
SCRIPT_REFUSED = refusal("CROSSSLOT on a cluster a script cannot enter or leave a whole database: keep its "
                         "keys in one database, and SELECT that before the script")


def check_together(client: Any, index: int, error: str) -> None:
    """Raise StoreError if a database lies apart from the client's. That undoes a whole script."""
    if client.node.traffic.replicated and index != client.db and (
            is_whole(client.keyspace.database) or is_whole(client.node.keyspaces[index].database)):
        raise StoreError(error)
