// node hot_queue.mjs JOBS PORT... fills one queue of BullMQ without a hash tag, and empties it with a worker at
// each port. It prints the numbers of the jobs that each worker has run.
import { Queue, Worker } from 'bullmq';

const [count, ...ports] = process.argv.slice(2).map(Number);
const connections = ports.map((port) => ({ host: '127.0.0.1', port }));
const BULK = 50;

const queue = new Queue('hot', { connection: connections[0] });
for (let first = 0; first < count; first += BULK) {
  const length = Math.min(BULK, count - first);
  await queue.addBulk(Array.from({ length }, (_, at) => ({ name: 'job', data: first + at })));
}

const ran = ports.map(() => []);
const workers = connections.map((connection, at) => new Worker('hot', async (job) => { ran[at].push(job.data); }, {
  connection, concurrency: 10, autorun: false, lockDuration: 600000 }));
await Promise.all(workers.map((worker) => worker.waitUntilReady()));
await new Promise((resolve, reject) => {
  let completed = 0;
  for (const worker of workers) {
    worker.on('completed', () => { if (++completed === count) resolve(); }).on('error', reject).run();
  }
});
process.stdout.write(JSON.stringify(ran), () => process.exit(0));
