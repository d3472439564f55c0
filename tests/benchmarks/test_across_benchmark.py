"""The benchmark of transactions across slots runs each of its tables to the end."""

import pytest

from benchmarks.across.__main__ import report
from benchmarks.across.measure import Settings
from benchmarks.families.generator import Generator


@pytest.mark.long
def test_each_table_has_its_goals(tmp_path):
    settings = Settings(Generator(tmp_path), rounds=1, seconds=0.05)
    lines = report("3 keys, 50|large|shared|kill", settings)
    assert [line.split("|")[1].strip() for line in lines if "at most" in line] == [
        *(f"{kind}, 3 keys, 50 clients" for kind in ("SET", "SET new", "mixed", "GET")),
        "ratio", "peak memory, MB", "spread", "whole", "kill 1"]
