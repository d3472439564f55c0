"""Flush: a sealed memtable becomes a table of level 0, and its log segments become superfluous.

The range deletes of its time go into the manifest in the same edit, because the segments that hold them
go away. Entries that one of them hides are not written, nor those that the owner's filter drops.
"""

from engine.entries.entry cimport Entry
from engine.entries.range_deletes cimport RangeDeletes
from engine.garbage.filter cimport Filter
from engine.log.format cimport SEGMENT_HEADER_BYTES
from engine.memory.cursor cimport MemtableCursor, walk
from engine.memory.memtable cimport Memtable
from engine.tables.writer cimport TableWriter
from libc.stdint cimport uint64_t

from engine.files.file_names import segment_name, table_name
from engine.garbage.probe import Probe
from engine.steps.step import Step
from engine.tables.table import Table

cdef uint64_t EVERYTHING = ~<uint64_t>0 - 1


class FlushStep(Step):
    """Made on the loop. `log` is the first segment that is needed afterwards, `position` where it
    starts; `sequence` the last write of the memtable; `range_deletes` those up to it, of which the manifest
    has those up to `flushed_sequence`. (A later one than `sequence` is only in the log, perhaps not yet
    fsynced: tables must not show its effect before it is durable.)"""

    kind = "flush"

    def __init__(self, workplace, memtable, number, log, position, sequence, range_deletes,
                 flushed_sequence, greatest_hlc, make_filter=None):
        super().__init__(workplace, range_deletes.repeated())
        self.options = workplace.options
        self.cache = workplace.cache
        self.memtable = memtable
        self.number = number
        self.log = log
        self.position = position
        self.sequence = sequence
        self.range_deletes = range_deletes
        self.flushed_sequence = flushed_sequence
        self.greatest_hlc = greatest_hlc
        self.make_filter = make_filter
        self.table_bytes = 0
        self.writer = None

    def written_share(self):
        """Return which share of the memtable is in the table by now. For the loop, while the step runs."""
        cdef TableWriter writer = self.writer
        cdef Memtable memtable = self.memtable
        return 0.0 if writer is None else writer._entries / max(1.0, <double>memtable.count)

    def work(self):
        table = self.write_table()
        if table is not None:
            self.added = [(0, table)]
            self.table_bytes = table.properties.file_bytes
        self.sync_header()
        self.commit({
            "log": self.log,
            "position": self.position,
            "synced": self.position + SEGMENT_HEADER_BYTES,
            "sequence": self.sequence,
            "next": self.number + 1,
            "hlc": self.greatest_hlc,
            "ranges": [item.as_edit() for item in self.range_deletes.without(self.retired)
                       if item.sequence > self.flushed_sequence],
        })

    def sync_header(self):
        """The log's new segment is needed from now on, so it must be there. By a descriptor of its own:
        should this fsync fail, that of the log fails as well, and poisons the engine."""
        file = self.disk.open(f"{self.directory}/{segment_name(self.log)}")
        try:
            file.sync()
        finally:
            file.close()

    def write_table(self):
        """The open Table, or None when nothing is left to write. OSError leaves no file behind."""
        writer = self.writer = TableWriter(
            self.disk, self.directory, self.number, self.options, lowest=False)
        try:
            added = add_all(writer, self.memtable, self.range_deletes, self.choose_filter())
            if not added:
                writer.abandon()
                return None
            (<TableWriter>writer).cleared_sequence = self.sequence
            writer.finish()
            return Table.open(self.disk, self.directory, self.number, self.cache)
        except BaseException:
            writer.abandon()
            self.forget(table_name(self.number))
            raise

    def choose_filter(self):
        """Writers may wait for a flush, so its filter reads no table."""
        if self.make_filter is None:
            return None
        return self.make_filter(Probe(None, [self.memtable], self.range_deletes))

    def cleanup(self):
        super().cleanup()
        if self.error is None and self.memtable is not None:
            (<Memtable>self.memtable).retire()
            self.memtable = self.writer = None
            self.forget_segments(self.log)


def add_all(TableWriter writer, Memtable memtable, RangeDeletes range_deletes, Filter filter=None):
    """Adds what the range deletes and the filter leave of the memtable; returns the number of entries."""
    cdef MemtableCursor cursor = walk(memtable, EVERYTHING)
    cdef const Entry* e = &cursor.entry
    cdef uint64_t added = 0
    with nogil:
        cursor.seek("", 0)
        while cursor.valid:
            if not range_deletes.covers(e) and (filter is None or not filter.drops(e)):
                writer.add(e if filter is None else filter.shrunk(e))
                added += 1
            cursor.advance()
    return added
