"""How much of its bound a data folder takes. Folders within it, and the spools of dumps, do not count."""

from typing import Any

from resp_kv.shell.dead_data.sample import log_bytes

SMALL_FILES_BYTES = 512 << 10      # the manifest, the topology and the like
BOUND_PER_SUMMARIES_BYTE = 256     # the next file of summaries is written beside the last one
LINGERING = 0.04                   # of the bound: replaced tables that are still read, or not deleted yet
TABLE_END_BYTES = 4096             # the rest of a table's last block of the file system


class Usage:
    """`space` is the DiskSpace."""

    def __init__(self, space: Any) -> None:
        self.space, self.engine = space, space.engine
        self.measured: object = None       # the Version of which the next two numbers are
        self.table_bytes = self.merge_bytes = 0

    def stored_bytes(self) -> int:
        """Return the size of the tables and of the log."""
        self.measure_tables()
        return self.table_bytes + log_bytes(self.engine)

    def used_bytes(self) -> int:
        """Return the size of all files, without those that a flush or a compaction is writing."""
        ahead_bytes = self.engine.options.log_reserve_bytes * (1 + (self.engine.view.sealed is not None))
        reserve_bytes = max(self.space.reserve.file_bytes(), self.space.wanted_bytes())
        other_bytes = SMALL_FILES_BYTES + 2 * self.space.bound_bytes // BOUND_PER_SUMMARIES_BYTE
        return int(self.stored_bytes() + ahead_bytes + reserve_bytes + other_bytes)

    def peak_bytes(self) -> int:
        """Return what the folder may take without a further write: a step writes before it deletes."""
        lingering_bytes = LINGERING * self.space.bound_bytes
        return int(self.used_bytes() + self.merge_bytes + self.space.flush_bytes() + lingering_bytes)

    def measure_tables(self) -> None:
        version, options = self.engine.version, self.engine.options
        if self.measured == (id(version), self.engine.layout):
            return
        self.measured = id(version), self.engine.layout
        sizes = [table.file_bytes + TABLE_END_BYTES for table in version.tables()]
        self.table_bytes = sum(sizes)
        deep_bytes = min(self.table_bytes, (options.overlap_tables_max + 1) * options.table_bytes_max)
        first_bytes = version.level_bytes(0) + version.level_bytes(1)
        self.merge_bytes = max(first_bytes, deep_bytes) + (options.compactions_max - 1) * deep_bytes
