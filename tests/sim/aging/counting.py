"""What a row of benchmarks/aging costs after one unit of history and after ten, in exact counts."""

import gc
import sys
from typing import NamedTuple

from benchmarks.aging.rows import OLD_UNITS, RATIO_MAX
from engine.reading.merge import count_passed

UNIT = 150                     # operations
UNIT_WEIGHT = 450              # of all of them, at most
RECORD_BYTES_MIN = 16

# By so much a count may vary beyond its ratio, whatever the length of the history.
PASSED_RECORDS = 750           # during a unit
BACKGROUND_BYTES = 4000        # of gossip and leases, during a unit
TABLE_BYTES = 500              # the fixed part of one more table
OBJECTS = 400                  # on each node. They get no ratio, since most are the interpreter's


class Counts(NamedTuple):
    """The first three are for one operation of the last unit, before anything is reclaimed. The others are
    what remains after that, on all nodes together."""

    passed_records: float
    logged_bytes: float
    sent_bytes: float
    stored_records: int
    stored_bytes: int
    objects: int


class History:
    def __init__(self, store, row, unit=None):
        self.store, self.row, self.done = store, row, 0
        self.unit = unit or min(UNIT, UNIT_WEIGHT // row.weight)
        self.client = store.connect()
        if filling := row.filling():
            self.send(filling)
        self.run_unit()                # small collections find their lasting form, and caches fill
        self.warm_count = self.done

    def send(self, commands):
        return self.visit(commands) if self.row.reconnects else self.store.send(self.client, commands)

    def visit(self, commands):
        client = self.store.connect()
        reply = self.store.send(client, commands)
        self.store.close(client)
        return reply

    def run_unit(self):
        for batch in self.row.batches(self.done, self.unit):
            self.send(batch)
        self.done += self.unit

    def counts_after(self, units):
        store, row = self.store, self.row
        while self.done - self.warm_count < (units - 1) * self.unit:
            self.run_unit()
        logged, sent = self.logged_bytes(), store.sent_bytes
        # A compaction does the work of many units at once. It waits, so the commands meet all dead records.
        with store.without_compactions():
            passed = count_passed(self.run_unit)
        work = passed, self.logged_bytes() - logged, store.sent_bytes - sent
        store.reclaim()
        assert not row.size or self.visit(row.commands(row.size, 0)) == row.live
        stats = [engine.stats() for engine in store.engines]
        gc.collect()
        return Counts(*[round(count / self.unit, 1) for count in work],
                      sum(one["entries"] + one["range_deletes"] for one in stats),
                      sum(one["table_bytes"] for one in stats), sys.getallocatedblocks())

    def logged_bytes(self):
        return sum(engine.written_position for engine in self.store.engines)


def misses(store, row, has_node_down, unit=None):
    """Return {name of a count: (young, old)} of those that have grown too much."""
    history = History(store, row, unit)
    young, old = history.counts_after(1), history.counts_after(OLD_UNITS)
    operations, nodes = (OLD_UNITS - 1) * history.unit, len(store.engines)
    held_bytes = has_node_down * row.held_bytes * operations
    limits = Counts(
        # A young collection may be read from memory alone, and an old one once from its records.
        passed_records=RATIO_MAX * young.passed_records + PASSED_RECORDS / history.unit,
        logged_bytes=RATIO_MAX * young.logged_bytes + BACKGROUND_BYTES / history.unit,
        sent_bytes=RATIO_MAX * young.sent_bytes + BACKGROUND_BYTES / history.unit,
        stored_records=RATIO_MAX * young.stored_records + nodes * held_bytes / RECORD_BYTES_MIN,
        stored_bytes=RATIO_MAX * young.stored_bytes + nodes * (held_bytes + TABLE_BYTES),
        objects=young.objects + OBJECTS * nodes)
    return {name: (before, after) for name, before, after, limit in zip(Counts._fields, young, old, limits)
            if after > limit}
