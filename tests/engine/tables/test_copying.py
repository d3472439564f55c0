"""A CopyingWriter stores what it is given, whatever its original has."""

import random

import pytest

from engine import Engine, Options
from engine.files.disk import Disk
from engine.tables.copying import CopyingWriter
from engine.tables.table import Table
from engine.tables.writer import TableWriter

KEYS = 3000
OPTIONS = Options(block_bytes=512, blocks_per_segment=16, log_reserve_bytes=0)


@pytest.mark.parametrize("dictionary_bytes", [0, 256])
@pytest.mark.parametrize(("changed", "share_min"), [(0, 0.95), (30, 0.7), (KEYS, 0)])
def test_only_equal_blocks_are_copied(tmp_path, dictionary_bytes, changed, share_min):
    source = random.Random(changed)
    pairs = {b"%06d" % (2 * key): b"a customer of ours with the number %d" % source.getrandbits(40)
             for key in range(KEYS)}
    writer = TableWriter(Disk(), str(tmp_path), 1, Options(block_bytes=512), True, dictionary_bytes)
    for key, value in pairs.items():
        writer.append(key, value, hlc=5)
    about = writer.finish()
    assert bool(about.dictionary_length) == bool(dictionary_bytes)
    for _ in range(changed):
        key = b"%06d" % source.randrange(2 * KEYS + 50)
        if pairs.pop(key, None) is None or source.random() < 0.5:
            pairs[key] = source.randbytes(source.choice((5, 47, 2000)))
    with Engine.open(tmp_path / "receiver", OPTIONS) as engine:
        incoming = engine.receive_table()
        writer = CopyingWriter(incoming.write, OPTIONS, 0, Table.open(Disk(), str(tmp_path), 1, engine.cache))
        for key in sorted(pairs):
            writer.append(key, pairs[key], hlc=5)
        writer.finish()
        table = incoming.open()
        incoming.sync()
        engine.ingest([table])
        assert {record.key: record.value for record in engine.scan()} == pairs
        assert all(engine.get(key).value == value for key, value in pairs.items())
    assert writer.copied_blocks >= share_min * about.blocks


@pytest.mark.parametrize(("value_bytes", "level", "per_block"), [(1030, 1, 8), (1030, 0, 4), (250, 1, 16)])
def test_a_compressed_block_of_few_entries_is_longer_and_still_copied(tmp_path, value_bytes, level,
                                                                      per_block):
    def write(writer):
        for key in range(100 * per_block):
            writer.append(b"%06d" % key, b"v" * value_bytes, hlc=5)
        return writer.finish()

    options = Options(block_entries_min=12, compression_level=level, log_reserve_bytes=0)
    assert write(TableWriter(Disk(), str(tmp_path), 1, options)).blocks == 100
    with Engine.open(tmp_path / "receiver", options) as engine:
        copy = CopyingWriter(len, options, 0, Table.open(Disk(), str(tmp_path), 1, engine.cache))
        write(copy)
        assert copy.copied_blocks == 100
