"""A single node whose large collections have tiny pages, and that can be restarted or made cold."""

import pytest

from cluster.paging import dead_records, directory, inventory
from tests.resp_kv.rig import Rig


class PagedNode:
    def __init__(self, folder, cache_bytes=0, packed_items=1):
        self.folder, self.cache_bytes, self.packed_items, self.rig = folder, cache_bytes, packed_items, None
        self.restart()

    def restart(self):
        """Everything in memory is lost, and what the turn has written so far is not."""
        now_ms = None if self.rig is None else self.rig.clock.now_ms
        if self.rig is not None:
            self.rig.close()
        self.rig = Rig(self.folder)
        self.rig.advance(0 if now_ms is None else now_ms - self.rig.clock.now_ms)
        self.keys, self.run = self.rig.node.keyspaces[0], self.rig.run
        self.residents = self.keys.shared.residents
        self.residents.cache.bytes_max = self.cache_bytes
        self.keys.shared.packed_items_max = self.packed_items

    def make_cold(self):
        self.rig.flush_to_tables()
        self.restart()

    def record_count(self):
        """Of all large collections, dead ones too."""
        return sum(1 for _ in self.rig.engine.scan(b"\x80", b"\xc0"))


@pytest.fixture
def tiny_pages(monkeypatch):
    monkeypatch.setattr(directory, "SEGMENT_ITEMS", 2)
    monkeypatch.setattr(directory, "BRANCH_CHILDREN", 2)
    monkeypatch.setattr(inventory, "DEAD_ALLOWED", 0)
    monkeypatch.setattr(dead_records, "UNCHECKED_MAX", 3)


@pytest.fixture
def paged(tmp_path):
    node = PagedNode(tmp_path / "paged")
    yield node
    node.rig.close()
