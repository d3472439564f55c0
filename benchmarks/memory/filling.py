"""Strings like those of load.py, written as tables into the folders of stopped nodes.

Through SET, each replica would compact them many times. Here the replicas get hard links to the same tables,
which lie in the lowest level, as old data does.
"""

import contextlib
import itertools
import os
import time
from pathlib import Path
from statistics import mean

from benchmarks.memory.load import OLD_KEY, STRING_SIZES, size_of, value
from cluster.placement.keys import stored_key
from engine import Engine, Options
from engine.disk import Disk
from engine.files.file_names import table_name
from engine.tables.writer import TableWriter
from resp_kv.shell.identity import Identity

PAIRS_PER_TABLE = 22_000       # about table-bytes-max
ACTOR = 2                      # even, as that of a plain SET


def fill(folders: list[Path], data_bytes: int) -> int:
    """Put so many bytes into database 0 of each node, and return the number of strings."""
    count, options = int(data_bytes / mean(STRING_SIZES)), Options()
    database, hlc = Identity(str(folders[0])).databases[0], time.time_ns() // 1_000_000 << 16
    pairs = iter(sorted((stored_key(database, OLD_KEY % number), number) for number in range(count)))
    with contextlib.ExitStack() as opened:
        engines = [opened.enter_context(Engine.open(folder)) for folder in folders]
        file_number = max(engine.manifest.take_number() for engine in engines)
        while portion := list(itertools.islice(pairs, PAIRS_PER_TABLE)):
            file_number += 1
            writer = TableWriter(Disk(), str(folders[0]), file_number, options)
            for key, number in portion:
                writer.append(key, value(number, size_of(number)), hlc=hlc, actor=ACTOR)
            table = [options.level_count - 1, file_number, writer.finish().file_bytes]
            for folder in folders[1:]:
                os.link(folders[0] / table_name(file_number), folder / table_name(file_number))
            for engine in engines:
                engine.manifest.append({"tables": [table], "next": file_number + 1, "hlc": hlc})
    return count
