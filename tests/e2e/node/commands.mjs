// ioredis with its default retries, driven by tests/e2e/failover/clients.py:
//     node commands.mjs plain|cluster HOST PORT
// Each line of input is a command as a JSON array. It is answered with {result} or {error}, and with `closed`:
// how often the connection to that node has been lost so far.

import { createInterface } from "node:readline";
import Redis from "ioredis";

const [kind, host, port] = process.argv.slice(2);
const address = { host, port: Number(port) };
const client = kind === "cluster" ? new Redis.Cluster([address]) : new Redis(address);
let closed = 0;
client.on("error", () => {}).on("close", () => closed++);

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...words] = JSON.parse(line);
  const answer = await client[name.toLowerCase()](...words).then(
    (result) => ({ result }), (error) => ({ error: error.message }));
  console.log(JSON.stringify({ ...answer, closed }));
}
process.exit(0);
