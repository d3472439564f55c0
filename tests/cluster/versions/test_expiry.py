"""The compiler refuses to take an Expiry for a number."""

import re
import subprocess
import sys

import pytest

from tests.e2e.server import ROOT

START = ["from cluster.versions.expiry cimport has_passed", "from cluster.versions.row cimport Row",
         "cdef Row row", "cdef unsigned long now_ms = 1", "print(has_passed(row.expiry, now_ms))"]
MISTAKES = ["now_ms = row.expiry", "row.expiry = now_ms", "print(row.expiry <= now_ms)",
            "print(row.expiry - now_ms)", "print(row.expiry)", "print(1 if row.expiry else 0)"]


@pytest.mark.slow
def test_each_mistake_is_an_error(tmp_path):
    source = tmp_path / "reader.pyx"
    source.write_text("\n".join(START + MISTAKES))
    errors = subprocess.run([sys.executable, "-m", "cython", "-3", "-I", ROOT, source], capture_output=True,
                            text=True, check=False).stderr
    lines = {int(number) - len(START) - 1 for number in re.findall(r"reader\.pyx:(\d+):", errors)}
    assert lines == set(range(len(MISTAKES))), errors
