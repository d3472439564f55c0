"""The last job of each batch depends on the first."""

from journal import PATIENCE_S, PRODUCER, WORKER, batches, note, polled, worker
from redis import Redis
from rq import Queue


def double(number):
    note("ran", number)
    return 2 * number


def main():
    queue = Queue(connection=Redis.from_url(PRODUCER, socket_timeout=PATIENCE_S), default_timeout=PATIENCE_S)
    with worker("rq.cli", "worker", "--url", f"{WORKER}?socket_timeout={PATIENCE_S}", "--quiet"):
        for numbers in batches():
            jobs = [queue.enqueue("rq_jobs.double", number) for number in numbers[:-1]]
            jobs.append(queue.enqueue("rq_jobs.double", numbers[-1], depends_on=jobs[0]))
            assert [polled(job.return_value) for job in jobs] == [2 * number for number in numbers]
    assert (len(queue), queue.failed_job_registry.count, queue.deferred_job_registry.count) == (0, 0, 0)


if __name__ == "__main__":
    main()
