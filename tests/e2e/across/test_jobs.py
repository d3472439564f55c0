"""Unchanged job queues in database 0, without hash tags, while a node is killed.

Producers are at the first node and workers at the second. No connection breaks, so each library must run each
job once. The nodes tell an unknown outcome as an error, which the recorders would show.
"""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from tests.e2e.across.recorder import Recorder
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.test_node_clients import FOLDER, node_js

__all__ = ["node_js"]
pytestmark = [pytest.mark.slow, pytest.mark.skipif(
    not (FOLDER / "node_modules/bee-queue").is_dir(),
    reason="the queues for Node.js are not installed (npm install --prefix tests/e2e/node)")]

OF_PYTHON = ("dramatiq", "channels", "celery", "rq")
LIBRARIES = ("bee-queue", "bull", "bullmq", *OF_PYTHON)    # the quick ones are stopped first, to save CPU
WAIT_S = 240


@pytest.fixture(scope="module", params=[3, 5], ids=["three nodes", "five nodes"])
def shared_cluster(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("cluster")
    with Cluster(folder, *PATIENT, *FEW_PARTITIONS, nodes=request.param) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster):
    shared_cluster.mend()
    shared_cluster.flush()
    return shared_cluster


class Application:
    """A running program of jobs/ or node/jobs.mjs. jobs/journal.py describes them."""

    def __init__(self, library, folder):
        self.library, self.process = library, None
        self.journal, self.output = folder / f"{library}.jobs", folder / f"{library}.log"
        self.stop = folder / f"{library}.stop"

    @contextmanager
    def running(self, node_js, ports, batch):
        command = ([sys.executable, f"{self.library}_jobs.py"] if self.library in OF_PYTHON
                   else [node_js, FOLDER / "jobs.mjs", self.library])
        settings = {"PRODUCER_PORT": ports[0], "WORKER_PORT": ports[1], "BATCH": batch,
                    "JOURNAL": self.journal, "STOP": self.stop}
        self.journal.touch()
        with self.output.open("w") as output, subprocess.Popen(
                command, cwd=Path(__file__).with_name("jobs"), stdout=output, stderr=output,
                env=os.environ | {name: str(value) for name, value in settings.items()},
                start_new_session=True) as self.process:
            try:
                yield self
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(self.process.pid, signal.SIGKILL)

    def noted(self, event):
        lines = self.journal.read_text().split("\n")[:-1]
        return sorted(int(line.split()[1]) for line in lines if line.startswith(event))

    def wait_for(self, count):
        deadline = time.monotonic() + WAIT_S
        while len(self.noted("done")) < count:
            assert self.process.poll() is None and time.monotonic() < deadline, self.story()
            time.sleep(0.05)

    def finish(self):
        self.stop.touch()
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(WAIT_S)
        assert self.process.returncode == 0, self.story()
        assert self.noted("ran") == self.noted("done"), self.story()

    def story(self):
        return (f"{self.library} has run {len(self.noted('ran'))} jobs, and got {len(self.noted('done'))} "
                f"results:\n{self.output.read_text()[-3000:]}")


def run_through_a_kill(cluster, node_js, folder, libraries, batch, batches):
    """Each library does so many batches before the kill, and begins and ends as many after it."""
    with ExitStack() as stack:
        recorders = [stack.enter_context(Recorder(node)) for node in cluster.nodes[:2]]
        stack.callback(check_replies, recorders)
        applications = [stack.enter_context(Application(library, folder).running(
            node_js, [recorder.port for recorder in recorders], batch)) for library in libraries]
        for application in applications:
            application.wait_for(batch * batches)
        cluster.kill(-1)
        counts = [len(application.noted("done")) for application in applications]
        for application, count in zip(applications, counts):
            application.wait_for(count + batch * (batches + 1))
            application.stop.touch()
        for application in applications:
            application.finish()


def check_replies(recorders):
    assert [error for recorder in recorders for error in recorder.errors()] == []


def test_all_libraries_side_by_side(cluster, node_js, tmp_path):
    run_through_a_kill(cluster, node_js, tmp_path, LIBRARIES, batch=3, batches=1)
    assert all(client.info("cluster")["cross_slot_recordings"] for client in cluster.clients()[:2])


@pytest.mark.long
@pytest.mark.parametrize("library", LIBRARIES)
def test_many_jobs_of_one_library(cluster, node_js, tmp_path, library):
    run_through_a_kill(cluster, node_js, tmp_path, [library], batch=25, batches=2)


@pytest.mark.long
def test_a_hot_queue_starves_no_worker(cluster, node_js):
    """Each worker must get a quarter of an even share, in both halves of the queue."""
    count = 600
    done = subprocess.run([node_js, "hot_queue.mjs", str(count), *[str(node.port) for node in cluster.nodes]],
                          cwd=FOLDER, capture_output=True, text=True, timeout=WAIT_S)
    assert done.returncode == 0, done.stderr
    ran = json.loads(done.stdout)
    print("jobs of each worker:", [len(numbers) for numbers in ran])       # shown with -s
    assert sorted(number for numbers in ran for number in numbers) == list(range(count))
    for half in range(count // 2), range(count // 2, count):
        shares = [sum(number in half for number in numbers) for numbers in ran]
        assert min(shares) >= len(half) / len(cluster) / 4, shares
