"""What holds for all tests.

`make test` runs them side by side (pytest-xdist): real processes wait most of the time while simulations
compute, so the two take turns. Tests of one file stay together, since they share their servers;
what takes longest ends early, so that no worker is left alone with it at the end.
"""

import gc
import os
import random
import shutil
import signal
import sys
import tempfile
from collections import Counter
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from tests import levels
from tests.invariants import no_broken_invariant
from tests.shared_bytes import check_shared_bytes

# Hundreds of processes start here. Each would compile all modules anew where nothing may be kept.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False
# Many tests begin with a cluster of one node, of this release or of an earlier one that lacks --new-cluster.
os.environ["RESP_KV_NEW_CLUSTER"] = "yes"
# A shell's background job ignores SIGINT, and so would the processes that tests interrupt.
if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

TESTS = Path(__file__).parent
# Their thousands of small stores would wait for the disk most of the time. The tests of the engine use one,
# and those of real processes.
IN_MEMORY = ("cluster", "resp_kv", "property", "fuzz")
MEMORY, MEMORY_BYTES_MIN = Path("/dev/shm"), 1 << 30
SEARCH_SECONDS = 1800              # for a test whose recorded seed has lost its case (sim/search.py)
ONE_BY_ONE = ("sim", "soak", "release", "upgrade")
# The share of the run over which the tests of a folder are spread, if not all of it.
SPREAD = {"soak": 0.5, "tidy": 0.5, "e2e": 0.75, "property": 0.9, "fuzz": 0.9, "sim": 0.9}
# Files that take minutes, and would begin late by their names, with the share of the run at which they begin.
EARLIER = {"tests/e2e/tools/test_table.py": 0.3}

# How long an example takes says more about a busy machine than about the code. Every run has the same
# examples; `--hypothesis-profile explore` draws new ones.
settings.register_profile("explore", deadline=None, suppress_health_check=[HealthCheck.too_slow],
                          derandomize=False)
settings.register_profile("repeat", settings.get_profile("explore"), derandomize=True, database=None)
settings.load_profile("repeat")


def folder_of(item):
    return item.path.parts[len(TESTS.parts)]


def group_of(item):
    """What one worker runs in a row."""
    return item.nodeid if folder_of(item) in ONE_BY_ONE else item.nodeid.partition("::")[0]


def pytest_addoption(parser):
    parser.addoption("--level", choices=levels.LEVELS, help="run one level of tests/levels.py")
    parser.addoption("--refresh-seeds", action="store_true",
                     help="run only the tests that search for a seed, and record what they find")


def pytest_configure(config):
    config.pluginmanager.register(levels.Sampling())
    if config.option.level:
        config.option.markexpr = "" if config.option.markexpr == "not long" else config.option.markexpr


def pytest_ignore_collect(collection_path, config):
    return (config.option.level == "quick" and levels.has_no_quick_test(collection_path)) or None


def pytest_collection():
    """Nearly all that is made now stays."""
    gc.disable()


def extend_timeout(item, seconds):
    """A simulation at idle priority waits for the other tests, so --timeout also lengthens its own limit."""
    own = item.get_closest_marker("timeout")
    if own is not None and own.args[0] < seconds:
        item.add_marker(pytest.mark.timeout(seconds), append=False)


def pytest_collection_modifyitems(config, items):
    searching = [item for item in items if folder_of(item) == "sim" and "search" in item.fixturenames]
    for item in searching:
        item.add_marker(pytest.mark.timeout(SEARCH_SECONDS))
    for item in items:
        if folder_of(item) == "sim":
            extend_timeout(item, config.option.timeout or 0)
    if config.option.refresh_seeds:
        items[:] = searching
    if config.option.level:
        if missing := levels.missing_entries(items):
            raise pytest.UsageError(f"tests/levels.py names tests that are gone or long: {missing}")
        items[:] = [item for item in items if levels.level_of(item) == config.option.level]
    folders = {}
    for item in items:
        folders.setdefault(folder_of(item), {})[group_of(item)] = None
        if folder_of(item) not in ONE_BY_ONE:
            item.add_marker(pytest.mark.xdist_group(group_of(item)))
    places = {group: SPREAD.get(folder, 1) * number / len(groups)
              for folder, groups in folders.items() for number, group in enumerate(groups)} | EARLIER
    items.sort(key=lambda item: (places[group_of(item)], folder_of(item)))


def pytest_collection_finish():
    """Each full collection of garbage would walk through thousands of tests and all that they import."""
    gc.freeze()
    gc.set_threshold(20_000, 5, 5)
    gc.enable()


def pytest_runtest_setup(item):
    """SPOP, RANDOMKEY and their kin draw the same in every run."""
    random.seed(item.originalname)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    item.has_failed = getattr(item, "has_failed", False) or report.failed
    return report


def pytest_terminal_summary(terminalreporter):
    """A line for each reason, where pytest would print one for each place."""
    stats = terminalreporter.stats
    reasons = Counter([
        *[("skipped", report.longrepr[2].removeprefix("Skipped: ")) for report in stats.get("skipped", [])],
        *[("expected to fail", report.wasxfail) for report in stats.get("xfailed", [])]])
    for (outcome, reason), count in sorted(reasons.items()):
        terminalreporter.write_line(f"{count:4} {outcome}: {reason}")


def is_in_memory(item):
    return folder_of(item) in IN_MEMORY and MEMORY.is_dir() and (
        shutil.disk_usage(MEMORY).free > MEMORY_BYTES_MIN)


@pytest.fixture
def tmp_path(request, tmp_path_factory):
    """A folder of the test's own, gone with it unless it fails: pytest's keeps thousands, with links to the
    latest."""
    place = MEMORY if is_in_memory(request.node) else tmp_path_factory.getbasetemp()
    folder = tempfile.mkdtemp(prefix="resp-kv-", dir=place)
    yield Path(folder)
    if not request.node.has_failed:
        shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture(autouse=True)
def broken_invariants():
    with no_broken_invariant() as broken:
        yield broken


@pytest.fixture(autouse=True)
def intact_shared_bytes():
    yield
    check_shared_bytes()


@pytest.fixture(autouse=True, scope="module")
def temporary_folders(request, tmp_path_factory):
    """Those that the examples of Hypothesis make for themselves lie where `tmp_path` does."""
    tmp_path_factory.getbasetemp()                 # is chosen at its first use, and belongs on the disk
    with pytest.MonkeyPatch.context() as patch:
        if is_in_memory(request.node):
            patch.setattr(tempfile, "tempdir", str(MEMORY))
        yield
