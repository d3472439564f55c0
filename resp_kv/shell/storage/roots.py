"""Deletes the roots of all large collections in a folder that has lost records.

A directory is trusted as long as it has a root. Its inventories (cluster/paging/inventory.pyx) would go on
showing items that are lost, or the older values of a piece that has reappeared. Without a root, the next use
of a collection counts its items again.
"""

from pathlib import Path
from typing import Any

from cluster.items.places import KIND_BYTES
from cluster.placement.keys import head_key
from cluster.storage.zones import ITEMS
from engine import Engine
from engine.entries.record import DELETE, Record
from resp_kv.shell.migration.own_records import STAMP_KEY

# What follows the prefix in the key of a root, and its actor: see cluster/items/index.pyx for a member, and
# cluster/storage/item_records.pyx for a single node. The items of the earlier format have other actors.
ROOT_SUFFIXES = b"", b"d" + bytes(8)
ROOT_ACTORS = 0, 1 << 30


def delete_roots(folder: Path) -> None:
    """A root is the first record of its prefix, so the others are skipped. Raises EngineError and OSError."""
    with Engine.open(str(folder)) as engine:
        start, end = ITEMS
        while (first := next(iter(engine.scan(start, end)), None)) is not None:
            size = len(head_key(first.key)) + KIND_BYTES
            if first.key[size:] in ROOT_SUFFIXES and first.actor in ROOT_ACTORS:
                delete(engine, first)
            start = max(first.key[:size] + b"\xff", first.key + b"\0")
        if (stamp := engine.get(STAMP_KEY)) is not None:       # records from before it may have reappeared
            delete(engine, stamp)
        engine.flush()


def delete(engine: Any, record: Any) -> None:
    while not engine.write_room():
        engine.run_steps()
    engine.put_record(Record(record.key, b"", record.hlc + 1, record.actor, 0, 0, DELETE))
    engine.commit()
