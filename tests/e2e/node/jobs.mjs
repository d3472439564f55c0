// node jobs.mjs LIBRARY runs the jobs of BullMQ, Bull or Bee-Queue in database 0, without a hash tag.
// across/jobs/journal.py describes its environment and its journal.
import assert from 'node:assert/strict';
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const { PRODUCER_PORT, WORKER_PORT, JOURNAL, STOP, BATCH } = process.env;
const [producing, working] = [PRODUCER_PORT, WORKER_PORT].map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const PATIENCE_MS = 600000; // so that no job counts as stalled on a busy machine
const CONCURRENCY = 3;

const note = (event, number) => appendFileSync(JOURNAL, `${event} ${number}\n`);

async function double(job) {
  note('ran', job.data.number);
  return 2 * job.data.number;
}

function failOnErrors(...emitters) {
  for (const emitter of emitters) emitter.on('error', (error) => { console.error(error); process.exit(1); });
}

async function polled(result) {
  for (;;) {
    const found = await result();
    if (found !== null) return found;
    await sleep(100);
  }
}

// Each library gives `run`, which returns the result of a job, and `counts`: completed jobs, and all others.
const options = (number) => [{}, { delay: 10 }, { priority: 2 }][number % 3];
const sum = (counts) => Object.values(counts).reduce((a, b) => a + b);

async function bullmq() {
  const { Queue, Worker } = await import('bullmq');
  const queue = new Queue('bullmq', { connection: producing });
  failOnErrors(queue, new Worker('bullmq', double, {
    connection: working, concurrency: CONCURRENCY, lockDuration: PATIENCE_MS }));
  return {
    async run(number) {
      const { id } = await queue.add('double', { number }, options(number));
      return polled(async () => (await queue.getJob(id)).returnvalue);
    },
    async counts() {
      const { completed, ...others } = await queue.getJobCounts();
      return [completed, sum(others)];
    },
  };
}

async function bull() {
  const { default: Queue } = await import('bull');
  const settings = { lockDuration: PATIENCE_MS };
  const [queue, worker] = [producing, working].map((redis) => new Queue('bull', { redis, settings }));
  failOnErrors(queue, worker);
  worker.process(CONCURRENCY, double);
  return {
    async run(number) {
      const { id } = await queue.add({ number }, options(number));
      return polled(async () => (await queue.getJob(id)).returnvalue);
    },
    async counts() {
      const { completed, ...others } = await queue.getJobCounts();
      return [completed, sum(others)];
    },
  };
}

// Bee-Queue stores no results. It only publishes them, and a failover may lose a message.
async function beeQueue() {
  const { default: Queue } = await import('bee-queue');
  const queue = new Queue('bee', { redis: producing, isWorker: false, storeJobs: false });
  const worker = new Queue('bee', { redis: working, activateDelayedJobs: true, stallInterval: PATIENCE_MS });
  const results = new Map();
  failOnErrors(queue, worker);
  worker.on('succeeded', (job, result) => results.set(job.id, result));
  worker.process(CONCURRENCY, double);
  await worker.checkStalledJobs();
  return {
    async run(number) {
      const { id } = await queue.createJob({ number }).save();
      const result = await polled(() => results.get(id) ?? null);
      assert.equal((await queue.getJob(id)).status, 'succeeded');
      return result;
    },
    async counts() {
      const { succeeded, newestJob, ...others } = await queue.checkHealth();
      assert.equal(newestJob, succeeded);
      return [succeeded, sum(others)];
    },
  };
}

const library = await { bullmq, bull, 'bee-queue': beeQueue }[process.argv[2]]();
let count = 0;
while (!existsSync(STOP)) {
  const numbers = Array.from({ length: Number(BATCH) }, () => count++);
  assert.deepEqual(await Promise.all(numbers.map(library.run)), numbers.map((number) => 2 * number));
  for (const number of numbers) note('done', number);
}
assert.deepEqual(await library.counts(), [count, 0]);
process.exit(0);
