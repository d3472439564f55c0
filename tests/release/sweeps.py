"""The seeded programs, with seeds that no test has. Only run.py runs this file, and chooses the seeds.

A failure prints the command that repeats it.
"""

import os
import subprocess
import sys

import pytest

from tests.release.journal import FOLDER_VARIABLE, Journal
from tests.release.plan import simulator_runs

SETTINGS = Journal(os.environ[FOLDER_VARIABLE]).settings()
FIRST, MINUTES = SETTINGS["first_seed"], SETTINGS["minutes"]
REPLAY = "  replay: "                      # before the command that the simulator prints for a failed seed

pytestmark = pytest.mark.timeout(3600 + 120 * MINUTES)


def run(*words, **variables):
    """A pytest that is started here keeps this worker's ports, but writes no results."""
    done = subprocess.run([sys.executable, "-m", *map(str, words)], env=os.environ | variables, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    print(done.stdout)
    command = " ".join([*map("=".join, variables.items()), "python -m", *map(str, words)])
    replays = [line.partition(REPLAY)[2] for line in done.stdout.splitlines() if REPLAY in line]
    assert done.returncode == 0, "; ".join(replays) or command


@pytest.mark.long                          # which puts it among the SIMULATIONS of run.py
@pytest.mark.timeout(14400)
@pytest.mark.parametrize(("scenario", "first", "count"), simulator_runs(FIRST, SETTINGS["seeds"]))
def test_simulator(scenario, first, count):
    chosen = ("--scenario", scenario) if scenario else ()
    run("tests.sim", "--seed", first, "--seeds", count, "--processes", 1, "--markers", *chosen)


def test_properties():
    run("pytest", "--hypothesis-profile", "explore", "--hypothesis-seed", FIRST, "tests/property")


def test_fuzzers():
    run("pytest", "tests/fuzz", FUZZ_SEED=str(FIRST), FUZZ_SECONDS=str(10 * MINUTES))


def test_differential():
    run("tests.e2e.differential", "--seed", FIRST, "--minutes", MINUTES)


@pytest.mark.parametrize("seed", [FIRST, FIRST + 1])
def test_soak(seed):
    """Even seeds run with strict quorums, and odd ones with sloppy quorums."""
    run("tests.soak", "--seed", seed, "--minutes", MINUTES)


def test_soak_of_five_nodes():
    run("tests.soak", "--seed", FIRST, "--minutes", MINUTES, "--nodes", 5)
