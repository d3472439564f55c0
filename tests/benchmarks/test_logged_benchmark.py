"""The benchmark of logged commands runs each of its loads without an error, and judges each goal."""

import subprocess
import sys

import pytest

from benchmarks.logged.loads import GOALS
from tests.benchmarks.test_sustained import ROOT, needs_compiler


@needs_compiler
@pytest.mark.long
def test_each_goal_is_judged():
    done = subprocess.run(
        [sys.executable, "-m", "benchmarks.logged", "--baseline", ROOT, "--rounds", "1", "--seconds", "0.05"],
        cwd=ROOT, capture_output=True, text=True)
    assert done.stderr == ""
    assert done.stdout.count("The goal is at most") == len(GOALS)
    assert all(f"| {row.load.name} |" in done.stdout for goal in GOALS for row in goal.rows)
