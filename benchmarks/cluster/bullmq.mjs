// BullMQ end to end: node bullmq.mjs PORT JOBS QUEUE [DATABASE] prints {"seconds", "failed"} once all jobs are done.
// Twenty producers add one job at a time, beside one worker with a concurrency of 50.
import { createRequire } from 'node:module';

const require = createRequire(new URL('../../tests/e2e/node/', import.meta.url));
const { Queue, Worker } = require('bullmq');

const PRODUCERS = 20;
const CONCURRENCY = 50;
const [port, jobs] = process.argv.slice(2, 4).map(Number);
const name = process.argv[4];
const db = Number(process.argv[5] ?? 1);
const connection = { host: '127.0.0.1', port, db, maxRetriesPerRequest: null };

const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
const worker = new Worker(name, async (job) => 2 * job.data.n, { connection, concurrency: CONCURRENCY });
await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

let added = 0;
let completed = 0;
let failed = 0;
const finished = new Promise((resolve, reject) => {
  const check = () => completed + failed === jobs && resolve();
  worker.on('completed', () => { completed++; check(); });
  worker.on('failed', () => { failed++; check(); });
  worker.on('error', reject);
});

async function produce() {
  while (added < jobs) await queue.add('double', { n: added++ });
}

const began = performance.now();
await Promise.all([finished, ...Array.from({ length: PRODUCERS }, produce)]);
const seconds = (performance.now() - began) / 1000;
await Promise.all([worker.close(), queue.close()]);
console.log(JSON.stringify({ seconds, failed }));
