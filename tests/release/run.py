"""`make test-release`: all tests that are marked `long`, and sweeps of new seeds.

A run may be interrupted at any time. The same command goes on with what has not passed, as long as the code
is the same. After a change to the code it begins anew, with other seeds.
"""

import argparse
import hashlib
import os
import random
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.release.journal import FOLDER_VARIABLE, Journal
from tests.release.table import table_of

ROOT = Path(__file__).parents[2]
# The long tests mostly wait for real processes, and the sweeps compute. Side by side, the sweeps would starve
# the nodes, so they come afterwards.
# Each failover scenario keeps two cores busy with nodes at their default time-outs.
FAILOVER, PAIRS_OF_CORES = "tests/e2e/failover", (len(os.sched_getaffinity(0)) + 1) // 2
STAGES = {"long tests": ("--level", "release", "tests", "--ignore", "tests/sim", "--ignore", FAILOVER),
          "failover scenarios": ("--level", "release", FAILOVER, "-n", str(PAIRS_OF_CORES)),
          "sweeps": ("tests/release/sweeps.py",)}
# The simulator has a clock of its own, so it can do with the CPU time that those stages leave idle.
SIMULATIONS = ("--level", "release", "tests/release/sweeps.py", "tests/sim", "--timeout", "14400")
# This comes first: on a new machine, a test that had to build an old release would run out of time.
PREPARATION = ("-m", "tests.upgrade.releases")
COMPLETED = (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.NO_TESTS_COLLECTED)
SEED_MIN = 100_000_000                     # above those that tests name


def parser():
    made = argparse.ArgumentParser(prog="python -m tests.release", description=__doc__)
    made.add_argument("--seeds", type=int, default=5000, help="of the simulator")
    made.add_argument("--minutes", type=float, default=5, help="of each sweep with real processes")
    made.add_argument("--workers", type=int, default=len(os.sched_getaffinity(0)))
    made.add_argument("--folder", type=Path, default=ROOT / "build/test-release", help="for results and log")
    what = made.add_mutually_exclusive_group()
    what.add_argument("--anew", action="store_true", help="forget the results, also if the code is the same")
    what.add_argument("--keep", action="store_true", help="keep the results, also if the code has changed")
    what.add_argument("--table", action="store_true", help="print the results so far, and run nothing")
    return made


def main():
    options = parser().parse_args()
    journal, code = Journal(options.folder.absolute() / "journal"), code_under_test()
    if options.table and journal.settings() is None:
        return f"no run has begun in {options.folder}"
    is_complete = options.table or run(journal, code, options)
    settings, results = journal.settings(), list(journal.results().values())
    print(table_of(results))
    print(f"code {settings['code']}, {settings['seeds']} new seeds from {settings['first_seed']} on")
    if settings["code"] != code:
        print(f"the code is now {code}, so these results do not all hold for it")
    return int(not is_complete or any(result.outcome in ("failed", "waiting") for result in results))


def run(journal, code, options):
    """Return whether pytest has come to the end of each stage."""
    wanted = {"code": code, "seeds": options.seeds, "minutes": options.minutes}
    found = journal.settings()
    if found is None or options.anew or not (options.keep or wanted.items() <= found.items()):
        journal.begin(wanted | {"first_seed": random.randrange(SEED_MIN, 10 * SEED_MIN)})
    print("building the old releases", file=sys.stderr, flush=True)
    if subprocess.run([sys.executable, *PREPARATION], cwd=ROOT, stdout=subprocess.DEVNULL).returncode:
        return False
    simulations = start_stage(journal, "simulations", SIMULATIONS, options.workers, lower_priority)
    if all(has_ended(journal, name, start_stage(journal, name, arguments, options.workers))
           for name, arguments in STAGES.items()):
        return has_ended(journal, "simulations", simulations)
    simulations.send_signal(signal.SIGINT)
    simulations.wait()
    return False


def lower_priority():
    try:
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    except OSError:
        os.nice(19)


def log_of(journal, stage):
    return journal.folder / f"{stage.replace(' ', '-')}.log"


def start_stage(journal, stage, arguments, workers, prepare=None):
    """Return the process of a pytest with these arguments. That process calls `prepare()` first."""
    print(f"running the {stage}; pytest prints into {log_of(journal, stage)}", file=sys.stderr, flush=True)
    command = [sys.executable, "-m", "pytest", "-vv", "-p", "tests.release.journal", "-n", str(workers),
               "--dist", "loadgroup", "--no-loadscope-reorder", "--max-worker-restart", "0", *arguments]
    with log_of(journal, stage).open("a") as output:
        return subprocess.Popen(command, cwd=ROOT, stdout=output, stderr=output, preexec_fn=prepare,
                                env=os.environ | {FOLDER_VARIABLE: str(journal.folder)})


def has_ended(journal, stage, process):
    """Wait for the pytest of a stage, and return whether it has come to the end of its tests."""
    try:
        if process.wait() in COMPLETED:
            return True
    except KeyboardInterrupt:              # pytest has got it too, and stops its servers
        process.wait()
    print(f"the {stage} did not end: see {log_of(journal, stage)}. The same command goes on from here",
          file=sys.stderr)
    return False


def code_under_test():
    """Return the commit, and a digest of what is not committed."""
    def git(*words):
        return subprocess.run(["git", *words], cwd=ROOT, capture_output=True).stdout

    untracked = git("ls-files", "-z", "--others", "--exclude-standard").split(b"\0")[:-1]
    paths = [ROOT / os.fsdecode(name) for name in untracked]
    changes = git("diff", "--binary", "HEAD")
    changes += b"".join(path.read_bytes() for path in paths if path.is_file())
    commit = git("rev-parse", "--short=8", "HEAD").decode().strip() or "without git"
    return f"{commit} with changes {hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit
