import pytest

from engine.errors import DamagedFile
from engine.options import Options
from engine.tables.cache import BlockCache
from tests.engine.table_rig import is_read_at_once, make_table, many


@pytest.mark.parametrize("budget", [4 << 10, 20 << 10, 100 << 10])
def test_the_budget_is_kept(tmp_path, budget):
    entries = many(2000)
    cache = BlockCache(budget)
    table = make_table(tmp_path, 1, entries, cache=cache)
    for entry in entries * 2:
        assert table.get(entry[0]) == entry[1:]
        assert cache.used_bytes <= budget
    stats = cache.stats()
    assert stats["evictions"] > 0
    assert stats["retired_bytes"] > 0
    assert stats["hits"] > stats["misses"] > 0


def test_a_scan_does_not_push_out_what_is_in_use(tmp_path):
    entries = many(4000)
    cache = BlockCache(64 << 10)
    table = make_table(tmp_path, 1, entries, cache=cache)
    hot = [entry[0] for entry in entries[:20]]
    for _ in range(5):
        table.count_found(hot)
    for entry in entries[1000:]:
        table.count_found(hot[:1])
        table.get(entry[0])
    before = cache.misses
    table.count_found(hot[:1])
    assert cache.misses == before


def test_what_fits_stays(tmp_path):
    entries = many(2000)
    cache = BlockCache(1 << 20)
    table = make_table(tmp_path, 1, entries, cache=cache)
    keys = [entry[0] for entry in entries]
    table.count_found(keys)
    before = cache.misses
    table.count_found(keys)
    assert cache.misses == before
    assert cache.evictions == 0
    assert cache.blocks == table.properties.blocks + table.properties.segments


def test_it_grows_with_many_tables(tmp_path):
    cache = BlockCache(1 << 30)
    tables = [make_table(tmp_path, n, many(600, hlc=n), cache=cache) for n in range(1, 30)]
    for table in tables:
        assert table.count_found([b"key%06d" % i for i in range(600)]) == 600
    assert cache.blocks > 1024
    for n, table in enumerate(tables, 1):
        assert table.get(b"key000100")[2] == n + 100 % 7


@pytest.fixture
def full(tmp_path):
    """(a table, its entries) with a cache that has been filled by its first thousand keys."""
    entries = many(4000)
    table = make_table(tmp_path, 1, entries, cache=BlockCache(64 << 10))
    if not is_read_at_once(table.path):
        pytest.skip("this file system cannot read without waiting")
    table.count_found([entry[0] for entry in entries[:1000]])
    return table, entries


def misses_of(table, entry):
    before = table.cache.misses
    assert table.get(entry[0]) == entry[1:]
    return table.cache.misses - before


def test_a_full_cache_takes_a_block_when_it_is_missed_for_the_second_time(full):
    table, entries = full
    assert [misses_of(table, entries[3000]) for _ in range(4)] == [2, 1, 0, 0]     # at first its meta, too


def test_damage_is_found_in_a_block_that_is_not_taken_in(full):
    table, entries = full
    offset, length = table.segments()[-2]
    with open(table.path, "r+b") as file:
        file.seek(offset + length + 10)                    # in the first block of the last segment
        file.write(b"\xff\x00\xff")
    with pytest.raises(DamagedFile, match="checksum") as caught:
        for entry in entries[-30:]:
            assert table.get(entry[0]) == entry[1:]
    assert caught.value.offset == offset + length


def test_blocks_that_shrink_on_disk_do_not_slip_into_a_full_cache(tmp_path):
    entries, cache = many(40_000, value_bytes=120), BlockCache(256 << 10)
    table = make_table(tmp_path, 1, entries, Options(), cache=cache)
    if not is_read_at_once(table.path):
        pytest.skip("this file system cannot read without waiting")
    assert table.count_found([entry[0] for entry in entries[::50]]) == 800     # each in a block of its own
    assert cache.evictions < 80
