"""Gigabytes in seconds: sorted tables are written straight into the folders of stopped nodes.

Through SET, each replica would log every pair and compact it several times. Here a pair is compressed once,
and the replicas get hard links to the same tables. All tables lie in one level, as after a long rest.

A pair has 500 bytes. Its value consists of random hexadecimal digits, which compress by a little less than
half, and take longer to decompress than most data.
"""

import contextlib
import os
import random
import time
from array import array
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from cluster.placement.keys import SLOTS, stored_key
from engine import Engine, Options
from engine.files.disk import Disk
from engine.files.file_names import table_name
from engine.tables.writer import TableWriter
from resp_kv.shell.identity import Identity

NAME = b"key:%012d"
PAIR_BYTES = 500
VALUE_BYTES = PAIR_BYTES - len(NAME % 0)
DISTINCT_VALUES = 8191
PAIRS_PER_TABLE = 200_000      # a little less than table-bytes-max
AGE_MS = 3_600_000
ACTOR = 2                      # even, as that of a plain SET


def keys_in(gigabytes: float) -> int:
    return round(gigabytes * 1e9 / PAIR_BYTES)


def make_values() -> list[bytes]:
    """Key number n has the value n % DISTINCT_VALUES, so those of a block hardly ever repeat."""
    source = random.Random(0)
    return [source.randbytes(VALUE_BYTES // 2).hex().encode() for _ in range(DISTINCT_VALUES)]


def fill(folders: Sequence[str | Path], keys: int, db: int = 0) -> None:
    """Give each node the keys NAME % 0, NAME % 1 and so on. The nodes must have run once and hold no keys.
    Their folders must be on one file system. A cluster should have been repaired, or its nodes have no proof
    that they are complete, and fetch all keys from each other."""
    add_tables(folders, sorted_pairs(Identity(str(folders[0])).databases[db], keys), PAIRS_PER_TABLE)


def add_tables(folders: Sequence[str | Path], pairs: Iterator[tuple[bytes, bytes]], pairs_per_table: int,
               level: int = 0) -> None:
    """The same for any (stored key, value) in ascending order. `level` 0 is the first that has room."""
    hlc = (time.time_ns() // 1_000_000 - AGE_MS) << 16
    with contextlib.ExitStack() as opened:
        engines = [opened.enter_context(Engine.open(folder)) for folder in folders]
        first_number = max(engine.manifest.take_number() for engine in engines) + 1
        tables = list(write_tables(engines[0].path, first_number, pairs, pairs_per_table, hlc))
        level = level or level_for(sum(table.file_bytes for table in tables))
        for engine in engines:
            for name in [table_name(table.number) for table in tables if engine is not engines[0]]:
                os.link(Path(engines[0].path, name), Path(engine.path, name))
            engine.manifest.append({"tables": [[level, table.number, table.file_bytes] for table in tables],
                                    "next": first_number + len(tables), "hlc": hlc})


def sorted_pairs(database: int, keys: int) -> Iterator[tuple[bytes, bytes]]:
    """Yield (stored key, value), ascending. Only one slot's keys are in memory at a time."""
    values, slots = make_values(), [array("I") for _ in range(SLOTS)]
    for number in range(keys):
        stored = stored_key(database, NAME % number)
        slots[stored[0] << 8 | stored[1]].append(number)
    for numbers in slots:
        pairs = {stored_key(database, NAME % number): values[number % DISTINCT_VALUES] for number in numbers}
        for key in sorted(pairs):
            yield key, pairs[key]


def write_tables(folder: str, number: int, pairs: Iterator[tuple[bytes, bytes]], pairs_per_table: int,
                 hlc: int) -> Iterator[Any]:
    """Yield the TableProperties of each."""
    while True:
        writer = TableWriter(Disk(), folder, number, Options())
        for _, (key, value) in zip(range(pairs_per_table), pairs, strict=False):
            writer.append(key, value, hlc=hlc, actor=ACTOR)
        if (properties := writer.finish()) is None:
            return
        yield properties
        number += 1


def level_for(table_bytes: int) -> int:
    """Return the first level that has room to spare, so that no compaction begins."""
    options, level = Options(), 1
    while options.level_bytes_base * options.level_multiplier ** (level - 1) < 1.25 * table_bytes:
        level += 1
    return level
