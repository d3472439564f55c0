"""arq as its documentation shows it: `python arq_program.py URL...` has a client and a worker at each URL.

It runs in the environment that install_arq makes, and ends with status 0 if all is well.
"""

import asyncio
import sys
from collections import Counter
from unittest import TestCase

from arq import Retry, Worker, create_pool, cron, func
from arq.connections import RedisSettings
from arq.jobs import JobStatus

JOBS = 30
POLL_S = 0.05
WAIT_S = 120
runs = Counter()
is_sleeping, has_ticked = asyncio.Event(), asyncio.Event()
raises = TestCase().assertRaisesRegex


async def main(urls):
    settings = [RedisSettings.from_dsn(url) for url in urls]
    pools = [await create_pool(one) for one in settings]
    unique = await enqueue_one_id_everywhere(pools)
    workers = [Worker([double, func(succeed_at, max_tries=3), fail, sleep], redis_settings=one,
                      cron_jobs=[cron(tick, month=2, day=29, hour=0, minute=0, run_at_startup=True)],
                      allow_abort_jobs=True, poll_delay=POLL_S, handle_signals=False) for one in settings]
    async with asyncio.timeout(WAIT_S), asyncio.TaskGroup() as tasks:
        for worker in workers:
            tasks.create_task(worker.async_run())
        assert await result_of(unique) == 2 * JOBS
        await run_each_job_once(pools)
        await retry_and_fail(pools[0])
        await abort(pools[-1])
        await has_ticked.wait()
        while await pools[0].zcard("arq:queue"):
            await asyncio.sleep(POLL_S)
        assert await pools[0].keys("arq:job:*") == await pools[0].keys("arq:retry:*") == []
        assert sum(one.function == "double" and one.success
                   for one in await pools[0].all_job_results()) == JOBS + 1
        for worker in workers:
            await worker.close()


async def enqueue_one_id_everywhere(pools):
    jobs = await asyncio.gather(*(pool.enqueue_job("double", JOBS, _job_id="unique") for pool in pools * 3))
    [job] = filter(None, jobs)
    assert await job.status() in (JobStatus.queued, JobStatus.deferred)
    assert [one.args for one in await pools[0].queued_jobs()] == [(JOBS,)]
    return job


async def run_each_job_once(pools):
    jobs = await asyncio.gather(*(pools[number % len(pools)].enqueue_job("double", number)
                                  for number in range(JOBS)))
    assert [await result_of(job) for job in jobs] == [2 * number for number in range(JOBS)]
    assert await jobs[0].status() == JobStatus.complete
    assert runs == Counter(range(JOBS + 1)), runs


async def retry_and_fail(pool):
    assert await result_of(await pool.enqueue_job("succeed_at", 3, _defer_by=0.1)) == 3
    with raises(Exception, "max 3 retries exceeded"):
        await result_of(await pool.enqueue_job("succeed_at", 4))
    with raises(ValueError, "as it should"):
        await result_of(await pool.enqueue_job("fail"))


async def abort(pool):
    running = await pool.enqueue_job("sleep")
    await is_sleeping.wait()
    assert await running.status() == JobStatus.in_progress
    assert await running.abort(poll_delay=POLL_S)
    deferred = await pool.enqueue_job("sleep", _defer_by=3600)
    assert await deferred.status() == JobStatus.deferred
    assert await deferred.abort(poll_delay=POLL_S)


def result_of(job):
    return job.result(poll_delay=POLL_S)


async def double(context, number):
    runs[number] += 1
    return 2 * number


async def succeed_at(context, attempt):
    if context["job_try"] < attempt:
        raise Retry(defer=0.01)
    return context["job_try"]


async def fail(context):
    raise ValueError("as it should")


async def sleep(context):
    is_sleeping.set()
    await asyncio.sleep(3600)


async def tick(context):
    has_ticked.set()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
