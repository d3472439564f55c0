"""Whatever a write command has stored comes back, by every way that data leaves and enters a server.

    writes, drawing   every write command of the table, on small and on large values
    thresholds        values on both sides of each limit of the stored form
    history           the order of writes and backups
    observing         reads and compares the data
    deployment        the processes

`-m long` runs more seeds, with all of the largest values. In CI, test_types.py takes a cluster through
imports and DUMP. To repeat a seed, or to run the servers and tools of another built clone:

    ROUND_TRIPS_SEED=7 pytest tests/e2e/round_trips -k standalone
    ROUND_TRIPS_BUILD=../older pytest tests/e2e/round_trips
"""

import os
import shutil

import pytest

from tests.e2e.round_trips.deployment import KINDS, Deployment
from tests.e2e.round_trips.history import History
from tests.e2e.round_trips.observing import (
    LIBRARIES,
    ask,
    ask_all,
    assert_same,
    lost_by_dump,
    lost_by_import,
)
from tests.e2e.round_trips.thresholds import TYPE_NAMES
from tests.e2e.round_trips.writes import WRITES
from tests.e2e.server import Node

CI_SEED = 1                                # it has fewer of the largest values
SEED = int(os.environ.get("ROUND_TRIPS_SEED", CI_SEED))


def in_ci_on(*kinds):
    """Run a test with each seed on each kind of deployment. CI has these kinds, and one seed."""
    return pytest.mark.parametrize("history", [
        pytest.param((kind, seed), id=f"{kind}-seed{seed}",
                     marks=[pytest.mark.long] * (seed != SEED or (seed == CI_SEED and kind not in kinds)))
        for seed in range(SEED, SEED + 4) for kind in KINDS], indirect=True, scope="module")


@pytest.fixture(scope="module")
def history(request, tmp_path_factory):
    kind, seed = request.param
    folder, failed = tmp_path_factory.mktemp(kind), request.session.testsfailed
    with Deployment(kind, folder) as deployment:
        with Node(tmp_path_factory.mktemp("spare")) as spare:
            written = History(deployment, seed, spare.port, is_brief=seed == CI_SEED)
        yield written
    if request.session.testsfailed == failed:
        shutil.rmtree(folder)


@pytest.fixture
def deployment(history):
    return history.deployment


@in_ci_on("node", "cluster")
def test_every_write_command_has_changed_data(history):
    assert history.writer.effective == {row.name for row in WRITES} - history.writer.excused.keys()
    assert history.writer.excused.keys() <= {row.name for row in WRITES}
    assert {held.type for held in history.expected.values()} == {"libraries", *TYPE_NAMES}
    assert history.expected != history.expected_at_time


def check_restart(history, deployment, end):
    deployment.run_on("original")
    end()
    deployment.run_on("original")
    assert_same(deployment.snapshot(), history.expected)


@in_ci_on("node", "cluster")
def test_kill(history, deployment):
    check_restart(history, deployment, deployment.kill)


@in_ci_on("node")
def test_stop(history, deployment):
    check_restart(history, deployment, deployment.stop)


@in_ci_on("node")
def test_restore_into_folders(history, deployment):
    deployment.run_restored("latest", history.backups)
    assert_same(deployment.snapshot(), history.expected)


@in_ci_on("node", "cluster")
def test_restore_to_a_time(history, deployment):
    deployment.run_restored("earlier", history.backups, "--time", history.time)
    assert_same(deployment.snapshot(), history.expected_at_time)


@in_ci_on("node")
def test_restore_into_running_servers(history, deployment):
    deployment.run_empty()
    deployment.tool("restore", history.backups, "--to", deployment.url)
    assert_same(deployment.snapshot(), history.expected, lost_by_import)


@in_ci_on("node")
@pytest.mark.parametrize("file", ["exported", pytest.param("synced", marks=pytest.mark.long)])
def test_import(history, deployment, file):
    deployment.run_empty()
    deployment.tool("import", getattr(history, file), "--to", deployment.url)
    assert_same(deployment.snapshot(), history.expected, lost_by_import)


@in_ci_on("node")
def test_dump_and_restore(history, deployment):
    deployment.run_empty()
    link = deployment.link()
    for (database, key), payload in history.payloads.items():
        if (database, key) == LIBRARIES:
            ask(link, "FUNCTION", "RESTORE", payload)
        else:
            deadline_ms = max(history.expected[database, key].deadline_ms, 0)
            ask_all(link, [("SELECT", database), ("RESTORE", key, deadline_ms, payload, "ABSTTL")])
    assert_same(deployment.snapshot(), history.expected, lost_by_dump)
