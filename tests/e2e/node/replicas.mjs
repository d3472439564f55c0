// Reads from a replica that a Sentinel names, for tests/e2e/sentinel/test_replicas.py: node replicas.mjs NAME
// For each key on its input it prints the value, and the port of the server that it is connected to.

import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const sentinels = JSON.parse(process.env.SENTINELS).map(([host, port]) => ({ host, port }));
const login = { username: "app", password: "word" };
const report = (error) => console.error(`${error}`);
console.log = console.error; // node-redis logs there

async function ioredis() {
  const { default: Redis } = await import("ioredis");
  const client = new Redis({ sentinels, name: "mymaster", role: "slave", db: 1, ...login }).on("error", report);
  return async (key) => [await client.get(key), await client.client("INFO")];
}

async function nodeRedis() {
  const { createSentinel } = await import("redis");
  const client = createSentinel({
    name: "mymaster", sentinelRootNodes: sentinels, replicaPoolSize: 1,
    nodeClientOptions: { database: 1, ...login },
  });
  await client.on("error", report).connect();
  return async (key) => [await client.get(key), await client.sendCommand(true, ["CLIENT", "INFO"])];
}

const read = await { ioredis, "node-redis": nodeRedis }[process.argv[2]]();
for await (const key of createInterface({ input: process.stdin })) {
  let reply;
  while (!(reply = await read(key).catch(report))) await sleep(100);
  process.stdout.write(`${reply[0]} ${/laddr=\S+:(\d+)/.exec(reply[1])[1]}\n`);
}
process.exit(0);
