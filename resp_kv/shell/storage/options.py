"""Directives to engine options."""

from dataclasses import replace

from engine.options import KIB, Options
from resp_kv.config.budgets import Cap

SAME = {
    "memtable-bytes": "memtable_bytes",
    "block-cache-bytes": "block_cache_bytes",
    "log-bytes-max": "log_bytes_max",
    "block-bytes": "block_bytes",
    "compression-dictionary-bytes": "dictionary_bytes",
    "bloom-bits-per-key": "bloom_bits_per_key",
    "table-bytes-max": "table_bytes_max",
    "compaction-threads": "compactions_max",
}

# More tables gather while those that level 0 has waited for are merged.
LEVEL0 = {"level0_tables_patience": 16, "level0_tables_slowdown": 32, "level0_tables_stop": 40}
LEVEL1_GROWTH = 4
MEMTABLES_PER_SINGLE_LEVEL = 20            # about five times what level 0 gathers
BLOCK_ENTRIES_MIN = 12
DISK_PER_TABLE = 16
SMALL_TABLE_BYTES, DISK_PER_SMALL_TABLE = 8 << 20, 8       # on a tiny disk, so that flushes stay rare
DISK_PER_LOG_STEP = 64
# Within a bound, what the log and a merge take is lost to the data.
BOUND_PER_LOG, BOUND_PER_LOG_STEP, BOUND_PER_TABLE, BOUND_PER_LEVEL1 = 64, 256, 96, 24
BOUND_PER_LEVEL0, BOUNDED_OVERLAP_TABLES = 16, 5
READAHEAD = Cap(Options.compaction_readahead_bytes, 2048, 64 * KIB)       # of each input of a compaction
SCAN_READAHEAD = READAHEAD._replace(default=Options.scan_readahead_bytes)


def engine_options(config, disk_bytes=0):
    """The engine's Options as the configuration wants them. The reserve holds a flush and a table
    (disk_space.py), so both are kept to a small share of a disk that has only so many bytes."""
    chosen = {field: config.get(name) for name, field in SAME.items()}
    chosen["compression_level"] = (
        config.get("compression-level") if config.get("compression") == "zstd" else 0)
    chosen["block_entries_min"] = BLOCK_ENTRIES_MIN
    if disk_bytes:
        most = max(disk_bytes // DISK_PER_TABLE, min(SMALL_TABLE_BYTES, disk_bytes // DISK_PER_SMALL_TABLE))
        for field in ("log_bytes_max", "table_bytes_max"):
            chosen[field] = min(chosen[field], most)
        chosen["log_reserve_bytes"] = min(Options.log_reserve_bytes, disk_bytes // DISK_PER_LOG_STEP)
    return Options(**chosen, **LEVEL0, **memory_options(config, chosen["table_bytes_max"]))


def memory_options(config, table_bytes_max):
    """Return the options that follow the memory budgets. Level 0 is merged with all of level 1, so a small
    memtable needs a small level 1."""
    level_bytes = min(Options.level_bytes_base, max(2 * config.get("memtable-bytes"), table_bytes_max))
    level1_bytes_max = min(Options.level_bytes_base, LEVEL1_GROWTH * level_bytes)
    single_bytes = min(Options.level_bytes_base, MEMTABLES_PER_SINGLE_LEVEL * config.get("memtable-bytes"))
    return {"level_bytes_base": level_bytes, "level1_bytes_max": level1_bytes_max,
            "single_level_bytes_max": single_bytes,
            "compaction_readahead_bytes": READAHEAD.under(config.sizing.limit_bytes),
            "scan_readahead_bytes": SCAN_READAHEAD.under(config.sizing.limit_bytes)}


def within_bound(options: Options, bound_bytes: int, table_bytes: int = 0) -> Options:
    """Return the options for a folder with a bound, unless that is 0. They grow with tables that have
    outgrown it, or there would be too many files."""
    if not bound_bytes:
        return options
    scale = bound_bytes << (table_bytes // bound_bytes // 2).bit_length()
    return replace(
        options, log_bytes_max=min(options.log_bytes_max, scale // BOUND_PER_LOG),
        log_reserve_bytes=min(options.log_reserve_bytes, scale // BOUND_PER_LOG_STEP),
        table_bytes_max=min(options.table_bytes_max, scale // BOUND_PER_TABLE),
        level_bytes_base=min(options.level_bytes_base, scale // BOUND_PER_LEVEL1),
        level1_bytes_max=min(options.level1_bytes_max, scale // BOUND_PER_LEVEL1),
        single_level_bytes_max=0, level0_bytes_max=scale // BOUND_PER_LEVEL0,
        overlap_tables_max=BOUNDED_OVERLAP_TABLES)
