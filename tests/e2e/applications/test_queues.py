"""Job queues as their own documentation shows them: RQ and Celery, with workers of their own, which are at
another node of a cluster.
"""

import os
import signal
import subprocess
import sys
from datetime import timedelta
from pathlib import Path

import pytest
import redis

from tests.e2e.conftest import long_cases
from tests.e2e.server import eventually

FOLDER = Path(__file__).parent
WAIT_S, TASKS = 60, 30

pytestmark = pytest.mark.parametrize("doors", [*long_cases("one node", "three nodes"), "a node dies midway"],
                                     indirect=True)


@pytest.fixture
def jobs(doors, monkeypatch):
    """The module that the workers import, with the port of a node."""
    monkeypatch.setenv("RESP_KV_PORT", str(doors[0].port))
    monkeypatch.syspath_prepend(str(FOLDER))
    monkeypatch.delitem(sys.modules, "jobs", raising=False)
    import jobs

    yield jobs
    jobs.app.close()


@pytest.fixture
def restored_signals():
    """RQ's worker leaves its handlers behind. They would turn Ctrl-C into the failure of a later test."""
    before = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)}
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


@pytest.mark.usefixtures("restored_signals")
def test_rq(doors, jobs, monkeypatch):
    from rq import Queue, SimpleWorker

    # A worker that ends may wait once more for a message that its own unsubscribing has made impossible.
    run_in_thread = redis.client.PubSub.run_in_thread
    monkeypatch.setattr(redis.client.PubSub, "run_in_thread",
                        lambda pubsub, **options: run_in_thread(pubsub, **options | {"sleep_time": 0.2}))
    connection = redis.Redis(port=doors[1].port, db=1)
    queue = Queue(connection=redis.Redis(port=doors[0].port, db=1))
    first, failed = queue.enqueue(jobs.double, 2), queue.enqueue(jobs.fail)
    after = queue.enqueue(jobs.double, 3, depends_on=first)
    later = queue.enqueue_in(timedelta(seconds=60), jobs.double, 4)
    assert SimpleWorker([Queue(connection=connection)], connection=connection).work(burst=True, max_jobs=1)
    doors.midway()
    assert SimpleWorker([Queue(connection=connection)], connection=connection).work(burst=True)
    assert (first.return_value(), after.return_value()) == (4, 6)
    assert failed.is_failed and queue.failed_job_registry.count == 1
    assert later.get_status().value == "scheduled" and len(queue) == 0


@pytest.fixture
def celery_worker(doors, jobs):
    worker = subprocess.Popen(
        [sys.executable, "-m", "celery", "-A", "jobs", "worker", "-l", "warning", "-P", "threads", "-c", "2"],
        cwd=FOLDER, env=os.environ | {"PYTHONPATH": str(FOLDER), "RESP_KV_PORT": str(doors[1].port)},
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    eventually(lambda: jobs.app.control.ping(timeout=0.5))
    yield
    worker.terminate()
    worker.wait(WAIT_S)


def test_celery(doors, jobs, celery_worker):
    """The node that dies runs all commands, but neither side is connected to it, so no task is lost."""
    from celery import chain, chord

    assert jobs.add.delay(4, 4).get(timeout=WAIT_S) == 8
    results = [jobs.add.delay(number, number) for number in range(TASKS)]
    doors.midway()
    results += [jobs.add.delay(number, number) for number in range(TASKS, 2 * TASKS)]
    assert [result.get(timeout=WAIT_S) for result in results] == [2 * number for number in range(2 * TASKS)]
    assert chord([jobs.add.s(i, i) for i in range(10)])(jobs.total.s()).get(timeout=WAIT_S) == 90
    assert chain(jobs.add.s(1, 2), jobs.add.s(3))().get(timeout=WAIT_S) == 6
    assert jobs.add.apply_async((2, 2), countdown=0.1).get(timeout=WAIT_S) == 4
    assert jobs.second_time.delay().get(timeout=WAIT_S) == "done"
    assert jobs.add.delay("a" * 7000, "b").get(timeout=WAIT_S) == "a" * 7000 + "b"
