"""The aging benchmark measures real nodes, and fails where they grow."""

import sys

import pytest

from benchmarks.aging.__main__ import main
from benchmarks.aging.measure import compare_bytes
from benchmarks.aging.rows import ROWS, Row


@pytest.mark.parametrize("old, held_bytes, verdict", [
    (1200, 0, "ok"), (1201, 0, "MISS"), (2000, 1000, "held"), (2001, 1000, "MISS")])
def test_only_what_an_absent_node_holds_may_exceed_the_ratio(old, held_bytes, verdict):
    assert compare_bytes("strings", "disk, KB", [1000, old], 10, held_bytes).verdict == verdict


@pytest.mark.slow
def test_a_load_whose_data_grows_fails(monkeypatch, capsys):
    monkeypatch.setitem(ROWS, "growing", Row("growing", 1, "SET k<new> <value>"))
    monkeypatch.setattr(sys, "argv", ["aging", "--only", "growing", "--setups", "one", "--unit", "50"])
    assert main() == 1
    [disk] = [line for line in capsys.readouterr().out.splitlines() if "disk" in line]
    assert disk.endswith("MISS |")
