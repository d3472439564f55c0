"""Gives the large collections of a node that was alone a member's records (cluster/items/layout.pyx).

Until then its items lie where no other node would look for them (cluster/storage/item_records.pyx).

Items keep their dots, so replicas that convert the same data get the same records, and doing it twice changes
nothing. ITEMS_FORMAT_KEY is written last. So a crash at any point only makes the next start begin again.
The indexes are made when a collection is first used, and compaction drops the former records.

A single node cannot read the result, so there is no way back. Its conversion therefore waits until the
founders have agreed, and the first write marks the store as a member's. A refused node stays as it was.
"""

import logging
import time
from collections.abc import Iterator
from itertools import islice
from typing import Any

from cluster.items.layout import prefix_of, put_version, stored_at
from cluster.placement.keys import DATABASE_AT, named_in, stored_key
from cluster.repair.origin import mark_as_member
from cluster.storage.residents import location_of
from cluster.storage.zones import ITEMS, KEYS
from cluster.versions.head import decode_head, head_record
from engine.entries.record import DELETE, PUT, Record
from resp_kv.shell.storage.conversion_walks import LargeHeads

log = logging.getLogger("resp_kv.server")

ITEMS_PER_PORTION = 1000
ITEMS_FORMAT_KEY = b"\xc0items"    # exists once no collection of another form is left
REPORT_EVERY_S = 5.0


def needs_conversion(engine: Any) -> bool:
    """Return whether a node that was alone has large collections to convert."""
    return engine.get(ITEMS_FORMAT_KEY) is None and any(True for _ in engine.scan(*ITEMS))


def mark_converted(store: Any) -> None:
    """Note that the store holds no collection of another form. Raises WriteRefused."""
    if store.fetch(ITEMS_FORMAT_KEY) is None:
        store.has_room()
        store.keep(ITEMS_FORMAT_KEY, store.greatest_hlc() or 1, b"")


def walked(store: Any, walk: Any) -> Any:
    """Run a walk here and now, and return it. Raises what it has met."""
    work = store.walk(walk)
    work.run()
    work.close()
    if walk.error is not None:
        raise walk.error
    return walk


class Conversion:
    """Converts the `keyspaces` of an engine."""

    def __init__(self, engine: Any, keyspaces: list[Any]) -> None:
        self.engine, self.keyspaces, self.store = engine, keyspaces, keyspaces[0].shared.store
        self.collections = self.items = 0
        self.reported_s = time.monotonic()

    def run(self) -> None:
        """Convert all at once, before the node runs. Raises StoreError and EngineError."""
        for _ in self.steps():
            self.engine.run_steps()

    def steps(self) -> Iterator[None]:
        """Yield after each portion has been committed, so that the caller can have it flushed."""
        sources = self.sources()
        if not sources:
            return
        self.reported_s = time.monotonic()
        mark_as_member(self.store)
        for source in sources:
            for _ in source:
                self.store.commit()
                self.report_progress()
                yield
        self.store.note_replaced(*KEYS)
        mark_converted(self.store)
        self.store.commit()
        if self.collections:
            log.info("%d large collections with %d items were converted", self.collections, self.items)

    def sources(self) -> list[Iterator[None]]:
        return [self.from_single_node()] if needs_conversion(self.engine) else []

    def report_progress(self) -> None:
        if time.monotonic() - self.reported_s >= REPORT_EVERY_S:
            self.reported_s = time.monotonic()
            log.info("converted so far: %d items of %d large collections", self.items, self.collections)

    def from_single_node(self) -> Iterator[None]:
        keyspaces, start = {keyspace.database: keyspace for keyspace in self.keyspaces}, b""
        while start is not None:
            found = walked(self.store, LargeHeads(start, KEYS[1]))
            for stored in found.keys:
                keyspace, key = keyspaces.get(stored[DATABASE_AT]), named_in(stored)
                record = None if keyspace is None else keyspace.shared.on_the_spot(keyspace.record, key)
                if record is not None:
                    head = decode_head(record.hlc, record.actor, record.stored_head)
                    yield from self.share(keyspace, key, head)
            start = found.stopped_at
            yield
        above_hlc = self.engine.greatest_hlc + 1       # the newest record may be an item
        for keyspace in self.keyspaces:
            self.store.delete_range(*ITEMS, keyspace.database, above_hlc, 0)

    def share(self, keyspace: Any, key: bytes, head: Any) -> Iterator[None]:
        """The head gets the next timestamp, or the store could take the old one for just as new."""
        if not head.spread or head.adds:
            return
        if not self.collections:
            log.info("this node was alone: writing its large collections so that other nodes can have them")
        self.collections += 1
        shared, stored = keyspace.shared, stored_key(keyspace.database, key)
        resident, prefix = shared.on_the_spot(shared.residents.at, location_of(head)), prefix_of(stored, head)
        items = resident.items()
        while portion := list(islice(items, ITEMS_PER_PORTION)):
            for subkey, value in portion:
                self.put_item(put_version(prefix, subkey, value, head.birth_hlc, head.birth_actor), 0)
            yield
        head.adds, head.spread, head.parts[head.tag] = {head.birth_actor >> 32: head.birth_hlc}, 1, {}
        head.hlc += 1
        self.put_head(stored, head, 0)
        yield

    # -- the engine ---------------------------------------------------------------------------

    def put_item(self, version: Any, annotation: int) -> None:
        self.items += not version.tombstone
        self.engine.put_record(Record(stored_at(version.key), version.value, version.hlc, version.actor, 0,
                                      annotation, DELETE if version.tombstone else PUT))

    def put_head(self, stored: bytes, head: Any, annotation: int) -> None:
        hlc, actor, deadline_ms, is_empty, value = head_record(head)
        self.engine.put_record(
            Record(stored, value, hlc, actor, deadline_ms, annotation, DELETE if is_empty else PUT))
