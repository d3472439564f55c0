"""The benchmark of frames counts what real nodes send."""

import pytest

from benchmarks.nodes import rows
from benchmarks.nodes.__main__ import THIS_TREE
from benchmarks.nodes.measure import measure


@pytest.mark.long
def test_each_row_counts_the_frames_of_its_command(monkeypatch):
    monkeypatch.setattr(rows, "WARM_S", 0.1)
    kinds = {row.name: row.kinds for row in measure(THIS_TREE, 4, 100, 1)}
    assert len(kinds) == 8 and all(kinds.values())
    assert "W" in kinds["SET"] and "X" in kinds["INCR"] and "W" not in kinds["background, a second"]
