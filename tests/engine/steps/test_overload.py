"""The picker under a writer that is faster than compaction, on a model of tables with random keys."""

from itertools import count
from types import SimpleNamespace

from engine.files.version import Version
from engine.options import Options
from engine.steps.picker import choose
from engine.tables.format import TableProperties
from resp_kv.shell.storage.options import LEVEL0

MB, KEYS = 1 << 20, 1 << 48
OPTIONS = Options(level_bytes_base=128 * MB, level1_bytes_max=512 * MB, table_bytes_max=64 * MB, **LEVEL0)
FLUSH_BYTES = 24 * MB
NUMBERS = count(1)


def table(first, last, size):
    properties = TableProperties(number=next(NUMBERS), least_key=first.to_bytes(6), file_bytes=size,
                                 greatest_key=last.to_bytes(6), entries=10, least_hlc=1, greatest_hlc=100)
    return SimpleNamespace(number=properties.number, properties=properties)


def outputs_of(choice):
    first, last = int.from_bytes(choice.least_key), int.from_bytes(choice.greatest_key)
    size = sum(one.properties.file_bytes for one in choice.tables)
    parts = -(-size // OPTIONS.table_bytes_max) if choice.target else 1
    bounds = [first + (last + 1 - first) * part // parts for part in range(parts + 1)]
    return [table(bounds[part], bounds[part + 1] - 1, size // parts) for part in range(parts)]


def longest_merge(total_bytes):
    """The writer flushes a byte for each that is merged, unless level 0 is full."""
    version, written, owed, longest = Version([()] * OPTIONS.level_count, ()), 0, 0, 0
    while written < total_bytes:
        choice = choose(version, OPTIONS)
        owed += FLUSH_BYTES if choice is None else choice.input_bytes
        while owed >= FLUSH_BYTES and len(version.levels[0]) < OPTIONS.level0_tables_stop:
            version = version.replaced((), [(0, table(0, KEYS - 1, FLUSH_BYTES))])
            written, owed = written + FLUSH_BYTES, owed - FLUSH_BYTES
        owed %= FLUSH_BYTES
        if choice is not None:
            version = version.replaced(choice.numbers, [(choice.target, one) for one in outputs_of(choice)])
            longest = max(longest, choice.input_bytes)
    return longest


def test_the_merge_that_stopped_writers_wait_for_does_not_grow_with_the_data():
    full_level0 = OPTIONS.level0_tables_stop * FLUSH_BYTES
    assert longest_merge(40_000 * MB) <= full_level0 + 3 * OPTIONS.level1_bytes_max
