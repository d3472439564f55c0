"""Recovery of a log that does not fit the memtable budget, because it was written under a larger one.

Without this, a process that was killed for its size would be killed again at each start. Full memtables
become tables of level 0, but the log stays: the first flush releases all of it, and a crash before that only
replays the same versions again. The tables apply no range deletes, and count once a manifest names them.
"""

from typing import Any

from engine.entries.range_deletes import NONE
from engine.errors import OutOfOrder
from engine.files.file_names import table_name
from engine.log.decoder import Decoder
from engine.steps.flush import add_all
from engine.steps.invariants import broken_invariant
from engine.tables.table import Table
from engine.tables.writer import TableWriter

SLACK_BYTES = 8 << 20          # a log that was written under the same budget may exceed it a little


class Spill:
    """`tables` are those that were written."""

    def __init__(self, workplace: Any) -> None:
        self.workplace = workplace
        self.tables: list[Any] = []
        self.has_failed = False

    def decoder(self, file: Any) -> Decoder:
        """Return one for a segment. Its values may take as much memory as an active memtable."""
        place = self.workplace
        return Decoder(file.read, place.options.memtable_bytes // 2 + SLACK_BYTES, place.path)

    def make_room(self, memtable: Any) -> Any:
        """Return the memtable to go on with. If the disk is full, the rest of the log stays in memory."""
        place = self.workplace
        if self.has_failed or memtable.bytes < place.options.memtable_bytes + SLACK_BYTES:
            return memtable
        number = place.take_number()
        try:
            self.tables.append(self.write(memtable, number))
        except OutOfOrder as error:
            raise broken_invariant(f"recovery: {error}") from None
        except OSError:
            self.has_failed = True
            place.disk.unlink(f"{place.path}/{table_name(number)}")
            return memtable
        return place.make_memtable()

    def write(self, memtable: Any, number: int) -> Any:
        place = self.workplace
        writer = TableWriter(place.disk, place.path, number, place.options, lowest=False)
        try:
            add_all(writer, memtable, NONE)
            writer.finish()
        except BaseException:
            writer.abandon()
            raise
        return Table.open(place.disk, place.path, number, place.cache)

    def discard(self) -> None:
        """Remove the tables, since the start has failed."""
        for table in self.tables:
            table.close()
            self.workplace.disk.unlink(table.path)
