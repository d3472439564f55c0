"""A running count agrees with a scan of all keys, whatever has happened to the store in between."""

import random

import pytest

from cluster.placement.keys import SLOTS, stored_key
from engine.entries.record import DELETE, PUT, Record
from resp_kv.shell.counting import counter, running
from resp_kv.shell.storage import store
from resp_kv.shell.storage.visibility import WINNER_DEADLINES
from tests.resp_kv.rig import Rig
from tests.sizes import seeds

STEPS = 400
SEEDS = seeds(40, 4)


class History:
    def __init__(self, rig, seed):
        self.rig, self.random, self.counter = rig, random.Random(seed), rig.store.counter
        self.db = 0

    def key(self):
        return f"k{self.random.randrange(150)}"

    def ms(self):
        return self.random.choice([1, 5, 20, 300, 5000, 10**13]) + self.random.randrange(50)

    def write(self):
        key, ms = self.key(), self.ms()
        self.rig.run(*self.random.choice([
            f"SET {key} v", f"SET {key} v PX {ms}", f"SET {key} v PX {ms}", f"DEL {key}",
            f"PEXPIRE {key} {ms}", f"PERSIST {key}", f"RENAME {key} {self.key()}", f"HSET {key} f v",
            f"HSETEX {key} PX {ms} FIELDS 1 f v", f"HDEL {key} f", f"MOVE {key} {self.random.randrange(3)}",
            f"RPUSH {key} " + "item " * 100, f"LPOP {key} 100", f"KV.PUT {key} v", f"KV.PUT {key} v PX {ms}",
        ]).split())

    def write_many(self):
        for _ in range(self.random.choice([5, 40])):
            self.write()

    def select(self):
        self.db = self.random.randrange(3)
        self.rig.run("SELECT", self.db)

    def flush_database(self):
        self.rig.run(self.random.choice(["FLUSHDB", "FLUSHDB", "FLUSHALL"]))

    def flush_late(self):
        """As another replica's FLUSHDB does, which later writes outlive."""
        self.rig.store.flush(self.random.randrange(3), self.rig.clock.last - (100 << 16), 4)

    def swap(self):
        self.rig.run("SWAPDB", 0, self.random.randrange(1, 3))

    def pass_time(self):
        self.rig.advance(self.random.choice([1, 10, 200]))

    def flush_memtable(self):
        self.rig.flush_to_tables()

    def seal(self):
        self.rig.engine.seal()

    def drop(self):
        first = self.random.randrange(SLOTS - 2000)
        self.rig.store.drop([(first.to_bytes(2, "big"), (first + 2000).to_bytes(2, "big"))])
        if self.random.random() < 0.5:
            self.compare()
        while self.rig.store.dropping(b"", b"\x40"):
            self.rig.flush_to_tables()

    def replace(self):
        key = stored_key(self.random.randrange(3), b"r%d" % self.random.randrange(20))
        self.rig.engine.put_record(
            Record(key, b"", self.rig.clock.stamp(), 2, 0, 0, self.random.choice([PUT, DELETE])))
        self.rig.store.note_replaced(key, key + b"\0")

    def write_old(self):
        """Repair brings versions that may be older than what is stored."""
        self.rig.store.keep(stored_key(0, self.key().encode()), self.rig.clock.last - (30 << 16), b"old")

    def maintain(self):
        if (count := self.counter.maintain(self.rig.clock.now_ms)) and self.random.random() < 0.7:
            count.catch_up()

    def compare(self):
        first = self.random.choice([0, self.random.randrange(SLOTS)])
        last = self.random.choice([SLOTS - 1, self.random.randrange(first, SLOTS)])
        now_ms = self.rig.clock.now_ms
        assert self.counter.begin(now_ms).count([[(first, last)]]) == [self.scanned(first, last)]

    def ask(self):
        database = self.rig.node.keyspaces[self.db].database
        assert self.rig.run("DBSIZE") == self.scanned(0, SLOTS - 1).get(database, [0])[0]

    def scanned(self, first, last):
        with self.rig.engine.snapshot() as snapshot:
            return snapshot.census(3, first.to_bytes(2, "big"), (last + 1).to_bytes(2, "big"),
                                   self.rig.clock.now_ms, WINNER_DEADLINES)

    def step(self):
        weights = {self.write: 20, self.write_many: 10, self.select: 3, self.flush_database: 0.5,
                   self.flush_late: 1, self.swap: 1, self.pass_time: 12, self.flush_memtable: 2, self.seal: 1,
                   self.drop: 0.5, self.replace: 2, self.maintain: 6, self.compare: 8, self.ask: 8}
        if not self.rig.engine.schedule.writes_supersede:
            weights[self.write_old] = 3
        self.random.choices(list(weights), list(weights.values()))[0]()


@pytest.mark.parametrize("seed", SEEDS)
def test_a_running_count_is_exact(tmp_path, monkeypatch, seed):
    monkeypatch.setattr(store, "COUNTED_AT_ONCE", -1)
    monkeypatch.setattr(running, "PORTION_RECORDS", 40)
    monkeypatch.setattr(running, "KEYS_PER_THREAD_MIN", 10)
    monkeypatch.setattr(counter, "PENDING_WRITES_MAX", 30)
    if is_cramped := seed % 2:
        for name, value in (("JOURNAL_SHARE", 1 << 60), ("JOURNAL_BYTES_MIN", 700), ("CREDIT_MIN", 60),
                            ("DEADLINES_SHARE", 1 << 60)):
            monkeypatch.setattr(counter, name, value)
    history, counts = History(Rig(tmp_path), seed), set()
    history.rig.engine.schedule.writes_supersede = seed % 4 < 2
    for _ in range(STEPS):
        history.step()
        counts.add(history.counter.running)
    history.rig.close()
    counts.discard(None)
    assert sum(count.looked_up_keys for count in counts) > 100
    assert is_cramped or len(counts) == 1
