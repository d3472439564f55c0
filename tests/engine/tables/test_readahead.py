"""A merge has a cursor for each table of level 0, so the memory of each must follow its readahead."""

import ctypes
from itertools import islice

import pytest

from engine import Engine
from engine.options import Options
from engine.tables.cursor import TableCursor
from tests.engine.table_rig import make_table, put

READAHEAD_BYTES = 32 << 10
CURSORS = 16
# These compress to less than a hundredth.
ENTRIES = [put(b"key%06d" % number, b"v" * 4000) for number in range(3000)]


class HeapInfo(ctypes.Structure):
    _fields_ = [(name, ctypes.c_size_t) for name in (
        "arena", "ordblks", "smblks", "hblks", "hblkhd", "usmblks", "fsmblks", "uordblks", "fordblks",
        "keepcost")]


def allocated_bytes():
    if (mallinfo := getattr(ctypes.CDLL(None), "mallinfo2", None)) is None:
        pytest.skip("the C library does not report its heap")
    mallinfo.restype = HeapInfo
    heap = mallinfo()
    return heap.uordblks + heap.hblkhd


def test_values_that_compress_well_do_not_multiply_the_memory_of_a_cursor(tmp_path):
    table = make_table(tmp_path, 1, ENTRIES, Options(block_entries_min=12))
    before = allocated_bytes()
    walks = [TableCursor(table, None, READAHEAD_BYTES).entries() for _ in range(CURSORS)]
    for walk in walks:
        assert list(islice(walk, len(ENTRIES) - 1)) == ENTRIES[:-1]
    # A buffer may have twice the room that it needs, and each cursor has a decompressor.
    assert (allocated_bytes() - before) / CURSORS < 8 * READAHEAD_BYTES + (256 << 10)


@pytest.mark.parametrize("readahead_bytes", [0, 1000, READAHEAD_BYTES])
def test_scans_miss_nothing_when_a_read_is_decompressed_in_part(tmp_path, readahead_bytes):
    keys = [key for key, *_ in ENTRIES]
    with Engine.open(tmp_path / "db", Options(scan_readahead_bytes=readahead_bytes)) as engine:
        for key, _, value, *_ in ENTRIES:
            engine.put(key, value)
        engine.flush()
        with engine.snapshot() as snapshot:
            assert [record.key for record in snapshot.scan()] == keys
            assert [record.key for record in snapshot.scan(reverse=True)] == keys[::-1]
