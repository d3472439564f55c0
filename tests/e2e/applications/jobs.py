"""What the workers of the queues run."""

import os

from celery import Celery

PORT = os.environ.get("RESP_KV_PORT", "6379")
app = Celery("jobs", broker=f"redis://127.0.0.1:{PORT}/1", backend=f"redis://127.0.0.1:{PORT}/1")
app.conf.broker_connection_retry_on_startup = True


def double(number):
    return 2 * number


def fail():
    raise ValueError("as it should")


@app.task
def add(a, b):
    return a + b


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True)
def second_time(self):
    """Fails once, and is tried again."""
    if self.request.retries == 0:
        raise self.retry(countdown=0.1)
    return "done"
