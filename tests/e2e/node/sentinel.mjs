// Client programs for tests/e2e/sentinel/rig.py, with the settings of docs/clients.md: node sentinel.mjs NAME

import { setTimeout as sleep } from "node:timers/promises";

const name = process.argv[2];
const sentinels = JSON.parse(process.env.SENTINELS).map(([host, port]) => ({ host, port }));
const report = (error) => console.error(`${error}`);
console.log = console.error; // node-redis logs there
const options = {
  sentinels, name: "mymaster", db: 1,
  failoverDetector: true, sentinelCommandTimeout: 500, connectTimeout: 500, disconnectTimeout: 100,
  maxRetriesPerRequest: null,
};

async function connectIoredis() {
  const { default: Redis } = await import("ioredis");
  const client = new Redis(options).on("error", report);
  return client.on("end", () => client.connect().catch(report));
}

async function ioredis() {
  const client = await connectIoredis();
  return (number) => client.sadd("done:ioredis", number);
}

async function nodeRedis() {
  const { createSentinel } = await import("redis");
  const timeOuts = { pingInterval: 250, socket: { socketTimeout: 1000, connectTimeout: 500 } };
  const client = createSentinel({
    name: "mymaster", sentinelRootNodes: sentinels,
    nodeClientOptions: { database: 1, ...timeOuts }, sentinelClientOptions: timeOuts,
  });
  await client.on("error", report).connect();
  return (number) => client.sAdd("done:node-redis", `${number}`);
}

async function bullmq() {
  const { Queue, Worker } = await import("bullmq");
  const client = await connectIoredis();
  // A job whose delivery was cut off waits as active until it counts as stalled: by default for a minute.
  new Worker("numbers", (job) => client.sadd("done:bullmq", job.data),
    { connection: options, lockDuration: 2000, stalledInterval: 1000, maxStalledCount: 10 }).on("error", report);
  const queue = new Queue("numbers", { connection: options }).on("error", report);
  // The job's own command fails when ioredis gives up a connection during the failover.
  return (number) => queue.add("note", number, { removeOnComplete: true, attempts: 10 });
}

process.stdin.on("end", () => process.exit(0)).resume();
const send = await { ioredis, "node-redis": nodeRedis, bullmq }[name]();
for (let number = 1; ; number++) {
  await send(number).then(() => process.stdout.write(`${number}\n`), report);
  await sleep(name === "bullmq" ? 100 : 10);
}
