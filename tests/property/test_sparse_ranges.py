"""Pages that skip dead records list the same keys as a walk, whatever has happened to the store."""

import pytest

from engine.files.disk_faulty import FaultyDisk
from engine.reading.merge import count_passed
from resp_kv.shell.counting import sparse_ranges
from resp_kv.shell.storage.visibility import WINNER_DEADLINES
from tests.property.test_key_counts import History
from tests.resp_kv.rig import Rig, encode, rig  # noqa: F401
from tests.sizes import seeds

SEEDS = seeds(40, 4)


class ScannedHistory(History):
    served_count = 0

    def key(self):
        """Keys with one tag share buckets."""
        return self.random.choice(["", "{tag}"]) + super().key()

    def maintain(self):
        self.rig.run("MULTI")
        self.write_many()
        self.rig.run("SCAN", 0)
        self.rig.run("EXEC")

    def seal(self):
        self.rig.advance(-30)

    def compare(self):
        self.rig.run("SCAN", self.random.randrange(1 << 22), "COUNT", 3)
        assert self.rig.run("RANDOMKEY") in (self.walked() or [None])

    def ask(self):
        self.served_count += bool(self.rig.store.sparse.bounds)
        cursor, names = 0, []
        while cursor != b"0":
            cursor, some = self.rig.run("SCAN", cursor, "COUNT", self.random.choice([1, 5, 100]))
            names += some
        assert names == self.rig.run("KEYS", "*") == self.walked()

    def walked(self):
        database = self.rig.node.keyspaces[self.db].database
        return self.rig.engine.page_names(b"", b"\x40", 10_000, 3, database, self.rig.clock.now_ms, 3, 6,
                                          WINNER_DEADLINES, wait=True)[0]


@pytest.mark.parametrize("seed", SEEDS)
def test_no_key_is_missed_or_made_up(tmp_path, monkeypatch, seed):
    monkeypatch.setattr(sparse_ranges, "DEAD_MIN", 1)
    monkeypatch.setattr(sparse_ranges, "DEAD_PER_KEY", seed % 2)
    disk = FaultyDisk()
    disk.never_cached = seed % 4 < 2
    history = ScannedHistory(Rig(tmp_path, disk), seed)
    for _ in range(400):
        history.step()
    history.rig.close()
    assert history.served_count > 5


@pytest.fixture
def emptied(rig):  # noqa: F811
    rig.raw(b"".join(encode("SET", number, 1) + encode("DEL", number) for number in range(5000)))
    assert count_passed(lambda: rig.run("RANDOMKEY")) >= 5000
    return rig


@pytest.mark.parametrize("command", ["RANDOMKEY", "SCAN 0", "KEYS *"])
def test_dead_records_are_passed_only_once(emptied, command):
    emptied.run("SET", "alive", 1)
    replies = []
    assert count_passed(lambda: replies.append(emptied.send(*command.split()))) < 50
    assert b"alive" in replies[0]


@pytest.mark.parametrize("count, size", [(3000, 1), (300, 5000)], ids=["writes", "bytes"])
def test_the_list_is_bounded(emptied, monkeypatch, count, size):
    monkeypatch.setattr(sparse_ranges, "MEMTABLE_SHARE", 1 << 60)
    emptied.raw(b"".join(encode("SET", f"{number:0{size}}", 1) for number in range(count)))
    assert emptied.store.sparse.bytes == 0
    assert len(emptied.run("KEYS", "*")) == count
