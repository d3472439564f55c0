"""Ingestion: tables that were written elsewhere become part of the tree, without log, memtable or rewrite.

    incoming = engine.receive_table()        any thread   a new file, which the next start sweeps up
    incoming.write(piece)
    table = incoming.open()
    incoming.sync()
    ingestion = engine.ingest([table])       loop         readers see it from now on
    engine.sync(), then a step               threads      one manifest edit names all its tables

Versions are ordered by their dots and not by their level, so a table may go into any level in which it
overlaps nothing. It goes into the first such level that has room, so that it causes no compaction.

The tables are shown before they are durable, so that no write is made in ignorance of a table that a restart
will find. The edit waits until the log is synced up to that moment, so that no restart finds a table without
the writes that the owner has made for its sake. In between, no compaction takes the tables as inputs.

Source: the idea is RocksDB's IngestExternalFile, which needs a level above all that overlaps.
"""

import errno
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from engine.files.file_names import ingested_name, table_name
from engine.steps.picker import Busy, Choice
from engine.steps.step import Step
from engine.tables.table import Table

FREE_BYTES_MIN = 1 << 20


class IncomingTable:
    """The file of a table that arrives in pieces. One thread at a time. All methods raise OSError."""

    def __init__(self, workplace: Any) -> None:
        self.disk, self.directory, self.cache = workplace.disk, workplace.path, workplace.cache
        self.number: int = workplace.take_number()
        self.path = f"{self.directory}/{table_name(self.number)}"
        self.file = self.disk.create(self.path)

    def write(self, piece: bytes | bytearray | memoryview) -> None:
        """It takes only free space, because a disk's reserve is for the steps that make room."""
        if self.disk.free_bytes(self.directory) < len(piece) + FREE_BYTES_MIN:
            raise OSError(errno.ENOSPC, "No space left on device", self.path)
        self.file.append(piece)

    def open(self) -> Any:
        """Return the Table, which can be read before it is ingested. Raises DamagedFile and UnknownFormat."""
        return Table.open(self.disk, self.directory, self.number, self.cache)

    def sync(self) -> None:
        self.file.sync()
        self.file.close()

    def discard(self) -> None:
        """Remove the file. It must not have been ingested."""
        self.file.close()
        with suppress(OSError):
            self.disk.unlink(self.path)


class Ingestion:
    """Tables that were shown after the write `sequence`, when the log had reached `position`."""

    def __init__(self, choices: Sequence[Choice], sequence: int, position: int,
                 take_number: Callable[[], int]) -> None:
        self.choices, self.position = tuple(choices), position
        self.placed = [(choice.target, choice.tables[0]) for choice in choices]
        self.kept_names = [ingested_name(take_number(), sequence) for _ in choices]
        self.is_durable = False


class IngestionStep(Step):
    """Makes ingestions durable. `keep(path, name)`, if given, is told of each table first."""

    kind = "ingestion"

    def __init__(self, workplace: Any, ingestions: Sequence[Ingestion],
                 keep: Callable[[str, str], None] | None) -> None:
        super().__init__(workplace)  # type: ignore[no-untyped-call]
        self.ingestions, self.keep = tuple(ingestions), keep
        self.added = [placed for ingestion in ingestions for placed in ingestion.placed]

    def work(self) -> None:
        for ingestion in self.ingestions:
            for (_, table), name in zip(ingestion.placed, ingestion.kept_names):
                if self.keep is not None:
                    self.keep(table.path, name)
        self.commit({"next": max(table.number for _, table in self.added) + 1,
                     "hlc": max(greatest_hlc(table) for _, table in self.added)})


def place(table: Any, version: Any, options: Any, under_way: Sequence[Choice]) -> Choice:
    """Return the Choice that keeps the table's place in its level free of compactions."""
    busy, properties = Busy(under_way), table.properties
    choices = [Choice(level, level, (table,), "ingested") for level in range(len(version.levels))]
    free = [choice for choice in choices[1:] if not busy.rules_out(choice)
            and not version.overlapping(choice.target, properties.least_key, properties.greatest_key)]
    roomy = [choice for choice in free if version.level_bytes(choice.target) + properties.file_bytes < (
        options.level_bytes_base * options.level_multiplier ** (choice.target - 1))]
    return (roomy or free[-1:] or choices)[0]


def greatest_hlc(table: Any) -> int:
    return int(max(table.properties.greatest_hlc, table.properties.greatest_annotation))
