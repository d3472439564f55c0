// BullMQ for a move between servers: node moving.mjs PORT [PASSWORD]. It prints "added N" for each job that
// the server has acknowledged, and "done N" whenever a worker runs one. With FIRST, it adds jobs from that
// number on until SIGTERM, and leaves some waiting. Without, it works until the queue is empty.
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';

const [port, password] = process.argv.slice(2);
const connection = { host: '127.0.0.1', port: Number(port), password, maxRetriesPerRequest: null };
const queue = new Queue('moving', { connection });
const worker = new Worker('moving', async (job) => {
  if (job.data.n % 7 === 0 && job.attemptsMade === 0) throw new Error('not yet');
  await sleep(2);
  console.log(`done ${job.data.n}`);
}, { connection, concurrency: 4 });

const add = async (n) => {
  await queue.add('job', { n }, {
    attempts: 2, backoff: 10, delay: n % 5 ? 0 : 100, priority: n % 3, removeOnComplete: n % 2 === 0,
  });
  console.log(`added ${n}`);
};

if (process.env.FIRST) {
  let isStopping = false;
  process.on('SIGTERM', () => { isStopping = true; });
  let n = Number(process.env.FIRST);
  for (; !isStopping; n++) await Promise.all([add(n), sleep(30)]);
  await worker.close();
  for (const last = n + 20; n < last; n++) await add(n);
} else {
  while (await queue.getJobCountByTypes('waiting', 'active', 'delayed', 'prioritized')) await sleep(50);
  await worker.close();
}
await queue.close();
