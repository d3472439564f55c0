"""The orders that the engine asserts, in production too. A breach halts it.

    sequence numbers   A frame of the log has one record for each number (Engine.commit). A flush goes on
                       where the tables end. No step applies a range delete that only the log has.
    keys               ascend within a table (tables/writer.pyx).
    tables             of a level behind level 0 do not overlap.

Each is checked before the frame or the manifest edit is written, and so before any file is deleted. A halted
engine takes no writes and runs no steps, but reads go on. Its folder stays valid, and a restart finds every
write that was committed.

They judge only what this process has made. Disorder that it finds in a file is damage: the start reports that
for the log and the levels, and a compaction examines its inputs before it blames itself.
"""

import threading
from itertools import pairwise
from typing import Any, NoReturn

from engine.errors import BrokenInvariant, DamagedFile, OutOfOrder
from engine.tables.cursor import TableCursor
from engine.tables.writer import streaming_writer

Level = dict[int, tuple[bytes, bytes]]     # the least and the greatest key of each table, by its number


class Invariants:
    """Keeps its own account of the manifest, since steps end in any order, and none knows the others'
    results. `broken` is the error that has halted the engine. For any thread."""

    def __init__(self, version: Any, flushed_sequence: int) -> None:
        self.levels = [level_of(tables) for tables in version.levels]
        self.flushed_sequence = flushed_sequence
        self.broken: BrokenInvariant | None = None
        self.lock = threading.Lock()

    def halt(self, invariant: str) -> NoReturn:
        self.broken = self.broken or broken_invariant(invariant)
        raise self.broken.with_traceback(None)

    def check_running(self) -> None:
        if self.broken is not None:
            raise self.broken.with_traceback(None)

    def commit(self, step: Any, edit: dict[str, Any]) -> None:
        """Append the edit of a step to the manifest, unless it breaks an order. Raises OutOfOrder then."""
        with self.lock:
            self.check_running()
            sequence, levels = self.sequence_after(step), self.levels_after(step)
            step.manifest.append(edit)
            self.flushed_sequence, self.levels = sequence, levels

    def sequence_after(self, step: Any) -> int:
        sequence = self.flushed_sequence
        if step.kind == "flush":
            if not sequence == step.flushed_sequence <= step.sequence:
                raise OutOfOrder(f"it has the writes after {step.flushed_sequence} up to {step.sequence}, "
                                 f"but the tables end with write {sequence}")
            sequence = step.sequence
        for item in step.range_deletes:
            if item.sequence > sequence:
                raise OutOfOrder(f"it applies the range delete of write {item.sequence}, "
                                 f"but the tables end with write {sequence}")
        return sequence

    def levels_after(self, step: Any) -> list[Level]:
        levels = [level.copy() for level in self.levels]
        for level in levels:
            for table in step.removed:
                level.pop(table.number, None)
        for depth, table in step.added:
            levels[depth] |= level_of([table])
        for depth in {depth for depth, _ in step.added}:
            check_level(depth, levels[depth])
        return levels


def broken_invariant(invariant: str) -> BrokenInvariant:
    return BrokenInvariant(f"broken invariant: {invariant}. The storage engine has halted, and keeps all "
                           "committed writes. Keep this message for a bug report, and restart")


def level_of(tables: Any) -> Level:
    return {table.number: (table.properties.least_key, table.properties.greatest_key) for table in tables}


def check_level(depth: int, level: Level) -> None:
    """Raise OutOfOrder if two tables overlap that must not."""
    for one, other in pairwise(sorted(level, key=level.__getitem__) if depth else ()):
        if level[one][1] >= level[other][0]:
            raise OutOfOrder(f"tables {one} and {other} would overlap in level {depth}")


def check_stored_keys(table: Any, options: Any) -> None:
    """Raise DamagedFile unless a table's keys ascend, within the range that its properties state."""
    writer = streaming_writer(lambda _: None, options)
    try:
        writer.append_all(TableCursor(table))
    except OutOfOrder as error:
        raise DamagedFile(table.path, 0, str(error)) from None
    found, stated = writer.finish(), table.properties
    if found and (found.least_key < stated.least_key or found.greatest_key > stated.greatest_key):
        raise DamagedFile(table.path, 0, "it has keys outside its range")
