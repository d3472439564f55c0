"""Finding a run that has a test's case, since any change to the cluster gives a seed another history.

A search begins at the run that first_seeds.json records for its test, or else at the test's `first` seed. It
then takes turns between other timings of that seed, which keep its faults, and the following seeds.
`pytest tests/sim --refresh-seeds` records what the searches find, so that each takes one run again.

`options_of(seed)` returns the Options of a seed, or None to pass over it. A *case* is a function that runs
Options, and returns whether the run has met what the test is about: see `marks`, `calls` and `shows`.
"""

import fcntl
import json
import re
import time
import warnings
from contextlib import contextmanager
from dataclasses import replace
from itertools import count, islice
from pathlib import Path
from unittest.mock import patch

import pytest

from cluster.branches import COUNTS
from tests.sim.run import failure_of, outcome_of

FIRST_SEEDS = Path(__file__).with_name("first_seeds.json")         # test -> [seed, timing]
RUNS_MAX = 300


class Search:
    """The one search of a test, which gets it as the fixture `search`."""

    def __init__(self, test, is_refreshing=False, path=FIRST_SEEDS):
        self.test, self.is_refreshing, self.path = test, is_refreshing, path

    def reach(self, options_of, case, first=1):
        """Return the Options of a run that has the case, or fail the test."""
        seed, timing = self.recorded() or (first, 0)
        began = time.process_time()
        for runs, options in enumerate(islice(candidates(options_of, seed, timing), RUNS_MAX), 1):
            if case(options):
                if self.is_refreshing:
                    self.record(options)
                elif runs > 1:
                    warnings.warn(f"{runs} runs were needed, and {time.process_time() - began:.0f} s of CPU, "
                                  f"to find {[options.seed, options.timing]} for {self.test}: "
                                  "pytest tests/sim --refresh-seeds", stacklevel=2)
                return options
        pytest.fail(f"none of {RUNS_MAX} runs from seed {seed} on has the case of {self.test}")

    def catch(self, options_of, canary, what="", first=1):
        """Return the Options, without the canary, of a run whose failure with it matches the pattern `what`.
        A canary is a name or a `mock.patch`."""
        def is_caught(options):
            if isinstance(canary, str):
                failure = failure_of(replace(options, canary=canary))
            else:
                with canary:
                    failure = failure_of(options)
            return failure is not None and re.search(what, failure)

        return self.reach(options_of, is_caught, first)

    def catch_alone(self, options_of, canary, what="", first=1):
        """Catch a canary, and demand that the same run passes without it."""
        passed(self.catch(options_of, canary, what, first))

    def recorded(self):
        with self.path.open() as file:
            fcntl.flock(file, fcntl.LOCK_SH)
            return json.load(file).get(self.test)

    def record(self, options):
        with self.path.open("r+") as file:
            fcntl.flock(file, fcntl.LOCK_EX)               # tests run side by side
            runs = json.load(file) | {self.test: [options.seed, options.timing]}
            lines = [f"{json.dumps(test)}: {run}" for test, run in sorted(runs.items())]
            file.seek(0)
            file.write("{\n" + ",\n".join(lines) + "\n}\n")
            file.truncate()


def candidates(options_of, seed, first_timing):
    following = filter(None, map(options_of, range(seed + 1, seed + 100 * RUNS_MAX)))
    for timing, other in zip(count(first_timing), following):
        if options := options_of(seed):
            yield replace(options, timing=timing)
        yield other


# -- cases; each run of theirs has to pass the checkers ----------------------------------------------

def marks(branch):
    """The run reaches `reached(branch)` of cluster/branches.py."""
    def case(options):
        before = COUNTS[branch]
        passed(options)
        return COUNTS[branch] > before

    return case


def calls(owner, name, condition):
    """The run calls a Python function at a moment when `condition` holds of its arguments."""
    def case(options):
        original, held = getattr(owner, name), set()

        def watched(*args, **keywords):
            held.add(bool(condition(*args, **keywords)))
            return original(*args, **keywords)

        with patch.object(owner, name, watched):
            passed(options)
        return True in held

    return case


def shows(condition):
    """`condition` holds of the World after the run."""
    return lambda options: condition(passed(options))


@contextmanager
def reaching(branch):
    """Demand `reached(branch)` of a test that builds its case, and so needs no search."""
    before = COUNTS[branch]
    yield
    assert COUNTS[branch] > before, f"the test has lost its case: {branch}"


def passed(options):
    failure, world = outcome_of(options)
    assert failure is None, failure
    return world
