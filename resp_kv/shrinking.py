"""A dict keeps its size when entries are deleted, and a walk over it passes all their places."""

from typing import Any

BYTES_AN_ENTRY_MAX = 1000          # about ten times what an entry needs, so that rebuilding is rare


def shrink(table: dict[Any, Any]) -> None:
    """Rebuild a dict in place, and in its order, if it is mostly empty. Call it after deleting from it."""
    if table.__sizeof__() > BYTES_AN_ENTRY_MAX * (len(table) + 1):
        entries = list(table.items())
        table.clear()
        table.update(entries)
