"""The short form of `make bench NAME=aging`: with constant live data, no count follows the history."""

import gc

import pytest

from benchmarks.aging.rows import ROWS, SETUPS, Row, can_run
from cluster.paging import inventory
from resp_kv.node import equivalent_dots
from resp_kv.shell.counting import sparse_ranges
from resp_kv.shell.storage import field_purger, store
from tests.sim.aging.counting import misses
from tests.sim.aging.stores import opened

# A cluster costs ten times as much as one node, so CI takes each type once or twice.
IN_CI = {
    "one": ROWS,
    "spread": ("strings-deleted", "counters", "set-small", "sets-deleted", "consumers-small", "channels"),
    "whole": ("hashes-with-ttls", "zset-large", "scripts"),
    "spread-down": ("sessions", "list-large", "connections"),
    "whole-down": ("keys-scanned", "flushes", "hash-large", "fields-small", "set-refilled", "json-large"),
}
# Every few units, a replica reads a segment with its recent dead items. Here that falls into the tenth.
LISTING_CASES = {("spread", "zset-small"), ("whole", "zset-small"), ("whole", "consumers-large")}
# On a cluster, a large collection gets an inventory once it has more dead items than live ones. Each write
# then logs a fixed amount more, which exceeds a fifth in these rows. So they warm up beyond that point.
INVENTORY_ROWS = ("set-large", "fields-large")
CASES = [pytest.param(setup, name, marks=() if name in IN_CI[setup] else pytest.mark.long)
         for setup in SETUPS for name, row in ROWS.items() if can_run(row, setup)]


@pytest.fixture
def misses_of(tmp_path, monkeypatch):
    def count(setup, row):
        unit = None
        if setup != "one" and row.name in INVENTORY_ROWS:
            monkeypatch.setattr(inventory, "DEAD_ALLOWED", 0)
            unit = row.live
        with opened(setup, tmp_path) as nodes:
            return misses(nodes, row, setup.endswith("down"), unit)

    monkeypatch.setattr(store, "COUNTED_AT_ONCE", 0)       # bounds that so short a history would not reach
    monkeypatch.setattr(equivalent_dots, "KEYS_MAX", 10)
    gc.freeze()                            # so that no garbage of earlier tests makes up for new objects
    yield count
    gc.unfreeze()


@pytest.mark.parametrize("setup, name", CASES)
def test_ten_units_of_history_cost_what_one_did(misses_of, setup, name):
    found = misses_of(setup, ROWS[name])
    if (setup, name) in LISTING_CASES and list(found) == ["passed_records"]:
        pytest.xfail(f"a segment is read again: {found}")
    assert found == {}


@pytest.mark.slow
@pytest.mark.parametrize("setup", ["one", "whole-down"])
def test_values_that_stay_are_noticed(misses_of, setup):
    assert "stored_bytes" in misses_of(setup, Row("growing", 1, "SET k<new> <value>"))


@pytest.mark.parametrize("module, threshold, name, count", [
    (sparse_ranges, "DEAD_MIN", "keys-scanned", "passed_records"),
    (field_purger, "CHECKED_MIN", "hashes-with-ttls", "objects")], ids=["records", "objects"])
def test_a_remedy_that_is_turned_off_is_noticed(misses_of, monkeypatch, module, threshold, name, count):
    monkeypatch.setattr(module, threshold, 1 << 30)
    assert list(misses_of("one", ROWS[name])) == [count]
