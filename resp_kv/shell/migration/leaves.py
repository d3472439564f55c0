"""Makes items of a member's leaves (cluster/items/leaves.py), as one more source of its conversion."""

from collections.abc import Iterator
from typing import Any

from cluster.items.layout import prefix_of, stored_at
from cluster.items.leaves import versions_of_items, versions_of_leaf
from cluster.items.listing import Listing
from cluster.items.replica import merge_items
from cluster.placement.keys import head_key
from cluster.storage.zones import KEYS
from cluster.versions.joining import without_items
from cluster.versions.state import from_record
from resp_kv.shell.storage.conversion import ITEMS_FORMAT_KEY, Conversion, log, walked

CLOCK_ENTRIES_MAX = 1 << 20


class MemberConversion(Conversion):
    """If the member `is_alone`, leaves without a head are dead, since no head can be on its way."""

    def __init__(self, engine: Any, keyspaces: list[Any], *, is_alone: bool = False) -> None:
        super().__init__(engine, keyspaces)
        self.is_alone = is_alone

    def sources(self) -> list[Iterator[None]]:
        return [self.from_leaves(), *super().sources()] if self.engine.get(ITEMS_FORMAT_KEY) is None else []

    def from_leaves(self) -> Iterator[None]:
        start, stored, is_wanted = b"", None, True
        while start is not None:
            found = walked(self.store, Listing(start, KEYS[1], leaves=True))
            for leaf in found.versions:
                if head_key(leaf.key) != stored:
                    stored = head_key(leaf.key)
                    is_wanted = self.convert_head(stored) or not self.is_alone
                if is_wanted:
                    self.merge_in(versions_of_leaf(leaf.key, from_record(*leaf.fields)))
                    yield
            start = found.stopped_at
            yield

    def convert_head(self, stored: bytes) -> bool:
        """Make records of the items that another side has left in a head. Return whether it is large."""
        if not self.collections:
            log.info("converting the large collections of an earlier release; clients are served afterwards")
        self.collections += 1
        version = self.store.fetch_version(stored)
        head = None if version is None else from_record(*version.fields).head
        if head is None or not head.spread:
            return False
        if head.parts.get(head.tag):
            self.merge_in(versions_of_items(prefix_of(stored, head), head.parts[head.tag]))
            self.put_head(stored, without_items(head), version.annotation + 1)
        return True

    def merge_in(self, versions: list[Any]) -> None:
        """An item may be in a leaf of each level. The engine itself keeps the later of two blind versions."""
        for version in versions:
            there = self.store.fetch_version(stored_at(version.key)) if version.actor & 1 else None
            if there is None:
                self.put_item(version, version.annotation)
            else:
                merged = merge_items(there.under(version.key), version, CLOCK_ENTRIES_MAX)
                self.put_item(merged, there.annotation + 1 if merged.actor & 1 else merged.annotation)
