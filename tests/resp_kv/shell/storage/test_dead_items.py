"""The items of large collections leave the disk when their head is gone, and never before."""

import os
import shutil

import pytest

from cluster.storage.residents import Residents
from engine.garbage.survey import Survey
from resp_kv.shell.storage.dead_items import DeadItemFilter
from tests.resp_kv.rig import Rig

ENDINGS = ["DEL h", "PEXPIRE h 1", "SET h text", "FLUSHDB"]
HASH_BYTES = 1_500_000


@pytest.fixture
def rig(rig):
    rig.engine.schedule.make_filter = DeadItemFilter
    return rig


def fill(rig, key, count=300):
    rig.run("HSET", key, *[word for number in range(count) for word in (number, os.urandom(5000))])


def reclaim(rig):
    """Return the bytes in tables once surveys find nothing more."""
    while True:
        rig.run_steps()
        survey = Survey(rig.engine, rig.clock.now_ms, rig.clock.last + 1)
        survey.run()
        assert survey.error is None
        if not survey.finish():
            return rig.engine.stats()["table_bytes"]


def rewrite_all_tables(rig):
    rig.engine.schedule.note_wasteful([table.number for table in rig.engine.version.tables()])
    rig.run_steps()


@pytest.mark.parametrize("line", ENDINGS)
@pytest.mark.parametrize("is_flushed_first", [False, True])
def test_the_space_comes_back_without_further_writes(rig, line, is_flushed_first):
    rig.run("SELECT", 1)
    fill(rig, "kept")
    rig.run("SELECT", 0)
    fill(rig, "h")
    if is_flushed_first:
        rig.flush_to_tables()
    rig.run(*line.split())
    rig.advance(1)
    rig.run_steps()
    if not is_flushed_first:
        rig.flush_to_tables()
    assert HASH_BYTES < reclaim(rig) < HASH_BYTES * 1.1
    rig.run("SELECT", 1)
    assert len(rig.run("HVALS", "kept")) == 300


def test_a_key_that_is_created_again_keeps_only_its_new_items(rig):
    fill(rig, "h")
    rig.flush_to_tables()
    rig.run("DEL", "h")
    fill(rig, "h", 100)
    assert reclaim(rig) < HASH_BYTES * 0.4
    assert len(rig.run("HVALS", "h")) == 100


def test_a_deadline_that_was_lifted_in_memory_frees_nothing(rig):
    fill(rig, "h")
    rig.run("PEXPIRE", "h", 100)
    rig.flush_to_tables()
    rig.run("PERSIST", "h")
    rig.advance(1000)
    for _ in range(2):                     # the first time might drop the old head
        rewrite_all_tables(rig)
    assert reclaim(rig) > HASH_BYTES


def test_a_delete_that_a_power_failure_undoes_has_freed_nothing(rig, tmp_path):
    fill(rig, "h")
    rig.flush_to_tables()
    rig.run("DEL", "h")
    rewrite_all_tables(rig)
    rig.engine.link_tables(tmp_path / "tables")        # all that is durable for certain
    shutil.copytree(tmp_path / "tables", tmp_path / "after")
    after = Rig(tmp_path / "after")
    assert len(after.run("HVALS", "h")) == 300
    after.close()


@pytest.mark.parametrize("is_flushed_first", [False, True])
def test_a_renamed_collection_keeps_its_items_until_its_new_name_is_deleted(rig, is_flushed_first):
    fill(rig, "h")
    if is_flushed_first:
        rig.flush_to_tables()
    written = rig.engine.written_position
    assert (rig.run("RENAME", "h", "between"), rig.run("RENAME", "between", "kept")) == (b"OK", b"OK")
    assert rig.engine.written_position - written < 1000
    rig.flush_to_tables()
    rig.run("HSET", "kept", "late", "1")
    fill(rig, "h")                         # the first name is used again, in the memtable of a late write
    rig.run("DEL", "h")
    rig.flush_to_tables()
    rewrite_all_tables(rig)
    assert HASH_BYTES < reclaim(rig) < HASH_BYTES * 1.1
    shared = rig.node.keyspaces[0].shared
    shared.residents = Residents(shared)
    assert (len(rig.run("HVALS", "kept")), rig.run("HGET", "kept", "late")) == (301, b"1")
    rig.run("DEL", "kept")
    rig.flush_to_tables()
    assert reclaim(rig) < HASH_BYTES * 0.1
