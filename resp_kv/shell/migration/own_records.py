"""Rewrites the records that members before 0.4.0 have kept for themselves, and stamps the store.

    watermarks   lack the tenure in the first release. Its partitions never moved, so that is epoch 1
    pops         had a second log, under 0x4004 | index:u32. Their frames have the fields of today's

A repeated step changes nothing, and the stamp follows them all in the log. Release 0.6.0 writes neither form,
so the stamp stays true if a member goes back to it.
"""

from contextlib import suppress
from typing import Any

from cluster.errors import WriteRefused
from cluster.repair import watermarks
from cluster.storage.zones import OWN_RECORDS
from cluster.versions.hlc import Clock
from resp_kv.routing.blocking import pop_log

STAMP_KEY = b"\xc0own-records"
FIRST_TENURE = (1).to_bytes(4, "little")
FIRST_EARLIER_POP = b"\x40\x04\0"


def migrate_own_records(store: Any) -> None:
    """Leave the store of a single node as it is. Raises StoreError and EngineError."""
    if store.engine.get(STAMP_KEY) is not None or not any(True for _ in store.engine.scan(*OWN_RECORDS[0])):
        return
    add_tenures(store)
    move_pops(store)
    with suppress(WriteRefused):           # on a full disk, the next start looks again
        store.has_room()
        store.keep(STAMP_KEY, store.greatest_hlc() + 1, b"")


def add_tenures(store: Any) -> None:
    for record in store.engine.scan(watermarks.PREFIX, watermarks.LOST):
        if len(record.value + FIRST_TENURE) == watermarks.RECORD.size:
            store.keep(record.key, record.hlc + 1, record.value + FIRST_TENURE)


def move_pops(store: Any) -> None:
    """A crash may leave a pop in both logs, and it must not be put back twice."""
    pops = pop_log.PopLog(store, Clock(store.greatest_hlc() >> 16))
    moved = set(pops.recovered.values())
    for record in store.engine.scan(FIRST_EARLIER_POP, pop_log.PREFIX):
        if record.value:
            if record.value not in moved:
                pops.add(record.value)
                moved.add(record.value)
            store.keep(record.key, record.hlc + 1, b"")
