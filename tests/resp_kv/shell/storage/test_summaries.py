"""What a restart takes over from the process before it, and when it must not."""

import os
from types import SimpleNamespace

import pytest

from cluster.placement.keys import SLOTS, slot_of
from cluster.repair.merkle import Tree
from cluster.storage.due_hashes import DueHashes
from cluster.storage.replica import Replica
from resp_kv.shell.storage import store, summaries
from resp_kv.shell.storage.own_files import is_own
from resp_kv.shell.storage.summaries import Summaries
from tests.resp_kv.rig import Rig

KEYS = 500


class Process:
    """A node with one partition."""

    def __init__(self, folder):
        self.rig = rig = Rig(folder)
        self.replica = Replica(rig.store, rig.clock)
        self.tree = Tree(0, 0, SLOTS, self.replica.dirty_address)
        self.part = SimpleNamespace(tree=self.tree, walking=None, closed=False, refilling=False)
        self.summaries = Summaries(rig.store, {0: self.part}, lambda: rig.clock.now_ms)

    def walk(self, walk):
        work = self.rig.store.walk(walk)
        work.run()
        work.close()
        assert walk.error is None
        return walk

    def scan(self):
        """Return what is known afterwards, and how much had to be read for it."""
        records, hashes = 0, self.walk(DueHashes(self.rig.store.field_slots))
        if (summary := self.tree.begin()) is not None:
            self.tree.put(self.walk(summary))
            records = summary.records
        known = self.tree.root, self.rig.run("DBSIZE"), len(hashes.found)
        searched = sum(int.from_bytes(end) - int.from_bytes(start) for start, end in hashes.ranges)
        return known, (records, self.rig.store.counter.running.scanned_slots, searched)


@pytest.fixture
def first(tmp_path, monkeypatch):
    monkeypatch.setattr(summaries, "TABLE_BYTES_MIN", 0)
    monkeypatch.setattr(store, "COUNTED_AT_ONCE", -1)
    process = Process(tmp_path)
    process.rig.raw(b"".join(b"SET key:%d v\r\n" % number for number in range(KEYS)))
    process.rig.raw(b"HSETEX h EX 100 FIELDS 1 f v\r\nSET short v PX 50\r\n")
    process.rig.flush_to_tables()
    process.scan()
    process.summaries.save()
    return process


def restarted(process):
    """Return whether the file has counted, and what was read. The result must be that of a full scan."""
    folder, outcomes = process.rig.engine.path, []
    process.rig.close()
    for loads in True, False:
        process = Process(folder)
        process.rig.advance(50)
        outcomes.append((loads and process.summaries.load(), *process.scan()))
        process.rig.close()
    assert outcomes[0][1] == outcomes[1][1]
    return outcomes[0][0], outcomes[0][2]


def test_a_restart_scans_only_the_slot_with_expiring_fields(first):
    assert is_own(first.summaries.path)
    assert restarted(first) == (True, (0, 0, 1))


def test_later_writes_come_from_the_log(first):
    first.rig.raw(b"DEL key:1\r\nSET new v\r\nHSETEX g EX 100 FIELDS 1 f v\r\n")
    has_counted, (records, counted_slots, searched_slots) = restarted(first)
    assert (has_counted, counted_slots, searched_slots) == (True, 3, 2) and 3 <= records < 10


def test_a_walk_under_way_is_made_again(first):
    first.rig.run("SET", "new", "v")
    first.rig.flush_to_tables()
    first.tree.make_dirty()
    first.part.walking = first.tree.begin()
    first.summaries.save()
    assert restarted(first) == (True, (KEYS + 3, 0, 1))


@pytest.mark.parametrize("change", ["flush", "range delete", "touched table", "torn file", "release"])
def test_it_does_not_count_after(first, change, monkeypatch):
    if change == "flush":
        first.rig.run("DEL", "key:1")
        first.rig.flush_to_tables()
    elif change == "range delete":
        first.rig.run("FLUSHDB")
    elif change == "touched table":
        os.utime(first.rig.engine.version.tables()[0].path, (0, 0))
    elif change == "torn file":
        os.truncate(first.summaries.path, 1000)
    else:
        monkeypatch.setattr(summaries, "__version__", "9")
    has_counted, (_, counted_slots, searched_slots) = restarted(first)
    assert (has_counted, counted_slots, searched_slots) == (False, SLOTS, SLOTS)


def test_it_does_not_count_after_writes_that_have_left_the_same_tables(first):
    engine = first.rig.engine
    first.rig.run("SET", "new", "v")
    first.scan()
    first.summaries.save()
    numbers = {table.number for table in engine.version.tables()}
    first.rig.run("DEL", "new")
    engine.flush()
    engine.schedule.note_wasteful({table.number for table in engine.version.tables()} - numbers)
    engine.run_steps(first.rig.clock.now_ms, 1 << 62)
    assert {table.number for table in engine.version.tables()} == numbers
    assert not restarted(first)[0]


def test_a_file_that_cannot_be_written_does_no_harm(first):
    first.summaries.path.unlink()
    first.summaries.path.mkdir()
    first.summaries.save()
    assert not first.summaries.path.with_suffix(".new").exists()
    assert restarted(first) == (False, (KEYS + 2, SLOTS, SLOTS))


def test_the_search_for_hashes_follows_writes_and_replaced_slots(first):
    first.rig.raw(b"DEL h\r\nHSETEX g EX 100 FIELDS 1 f v\r\n")
    assert first.scan()[1][2] == 2
    assert [slot for slot, flag in enumerate(first.rig.store.field_slots) if flag] == [slot_of(b"g")]
    first.rig.store.note_replaced(b"\0\0", b"\0\x10")
    assert first.scan()[1][1:] == (SLOTS + 16, 17)
    first.rig.close()
