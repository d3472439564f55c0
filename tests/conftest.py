"""What holds for all tests.

`make test` runs them side by side (pytest-xdist): real processes wait most of the time while simulations
compute, so the two take turns. Tests of one file that starts processes stay together, since they share these;
what takes longest begins, so that no worker is left alone with it at the end.
"""

import gc
import os
import shutil
import sys
import tempfile
from operator import itemgetter
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

# Hundreds of processes start here. Each would compile all modules anew where nothing may be kept.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False

TESTS = Path(__file__).parent
# Their thousands of small stores would wait for the disk most of the time. The tests of the engine use one,
# and those of real processes.
IN_MEMORY = ("cluster", "resp_kv")
MEMORY, MEMORY_BYTES_MIN = Path("/dev/shm"), 1 << 30
LONGEST_FIRST = ("e2e", "sim", "property", "fuzz")

# How long an example takes says more about a busy machine than about the code.
settings.register_profile("any machine", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("any machine")


def folder_of(item):
    return item.path.relative_to(TESTS).parts[0]


def pytest_collection_modifyitems(items):
    for item in items:
        if folder_of(item) == "e2e":
            item.add_marker(pytest.mark.xdist_group(item.path.stem))
    by_folder = {}
    for item in items:
        by_folder.setdefault(folder_of(item), []).append(item)
    begin = [in_turns(by_folder.pop(folder, [])) for folder in LONGEST_FIRST]
    first = [item for _, item in sorted([pair for pairs in begin for pair in pairs], key=itemgetter(0))]
    items[:] = first + [item for some in by_folder.values() for item in some]


def pytest_collection_finish():
    """Each full collection of garbage would walk through thousands of tests and all that they import."""
    gc.freeze()
    gc.set_threshold(20_000, 5, 5)


def in_turns(items):
    """[(place, item), ...]: spread evenly from 0 to 1; tests of one file have one place."""
    files = {path: place for place, path in enumerate(dict.fromkeys(item.path for item in items))}
    if len(files) > 1:
        return [(files[item.path] / len(files), item) for item in items]
    return [(place / len(items), item) for place, item in enumerate(items)]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    item.has_failed = getattr(item, "has_failed", False) or report.failed
    return report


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
