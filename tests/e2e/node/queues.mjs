// BullMQ as its documentation shows it: node queues.mjs bullmq PORT prints {"scenario", "ok"} when all is well.
import assert from 'node:assert/strict';
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq';

const [scenario, port] = process.argv.slice(2);
const connection = { host: '127.0.0.1', port: Number(port), db: 1, maxRetriesPerRequest: null };
const WAIT_MS = 60000;

const queue = new Queue('numbers', { connection });
const events = new QueueEvents('numbers', { connection });
const flows = new FlowProducer({ connection });
await events.waitUntilReady();
const worker = new Worker('numbers', async (job) => {
  if (job.name === 'broken') throw new Error('as it should');
  if (job.name === 'second time' && job.attemptsMade === 0) throw new Error('not yet');
  if (job.name === 'report') return 'r'.repeat(job.data.n);
  return 2 * job.data.n;
}, { connection, concurrency: 5 });

const result = (job) => job.waitUntilFinished(events, WAIT_MS);
const add = async (name, n, options) => result(await queue.add(name, { n }, options));

const jobs = await queue.addBulk([1, 2, 3].map((n) => ({ name: 'plain', data: { n } })));
assert.deepEqual(await Promise.all(jobs.map(result)), [2, 4, 6]);
const later = await queue.add('later', { n: 21 }, { delay: 300 });
if (process.env.VICTIM) process.kill(Number(process.env.VICTIM), 'SIGKILL'); // a node of the cluster
assert.equal(await result(later), 42);
assert.equal(await add('second time', 5, { attempts: 3, backoff: 20 }), 10);
assert.equal(await add('urgent', 1, { priority: 2 }), 2);
const report = await queue.add('report', { n: 12000 });
assert.equal(await result(report), 'r'.repeat(12000));
assert.equal((await queue.getJob(report.id)).returnvalue, 'r'.repeat(12000));
await assert.rejects(add('broken', 1), /as it should/);

const repeated = new Promise((done) => {
  let seen = 0;
  worker.on('completed', (job) => { if (job.name === 'again' && ++seen === 3) done(); });
});
await queue.upsertJobScheduler('again', { every: 50, limit: 3 }, { name: 'again', data: { n: 1 } });
await repeated;

const tree = await flows.add({
  name: 'parent', queueName: 'numbers', data: { n: 9 },
  children: [{ name: 'child', queueName: 'numbers', data: { n: 1 } }],
});
assert.equal(await result(tree.job), 18);
assert.equal((await queue.getJobCounts('failed')).failed, 1);

await Promise.all([worker, events, queue, flows].map((part) => part.close()));
console.log(JSON.stringify({ scenario, ok: true }));
process.exit(0);
