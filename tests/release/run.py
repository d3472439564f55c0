"""`make test-release`: all tests that are marked `long`, and then sweeps of new seeds.

A run may be interrupted at any time. The same command goes on with what has not passed, as long as the code
is the same. After a change to the code it begins anew, with other seeds.
"""

import argparse
import hashlib
import os
import random
import subprocess
import sys
from pathlib import Path

import pytest

from tests.release.journal import FOLDER_VARIABLE, Journal
from tests.release.table import table_of

ROOT = Path(__file__).parents[2]
# The long tests mostly wait for real processes, and the sweeps compute. Side by side, the sweeps would starve
# the nodes, so they come afterwards.
STAGES = {"long tests": ("--level", "release", "tests"), "sweeps": ("tests/release/sweeps.py",)}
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
    log = journal.folder / "pytest.log"
    for name, arguments in STAGES.items():
        print(f"running the {name}; pytest prints into {log}", file=sys.stderr, flush=True)
        if run_stage(journal, arguments, options.workers, log) not in COMPLETED:
            print(f"the {name} did not end: see {log}. The same command goes on from here", file=sys.stderr)
            return False
    return True


def run_stage(journal, arguments, workers, log):
    command = [sys.executable, "-m", "pytest", "-vv", "-p", "tests.release.journal", "-n", str(workers),
               "--dist", "loadgroup", "--no-loadscope-reorder", "--max-worker-restart", "0", *arguments]
    with log.open("a") as output:
        process = subprocess.Popen(command, cwd=ROOT, stdout=output, stderr=output,
                                   env=os.environ | {FOLDER_VARIABLE: str(journal.folder)})
    try:
        return process.wait()
    except KeyboardInterrupt:              # pytest has got it too, and stops its servers
        process.wait()
        return pytest.ExitCode.INTERRUPTED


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
