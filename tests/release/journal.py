"""What a run of `make test-release` has found so far, kept on disk so that the run can be resumed.

    run.json        the code that is tested, and the first new seed
    results.jsonl   a line for each test as soon as it has ended; a later line replaces an earlier one

This module is also the pytest plugin that writes the results, and leaves out what has passed.
"""

import json
import os
import shutil
from pathlib import Path
from typing import NamedTuple

import pytest

FOLDER_VARIABLE = "RELEASE_JOURNAL"
SETTLED = ("passed", "xfailed")            # the others run again when the run is resumed


class Result(NamedTuple):
    test: str
    outcome: str                           # passed, failed, xfailed, skipped, or waiting before it has run
    seconds: float = 0.0
    reason: str = ""


class Journal:
    def __init__(self, folder):
        self.folder = Path(folder)

    def settings(self):
        """Return what `begin` was given, or None if no run has begun."""
        try:
            return json.loads((self.folder / "run.json").read_text())
        except (OSError, ValueError):
            return None

    def begin(self, settings):
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        (self.folder / "run.json").write_text(json.dumps(settings))

    def add(self, *results):
        """Each line begins with its line feed, so one that an interruption has cut harms no other."""
        with (self.folder / "results.jsonl").open("a") as file:
            file.write("".join(f"\n{json.dumps(result)}" for result in results))

    def results(self):
        """Return the latest Result of each test, by its name."""
        found, path = {}, self.folder / "results.jsonl"
        for line in path.read_text().splitlines() if path.exists() else []:
            try:
                result = Result(*json.loads(line))
            except ValueError:
                continue
            found[result.test] = result
        return found


def name_of(nodeid):
    """xdist appends the group to the name of a test. That group is its file (conftest.py)."""
    return nodeid.removesuffix(f"@{nodeid.partition('::')[0]}")


def outcome_of(reports):
    """Return (outcome, reason) of a test, given the reports of its phases."""
    if failed := [report for report in reports if report.failed]:
        crash = getattr(failed[0].longrepr, "reprcrash", None)
        return "failed", str(crash.message if crash else failed[0].longrepr).partition("\n")[0]
    for report in reports:
        if report.skipped and hasattr(report, "wasxfail"):
            return "xfailed", report.wasxfail
        if report.skipped:
            return "skipped", report.longrepr[2].removeprefix("Skipped: ")
    return "passed", ""


class Recorder:
    def __init__(self, journal, worker):
        """`worker` is the name that xdist has given this process, or None if it is not a worker."""
        self.journal, self.worker, self.reports = journal, worker, {}

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items):
        known = self.journal.results()
        names = {item: name_of(item.nodeid) for item in items}
        items[:] = [item for item, name in names.items()
                    if name not in known or known[name].outcome not in SETTLED]
        if self.worker in (None, "gw0"):
            self.journal.add(*[Result(name, "waiting") for name in names.values() if name not in known])

    def pytest_runtest_logreport(self, report):
        if self.worker is not None:
            return
        self.reports.setdefault(report.nodeid, []).append(report)
        if report.when not in ("setup", "call"):           # the teardown, or the crash of a worker
            reports = self.reports.pop(report.nodeid)
            outcome, reason = outcome_of(reports)
            self.journal.add(Result(name_of(report.nodeid), outcome, sum(each.duration for each in reports),
                                    reason))


def pytest_configure(config):
    worker = getattr(config, "workerinput", {}).get("workerid")
    config.pluginmanager.register(Recorder(Journal(os.environ[FOLDER_VARIABLE]), worker))
