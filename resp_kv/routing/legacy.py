"""Serves cluster version 2, at which the watch of a copied key also ends when that key expires.

Remove with it: COPIED_DOTS, its branch in resp_kv/routing/execute/watching.py, and `check_copy` in
resp_kv/routing/move.py.
"""

from resp_kv.node.watches import Dot


def has_only_expired(copied: Dot, dot: Dot | None) -> bool:
    """Return whether the copy of a MOVE is unchanged but for its expiry, and so as good as deleted."""
    return dot == (*copied[:-1], True)
