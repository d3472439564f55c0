"""Everything that can be tuned in the engine, with units and the reason for each default."""

from dataclasses import dataclass, field, fields

KIB = 1024
MIB = 1024 * KIB


def option(default: int, least: int = 0, most: int = 1 << 62) -> int:
    return field(default=default, metadata={"least": least, "most": most})


@dataclass(frozen=True)
class Options:
    """Immutable. A value that makes no sense raises ValueError and names the field."""

    # Memory. All of it is bounded by these two numbers, whatever the amount of data.
    memtable_bytes: int = option(512 * MIB, least=64 * KIB)
    """Active and sealed memtable together. The active one is sealed at half of it."""
    block_cache_bytes: int = option(256 * MIB, least=64 * KIB)
    """Decompressed table blocks and segment metas."""

    # Log.
    log_bytes_max: int = option(512 * MIB, least=4 * KIB)
    """Seal the memtable when the log behind it is longer than this: bounds the time of a restart
    where few keys are overwritten again and again."""
    log_reserve_bytes: int = option(8 * MIB)
    """Disk space is allocated this far ahead of the log, so that a full disk refuses a write
    instead of tearing a frame."""

    # Tables.
    block_bytes: int = option(4 * KIB, least=64, most=16 * MIB)
    """A data block is closed when its raw entries reach this."""
    blocks_per_segment: int = option(128, least=1, most=1024)
    """Data blocks that share one segment meta (bloom filter and index)."""
    compression_level: int = option(1, most=22)
    """Zstandard level of data blocks; 0 stores them raw."""
    dictionary_bytes: int = option(0, most=1 * MIB)
    """Greatest length of the Zstandard dictionary that a compaction trains for each of its tables, and
    keeps where it saves more than its own length: pays for small values alike, see
    docs/decisions/0003. 0: none; at least 256 are used. With compression_level=0 there is none either."""
    bloom_bits_per_key: int = option(10, most=64)
    """About 1 % of the missing keys touch a data block of a table; 0 writes no filter."""
    bloom_bits_per_key_above: int = option(16, most=64)
    """The same in tables above the lowest level. A missing key asks all of them, and they hold few
    keys: these bits cost a twentieth of the filters' size, and what they leave is the 1 % of the
    lowest level. With bloom_bits_per_key=0 there is no filter here either."""
    table_bytes_max: int = option(64 * MIB, least=4 * KIB)
    """A compaction starts the next output table here."""

    # Shape of the tree.
    level_count: int = option(7, least=2, most=64)
    level0_tables_trigger: int = option(4, least=1)
    """Tables of level 0 that make a compaction worth while."""
    level0_tables_slowdown: int = option(8, least=1)
    """From here on writes are slowed down more and more (Engine.write_pressure), level 0 goes
    before all levels that are less than twice their size, and is merged within itself while its way
    down is taken. At most one below level0_tables_stop."""
    level0_tables_stop: int = option(12, least=2)
    """From here on write_room() is 0 until a compaction was installed: reads would get too slow."""
    level_bytes_base: int = option(512 * MIB, least=4 * KIB)
    """Size of level 1 above which it spills into level 2, at least."""
    level_multiplier: int = option(10, least=2)
    """Each further level may be this many times larger, at most."""

    compactions_max: int = option(4, least=1)
    """Compactions that take_step() hands out at the same time: no more than threads to run them."""
    overlap_tables_max: int = option(20, least=1)
    """An output is ended before it overlaps more than so many full tables of the level after the
    one it goes to: the compaction that takes it down from there would be too large."""

    # Reading ahead.
    scan_readahead_bytes: int = option(256 * KIB)
    """Blocks that one load of a scan asks for at once, at most."""
    compaction_readahead_bytes: int = option(1 * MIB)

    level1_bytes_max: int = option(0)
    """Up to here level 1 grows with the data beyond level_bytes_base, which may save a whole level."""
    level0_tables_patience: int = option(0)
    """While level 0 is smaller than level 1, its compaction waits for so many tables. Each byte is then
    written less often, and a read asks more bloom filters."""
    block_entries_min: int = option(0, most=1024)
    """A compressed block with fewer entries goes on to twice block_bytes. Zstandard builds its code tables
    for each block, which takes about half of its time at 4 KiB."""
    level0_bytes_max: int = option(0)
    """If not 0, a level 0 that is larger goes down however few tables it has."""
    single_level_bytes_max: int = option(0)
    """Up to here level 1 stays the only sorted level, while the disk has room to merge level 0 with it."""

    def __post_init__(self):
        for each in fields(self):
            value, least, most = getattr(self, each.name), each.metadata["least"], each.metadata["most"]
            if isinstance(value, bool) or not isinstance(value, int) or value < least:
                raise ValueError(f"{each.name} must be a whole number of at least {least}")
            if value > most:
                raise ValueError(f"{each.name} must be at most {most}")
        if self.level0_tables_stop < self.level0_tables_trigger:
            raise ValueError("level0_tables_stop must not be below level0_tables_trigger")

    def bloom_bits(self, lowest):
        """Filter bits of a key in a table of the lowest level, or of one above."""
        if lowest or self.bloom_bits_per_key == 0:
            return self.bloom_bits_per_key
        return max(self.bloom_bits_per_key, self.bloom_bits_per_key_above)

    @property
    def slowdown_tables(self):
        """level0_tables_slowdown, but below where writes stop."""
        return min(self.level0_tables_slowdown, self.level0_tables_stop - 1)
