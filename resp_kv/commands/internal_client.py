"""The client of the commands that a single node runs by itself, such as KV.HPURGE and KV.EVICT."""

from typing import Any


class InternalClient:
    """What a handler and the observers need of a client."""

    is_guest, tracked = True, False

    def __init__(self, node: Any, db: int) -> None:
        self.node, self.db, self.keyspace = node, db, node.keyspaces[db]
