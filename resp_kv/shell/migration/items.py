"""Rewrite the large collections that a single node of an earlier release has stored, at its first start.

The earlier format has a record for each item and nothing else, so a collection had to be read whole:

    key = stored key with the top bit set | tag | subkey  ->  value

A subkey too long for a key is replaced by LONG_NAME and its SHA-256, and stands in the value behind its
length. Records older than the birth of their head are dead.

Each collection is copied to today's format (cluster/storage/item_records.pyx), and then its head is replaced
by one with a later birth. So a crash at any point leaves every collection whole in one format or the other,
and the records of the other one are dead by the usual rule. The next start goes on with what is left.
"""

import logging
import time
from collections.abc import Iterator

from cluster.errors import WriteRefused
from cluster.placement.keys import named_in
from cluster.storage.keyspace import Keyspace, write_large
from cluster.storage.residents import FORMAT_KEY, location_of
from cluster.storage.shared import Shared
from cluster.storage.zones import ITEMS
from cluster.versions.head import decode_head
from cluster.versions.hlc import Clock
from engine import Engine
from resp_kv.shell.storage.store import EngineStore

log = logging.getLogger("resp_kv.server")

LONG_NAME = b"\xfe\xd3\x1c\x8along-name\x96\x07\xe1"
LONG_NAME_BYTES = len(LONG_NAME) + 32
HEAD = b"\x02"
CACHE_BYTES = 16 << 20
REPORT_EVERY_S = 5.0


def migrate_items(engine: Engine, actor: int) -> None:
    """Convert whatever is left. Raises StoreError and EngineError, for a full disk among others."""
    if engine.get(FORMAT_KEY) is None and any(True for _ in prefixes(engine)):
        for _ in Migration(engine, actor).steps():
            engine.run_steps()


class Migration:
    """Its timestamps follow the newest stored one, since a cluster member may not know the time yet."""

    def __init__(self, engine: Engine, actor: int) -> None:
        self.engine, self.store = engine, EngineStore(engine)
        self.clock = Clock(engine.greatest_hlc >> 16)
        self.clock.recover(engine.greatest_hlc)
        # Either clock may be ahead, and a collection that is skipped as expired cannot be read any more.
        self.past_ms = min(engine.greatest_hlc >> 16, int(time.time() * 1000))
        self.shared = Shared(self.store, self.clock, actor, 1 << 62)
        self.collections = self.items = 0
        self.reported_s = time.monotonic()

    def steps(self) -> Iterator[None]:
        """Yield after each portion has been committed."""
        for prefix in prefixes(self.engine):
            for _ in self.convert(prefix):
                self.store.commit()
                self.report_progress()
                yield
        if self.collections:
            log.info("%d large collections with %d items were converted", self.collections, self.items)
        try:
            self.store.keep(FORMAT_KEY, self.clock.stamp(), b"")
            self.store.commit()
        except WriteRefused as error:
            log.warning("the next start will look at all large collections again: %s", error.text)

    def convert(self, prefix: bytes) -> Iterator[None]:
        stored, tag = bytes([prefix[0] & 0x7F]) + prefix[1:-1], prefix[-1:]
        record = self.engine.get(stored)
        if record is None or not record.actor & 1 or record.value[:1] != HEAD or (
                0 < record.deadline_ms <= self.past_ms):
            return
        head = decode_head(record.hlc, record.actor, record.value)
        if not head.spread or head.adds or head.tag != tag[0] or location_of(head) is not None:
            return
        if not self.collections:
            log.info("converting the large collections of an earlier release; clients are served afterwards")
        keyspace = Keyspace(self.shared, stored[3])
        self.shared.residents.is_marked, self.shared.residents.cache.bytes_max = True, CACHE_BYTES
        yield from write_large(
            keyspace, named_in(stored), tag, self.items_below(prefix, head.birth_hlc), record.deadline_ms)
        self.collections += 1
        yield

    def items_below(self, prefix: bytes, birth_hlc: int) -> Iterator[tuple[bytes, bytes]]:
        """Yield (subkey, value). Records of the actor 0 are those of an attempt that a crash has ended."""
        for record in self.engine.scan(prefix, behind(prefix)):
            if record.hlc < birth_hlc or record.actor == 0:
                continue
            subkey, value = record.key[len(prefix):], record.value
            if len(subkey) == LONG_NAME_BYTES and subkey.startswith(LONG_NAME):
                end = 4 + int.from_bytes(value[:4], "little")
                subkey, value = value[4:end], value[end:]
            self.items += 1
            yield subkey, value

    def report_progress(self) -> None:
        if time.monotonic() - self.reported_s >= REPORT_EVERY_S:
            self.reported_s = time.monotonic()
            log.info("converted so far: %d items, %d whole collections", self.items, self.collections)


def prefixes(engine: Engine) -> Iterator[bytes]:
    """Yield stored key and tag of each collection that has records, with one seek for each."""
    start, end = ITEMS
    while (record := next(iter(engine.scan(start, end)), None)) is not None:
        prefix = record.key[:6 + int.from_bytes(record.key[4:6], "big") + 1]
        yield prefix
        start = behind(prefix)


def behind(prefix: bytes) -> bytes:
    return prefix[:-1] + bytes([prefix[-1] + 1])
