"""What the programs of this folder share with each other and with node/jobs.mjs.

A program runs numbered jobs in batches, until the file STOP exists. It notes "ran N" in the file JOURNAL
whenever a worker runs a job, and "done N" when the library has given the job's result to its producer.
"""

import itertools
import os
import subprocess
import sys
import time
from contextlib import contextmanager

PRODUCER, WORKER = [f"redis://127.0.0.1:{os.environ[name]}/0" for name in ("PRODUCER_PORT", "WORKER_PORT")]
PATIENCE_S = 600                           # so that no library repeats a command or a job on a busy machine


def note(event, *numbers):
    with open(os.environ["JOURNAL"], "a") as journal:
        journal.write("".join(f"{event} {number}\n" for number in numbers))


def batches():
    """Yield the numbers of each batch. They are done when the caller asks for the next."""
    size = int(os.environ["BATCH"])
    for first in itertools.count(0, size):
        if os.path.exists(os.environ["STOP"]):
            return
        yield (numbers := range(first, first + size))
        note("done", *numbers)


def polled(result):
    """Return the first `result()` that is not None."""
    while (found := result()) is None:
        time.sleep(0.1)
    return found


@contextmanager
def worker(module, *words):
    with subprocess.Popen([sys.executable, "-m", module, *words]) as process:
        try:
            yield
            assert process.poll() is None, "the worker has ended by itself"
        finally:
            process.terminate()
