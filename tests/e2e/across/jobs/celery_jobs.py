"""Each batch is a chord, whose last task gets the results of all others."""

from celery import Celery, chord
from journal import PATIENCE_S, PRODUCER, WORKER, batches, note, polled, worker

URL = PRODUCER if __name__ == "__main__" else WORKER
app = Celery("celery_jobs", broker=URL, backend=URL)
app.conf.update(redis_socket_timeout=PATIENCE_S, broker_transport_options={"socket_timeout": PATIENCE_S})


@app.task(name="double")
def double(number):
    note("ran", number)
    return 2 * number


@app.task(name="collect")
def collect(results):
    return results


def main():
    with worker("celery", "--app", "celery_jobs", "worker", "--concurrency", "2", "--without-mingle"):
        for numbers in batches():
            result = chord(double.s(number) for number in numbers)(collect.s())
            assert polled(lambda result=result: result.result) == [2 * number for number in numbers]


if __name__ == "__main__":
    main()
