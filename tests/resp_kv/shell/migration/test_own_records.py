"""A member's own records of the first releases are rewritten, wherever a crash interrupts that."""

import shutil
from itertools import count
from struct import pack

import pytest

from cluster.errors import DiskFull
from cluster.repair.origin import MEMBER
from cluster.repair.watermarks import LOST, PREFIX, RECORD, key_of
from engine.garbage.probe import Probe
from resp_kv.routing.blocking.pop_log import PopLog
from resp_kv.shell.migration.own_records import STAMP_KEY, migrate_own_records
from resp_kv.shell.storage.cluster_items import line_of
from resp_kv.shell.storage.roots import delete_roots
from tests.e2e.released.test_released_data import unpack
from tests.resp_kv.rig import Rig

EARLIER_POPS = {b"\x40\x04" + pack(">I", index): frame for index, frame in enumerate([b"one", b"", b"two"])}


class Crash(Exception):
    pass


class DyingStore:
    """Commits each write by itself, and dies after so many."""

    def __init__(self, store, writes):
        self.store, self.writes = store, writes

    def __getattr__(self, name):
        return getattr(self.store, name)

    def keep(self, *record):
        if not self.writes:
            raise Crash
        self.writes -= 1
        self.store.keep(*record)
        self.store.commit()


@pytest.fixture
def rig(tmp_path):
    """A member with two partitions of the first release, a later one, and pops in both logs."""
    rig = Rig(tmp_path / "member")
    records = {key_of(0): pack("<QQB", 20, 10, 0), key_of(1): pack("<QQB", 0, 30, 1),
               key_of(2): RECORD.pack(50, 40, 0, 7), LOST: b"", MEMBER: b"", **EARLIER_POPS}
    for key, value in records.items():
        rig.store.keep(key, rig.clock.stamp(), value)
    PopLog(rig.store, rig.clock).add(b"later")
    rig.flush_to_tables()
    yield rig
    rig.close()


def assert_migrated(rig):
    assert [RECORD.unpack(rig.store.fetch(key_of(number))) for number in range(3)] == [
        (20, 10, 0, 1), (0, 30, 1, 1), (50, 40, 0, 7)]
    assert sorted(PopLog(rig.store, rig.clock).recovered.values()) == [b"later", b"one", b"two"]
    assert {rig.store.fetch(key) for key in (*EARLIER_POPS, LOST, MEMBER, STAMP_KEY)} == {b""}


def test_a_crash_after_any_write_loses_and_doubles_nothing(rig, tmp_path):
    for writes in count():
        dying = Rig(shutil.copytree(tmp_path / "member", tmp_path / f"dying-{writes}"))
        try:
            migrate_own_records(DyingStore(dying.store, writes))
            break
        except Crash:
            restarted = Rig(shutil.copytree(tmp_path / f"dying-{writes}", tmp_path / f"restarted-{writes}"))
        finally:
            dying.close()
        assert restarted.store.fetch(STAMP_KEY) is None
        migrate_own_records(restarted.store)
        assert_migrated(restarted)
        restarted.close()
    assert writes == 7


def test_a_stamped_store_is_not_written_again(rig):
    migrate_own_records(rig.store)
    rig.store.commit()
    assert_migrated(rig)
    sequence = rig.engine.written_sequence
    migrate_own_records(rig.store)
    rig.store.commit()
    assert rig.engine.written_sequence == sequence


def test_a_new_store_stays_empty(tmp_path):
    rig = Rig(tmp_path)
    migrate_own_records(rig.store)
    assert list(rig.engine.scan()) == []
    rig.close()


def test_a_full_disk_only_postpones_the_stamp(rig):
    class FullStore(DyingStore):
        def has_room(self):
            raise DiskFull("the disk is full")

    migrate_own_records(FullStore(rig.store, 100))
    assert rig.store.fetch(STAMP_KEY) is None
    migrate_own_records(rig.store)
    assert_migrated(rig)


def test_compaction_purges_nothing_until_the_tables_have_the_new_watermark(rig):
    def line():
        return line_of(Probe(rig.engine.version), 4, {}, bytes(2))

    migrate_own_records(rig.store)
    assert line() == 0
    rig.flush_to_tables()
    assert line() == 10


def test_a_salvage_with_losses_lets_the_migration_run_again(rig, tmp_path):
    migrate_own_records(rig.store)
    rig.store.keep(key_of(0), rig.engine.greatest_hlc + 1, pack("<QQB", 20, 10, 0))      # it has reappeared
    rig.flush_to_tables()
    delete_roots(shutil.copytree(tmp_path / "member", tmp_path / "salvaged"))
    salvaged = Rig(tmp_path / "salvaged")
    migrate_own_records(salvaged.store)
    assert_migrated(salvaged)
    salvaged.close()


def test_the_watermarks_of_the_first_release_gain_only_their_tenure(tmp_path):
    unpack("aec4b5b", "three-nodes", tmp_path)
    rig = Rig(tmp_path / "node0/data")
    before = {record.key: record.value for record in rig.engine.scan(PREFIX, LOST)}
    migrate_own_records(rig.store)
    assert before and {key: rig.store.fetch(key) for key in before} == {
        key: value + pack("<I", 1) for key, value in before.items()}
    rig.close()
